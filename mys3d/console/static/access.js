// Prints the card with an access key, and keeps the list of live requests short.
"use strict";

document.addEventListener("click", (event) => {
  if (!event.target.closest("[data-prints]")) return;
  for (const program of document.querySelectorAll("[data-secret] details")) program.open = true;
  print();
});

document.addEventListener("htmx:before:request", (event) => {
  if (event.target.id !== "served") return;
  if (document.getElementById("paused").checked) return event.preventDefault();
  const table = event.target.closest("table");
  while (table.rows.length > Number(table.dataset.rowsMax) && table.tBodies.length > 2) [...table.tBodies].at(-1).remove();
});
