// Forms with rows: a button adds one like the last, another removes its own. The names of fields end with the number of their row.
"use strict";

const clear = (row) => {
  for (const field of row.querySelectorAll("input, select, textarea")) {
    if (field.type === "checkbox" || field.type === "radio") field.checked = field.defaultChecked;
    else if (field.tagName === "SELECT") field.selectedIndex = 0;
    else field.value = "";
  }
};

document.addEventListener("click", (event) => {
  const button = event.target.closest("[data-adds], [data-removes]");
  if (!button) return;
  const rows = button.closest("[data-rows]") ?? button.form.querySelector("[data-rows]");
  if ("adds" in button.dataset) {
    const row = rows.lastElementChild.cloneNode(true);
    for (const field of row.querySelectorAll("[name]")) field.name = field.name.replace(/\d+$/, (number) => Number(number) + 1);
    clear(row);
    rows.append(row);
    row.querySelector("input:not([type=hidden]), select").focus();
  } else if (rows.children.length > 1) {
    button.closest("[data-row]").remove();
    (rows.querySelector("input:not([type=hidden]), select") ?? rows).focus();
  } else {
    clear(rows.firstElementChild);
  }
});
