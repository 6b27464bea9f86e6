// The file browser and the page of an object: the selection, the menu of a row, filtering, sorting and outcomes.
// The server draws every list. This script replaces #objects in place, so that uploads go on.
"use strict";
{
  const TYPING_MS = 200; // after the last key, until the list follows
  const CARRIED = "mys3d-outcome"; // in sessionStorage, from the page of an object that is gone to its folder
  const find = (id) => document.getElementById(id);
  const boxes = () => [...document.querySelectorAll("#selection tbody .pick input")];
  let anchor = null; // the box that was clicked last, from which Shift selects
  let timer;

  const kindOf = (chosen) => {
    if (chosen.length > 1) return chosen.some((box) => box.name === "folder") ? "mixed" : "objects";
    return chosen[0].name === "folder" ? "folder" : "marker" in chosen[0].dataset ? "marker" : "object";
  };

  const showActions = (place, chosen) => {
    const kind = kindOf(chosen);
    for (const action of place.querySelectorAll("[data-for]")) action.hidden = !action.dataset.for.split(" ").includes(kind);
    for (const action of place.querySelectorAll("[data-if-access]")) action.hidden ||= !action.dataset.ifAccess.split(" ").includes(chosen[0].dataset.access);
    place.querySelector("[data-downloads]").search = chosen[0].closest("tr").querySelector("a").search;
  };

  const showSelection = () => {
    const form = find("selection");
    if (!form) return;
    const all = boxes(), chosen = all.filter((box) => box.checked);
    const bar = form.querySelector(".chosen"), output = bar.querySelector("output"), picksAll = form.querySelector("[data-picks-all]");
    output.value = output.dataset.words.replace("{count}", chosen.length.toLocaleString(document.documentElement.lang));
    bar.hidden = chosen.length === 0;
    if (chosen.length) showActions(bar, chosen);
    picksAll.checked = chosen.length > 0 && chosen.length === all.length;
    picksAll.indeterminate = chosen.length > 0 && chosen.length < all.length;
  };

  const select = (chosen, isChecked) => {
    for (const box of chosen) box.checked = isChecked;
    showSelection();
  };

  // The browser opens the menu after this click, at the only button that names it.
  const aimMenu = (button) => {
    const menu = find("row-menu"), box = button.closest("tr").querySelector(".pick input");
    document.querySelector("[popovertarget=row-menu]")?.removeAttribute("popovertarget");
    button.setAttribute("popovertarget", menu.id);
    Object.assign(menu.querySelector("input"), { name: box.name, value: box.value });
    showActions(menu, [box]);
  };

  // Returns a function that fetches an address, and forgets each answer that a later request has overtaken.
  const latest = () => {
    let count = 0;
    return async (address, use, options) => {
      const number = ++count;
      try {
        const response = await fetch(address, options), html = await response.text();
        if (number === count) use(response, new DOMParser().parseFromString(html, "text/html"));
      } catch (error) {
        console.warn(error);
        say(document.body.dataset.offline);
      }
    };
  };
  const fetchPage = latest(), fetchFolders = latest();

  const showPage = (response, page) => {
    const old = find("objects"), fresh = page.getElementById("objects"), focused = document.activeElement.id;
    if (fresh) {
      old.replaceWith(fresh);
      htmx.process(fresh);
      takeUsage(page);
      if (focused && document.activeElement === document.body) find(focused)?.focus();
      continueScan(focused);
    } else if (response.status === 404 && old.dataset.folderAddress) {
      sessionStorage.setItem(CARRIED, find("work").innerHTML);
      location.replace(old.dataset.folderAddress);
    } else {
      location.reload(); // the page says what is wrong
    }
  };

  const refresh = () => fetchPage(location.href, showPage);

  const showScan = (form, isRunning) => {
    form.querySelector("progress").hidden = find("stop-scan").hidden = !isRunning;
    find("continue-scan").hidden = isRunning;
  };

  // A search, or the measuring of folders, advances only while this page asks for its next part.
  const continueScan = (focused) => {
    const form = find("scanning");
    if (!form) return;
    showScan(form, true);
    if (focused?.endsWith("-scan")) find("stop-scan").focus();
    fetchPage(form.action, (response, page) => {
      if (find("stop-scan")?.hidden) return;
      if (response.ok) return showPage(response, page);
      showScan(form, false);
      say(page.querySelector("main .empty p")?.textContent ?? document.body.dataset.offline);
    }, { method: "POST", body: new URLSearchParams(new FormData(form)) });
  };

  const stopScan = () => {
    showScan(find("scanning"), false);
    find("continue-scan").focus();
  };

  const showAddress = (address) => {
    history.replaceState(null, "", address);
    refresh();
  };

  const filter = () => {
    const field = find("view").querySelector("[type=search]"), address = new URL(location.href);
    for (const name of ["after", "version", "skip", "last", "starts", "looked", field.name]) address.searchParams.delete(name);
    if (field.value) address.searchParams.set(field.name, field.value);
    if (field.value && "large" in find("objects").dataset) address.searchParams.set("starts", "on");
    showAddress(address);
  };

  const showFolders = () => {
    const place = find("subfolders");
    if (!place) return;
    const { to_bucket: bucket, to } = place.closest("form").elements;
    fetchFolders(`subfolders?${new URLSearchParams({ to_bucket: bucket.value, to: to.value })}`, (response, page) => {
      place.replaceChildren(...(response.ok && !response.redirected ? page.body.childNodes : []));
    });
  };

  const chooseFolder = (form, folder) => {
    form.elements.to.value = folder;
    showFolders();
  };

  const later = (act) => {
    clearTimeout(timer);
    timer = setTimeout(act, TYPING_MS);
  };

  document.addEventListener("click", (event) => {
    const target = event.target.closest("a, button, input"), data = target?.dataset ?? {};
    if ("menu" in data) aimMenu(target);
    else if ("picksAll" in data) select(boxes(), target.checked);
    else if ("clears" in data) select(boxes(), false);
    else if ("refreshes" in data) refresh();
    else if ("stops" in data) stopScan();
    else if ("continues" in data) {
      event.preventDefault();
      continueScan(target.id);
    } else if ("dismisses" in data) find("work").replaceChildren();
    else if ("downloads" in data) target.closest(":popover-open")?.hidePopover();
    else if ("folder" in data) {
      chooseFolder(target.form, data.folder);
      target.form.elements.to.focus();
    } else if ("sorts" in data && !event.ctrlKey && !event.metaKey) {
      event.preventDefault();
      showAddress(target.href);
    } else if (target?.matches("#selection tbody .pick input")) {
      const all = boxes(), ends = [event.shiftKey && anchor?.isConnected ? anchor : target, target].map((box) => all.indexOf(box));
      select(all.slice(Math.min(...ends), Math.max(...ends) + 1), target.checked);
      anchor = target;
    }
  });

  // The button is replaced with each part of a scan, which may happen in the middle of a click.
  document.addEventListener("mousedown", ({ target }) => {
    if (target.id === "stop-scan") stopScan();
  });

  document.addEventListener("input", ({ target }) => {
    if (target.matches("#view [type=search]")) later(filter);
    else if (target.name === "to") later(showFolders);
  });

  document.addEventListener("change", ({ target }) => {
    if (target.name === "to_bucket") chooseFolder(target.form, "");
  });

  // Enter would send the form: that of a selection with its first button, and the filter without the order.
  document.addEventListener("keydown", (event) => {
    if (event.key === "Enter" && event.target.matches("#selection input, #view [type=search]")) event.preventDefault();
  });

  // Leaving the page is what stops an action on many objects.
  document.addEventListener("close", ({ target }) => {
    if (target.id === "progress") location.reload();
  }, true);

  find("work").innerHTML = sessionStorage.getItem(CARRIED) ?? "";
  sessionStorage.removeItem(CARRIED);
  new MutationObserver(() => {
    if (find("work").querySelector("[data-outcome]")) {
      find("notice").replaceChildren();
      select(boxes(), false);
      refresh();
    }
    showFolders();
  }).observe(find("work"), { childList: true });
  continueScan();
  addEventListener("pageshow", showSelection); // a browser that comes back to the page remembers what was selected
}
