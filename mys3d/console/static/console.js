// What all pages share: dialogs, menus, times, copying, and actions that the reader may not perform.
// It contains no words: templates give them in data attributes.
"use strict";

const noticeOf = (text, kind = "error") => {
  const notice = document.createElement("p");
  notice.className = `notice ${kind}`;
  notice.textContent = text;
  return notice;
};

const say = (text, kind) => {
  const notice = noticeOf(text, kind);
  document.getElementById("notice").replaceChildren(notice);
  notice.scrollIntoView({ block: "nearest" });
};

// The figures above a bucket's tabs, from a page that was loaded again after a change of its objects.
const takeUsage = (page) => document.getElementById("bucket-usage")?.replaceWith(page.getElementById("bucket-usage") ?? "");

// On a phone the row of tabs scrolls, and the open one may be beyond the edge. scrollIntoView would move the page too.
for (const tab of document.querySelectorAll(".tabs [aria-current]")) {
  const row = tab.parentElement;
  row.scrollLeft = tab.getBoundingClientRect().left - row.getBoundingClientRect().left - (row.clientWidth - tab.clientWidth) / 2;
}

const openDialog = (dialog) => {
  dialog.showModal();
  if (!dialog.querySelector("[autofocus]")) dialog.querySelector(".field :is(input, select, textarea):enabled")?.focus();
};

document.addEventListener("click", (event) => {
  const button = event.target.closest("button, [data-back]");
  if (!button) return;
  if (button.matches(".popup .item")) setTimeout(() => button.closest(".popup").hidePopover());
  if (button.ariaDisabled === "true") {
    event.preventDefault();
    event.stopImmediatePropagation();
    button.closest("dialog")?.close();
    say(button.dataset.missing);
  } else if (button.dataset.opens) {
    openDialog(document.getElementById(button.dataset.opens));
  } else if ("closes" in button.dataset) {
    button.closest("dialog").close();
  } else if (button.dataset.toggles) {
    const open = document.getElementById(button.dataset.toggles).classList.toggle("open");
    button.setAttribute("aria-expanded", open);
  } else if (button.dataset.copies) {
    copy(document.getElementById(button.dataset.copies), button);
  } else if ("back" in button.dataset && history.length > 1) {
    event.preventDefault();
    history.back();
  }
}, true);

const copy = async (source, button) => {
  const text = source.value ?? source.textContent;
  if (navigator.clipboard) {
    await navigator.clipboard.writeText(text);
  } else { // browsers offer it to https and localhost alone
    getSelection().selectAllChildren(source);
    document.execCommand("copy");
  }
  const before = [...button.childNodes];
  if (button.textContent === button.dataset.done) return;
  button.replaceChildren(Object.assign(document.createElement("span"), { className: "icon icon-check" }), button.dataset.done);
  setTimeout(() => button.replaceChildren(...before), 2000);
};

document.addEventListener("change", (event) => {
  if ("sends" in event.target.dataset) event.target.form.requestSubmit();
  showConditional();
});

// While a box with data-ticks="name" is ticked, so is that box of its form.
// A fieldset with data-when="name=a b" counts only while that field of its form has one of the values.
const showConditional = () => {
  for (const box of document.querySelectorAll("[data-ticks]:checked")) box.form.elements[box.dataset.ticks].checked = true;
  for (const part of document.querySelectorAll("form fieldset[data-when]")) {
    const [name, values] = part.dataset.when.split("=");
    const chosen = new FormData(part.closest("form")).getAll(name);
    part.hidden = part.disabled = !values.split(" ").some((value) => chosen.includes(value));
  }
};

// A menu opens below its button, or above it where there is no room.
document.addEventListener("toggle", ({ target: menu, newState }) => {
  if (!menu.matches(".popup") || newState !== "open") return;
  const button = document.querySelector(`[popovertarget="${menu.id}"]`).getBoundingClientRect();
  const { width, height } = menu.getBoundingClientRect();
  const left = button.right - width < 8 ? button.left : button.right - width;
  menu.style.left = `${Math.max(8, Math.min(left, innerWidth - width - 8))}px`;
  menu.style.top = `${Math.max(8, button.bottom + height + 12 < innerHeight ? button.bottom + 4 : button.top - height - 4)}px`;
}, true);

document.addEventListener("keydown", (event) => {
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key], menu = step && document.querySelector(".popup:popover-open");
  if (!menu || event.target.matches("select")) return;
  event.preventDefault();
  const items = [...menu.querySelectorAll(".item")].filter((item) => item.checkVisibility());
  const index = items.indexOf(document.activeElement);
  items.at((index < 0 ? Math.min(step, 0) : index + step) % items.length)?.focus();
});

// A part of the page that refreshes itself waits while the reader has a dialog or a menu open in it, or types there.
document.addEventListener("htmx:before:request", (event) => {
  const part = event.target;
  if (!part.matches?.("[hx-trigger^='every']")) return;
  if (document.hidden || part.querySelector("dialog[open], .cause[open], :popover-open, form[aria-busy], :is(input, select, textarea):focus")) event.preventDefault();
});

// "Back" must not show a secret again.
addEventListener("pagehide", () => {
  for (const secret of document.querySelectorAll("[data-secret]")) secret.remove();
});

const MINUTES = { day: 1440, hour: 60, minute: 1 };

const relative = (moment) => {
  const minutes = (moment - Date.now()) / 60_000;
  const unit = Object.keys(MINUTES).find((each) => Math.abs(minutes) >= 2 * MINUTES[each]) ?? "minute";
  return new Intl.RelativeTimeFormat(document.documentElement.lang, { style: "short" }).format(Math.trunc(minutes / MINUTES[unit]), unit);
};

const showTimes = (root) => {
  for (const time of root.querySelectorAll("time:not([title])")) {
    const moment = new Date(/^\d+$/.test(time.dateTime) ? Number(time.dateTime) : time.dateTime);
    if (isNaN(moment)) continue;
    time.dateTime = moment.toISOString();
    time.title = moment.toLocaleString(document.documentElement.lang, { dateStyle: "medium", timeStyle: "long" });
    time.textContent = time.hasAttribute("data-relative") ? relative(moment) : moment.toLocaleString(document.documentElement.lang, { dateStyle: "medium", timeStyle: time.closest("[data-seconds]") ? "medium" : "short" });
  }
};

// Runs for the page, and for each piece that is put into it.
const prepare = () => {
  showTimes(document);
  showConditional();
  for (const dialog of document.querySelectorAll("dialog[data-open]")) {
    delete dialog.dataset.open;
    openDialog(dialog);
  }
};

// The secret of a sign-in link stands behind the #, which is all that changes when the link is opened in this tab.
const signInByLink = () => {
  const byLink = document.getElementById("by-link");
  if (!byLink || location.hash.length <= 1 || location.hash === "#main") return;
  byLink.elements.link.value = location.hash.slice(1);
  history.replaceState(null, "", location.pathname);
  byLink.requestSubmit();
};

prepare();
new MutationObserver(prepare).observe(document.body, { childList: true, subtree: true });
addEventListener("DOMContentLoaded", signInByLink); // forms.js has run by then
addEventListener("hashchange", signInByLink);
