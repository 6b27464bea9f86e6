// The list of uploads: files come in by dropping or choosing them, and `sending.js` sends them.
// All words are in the data attributes of #uploads; another script may call a button with data-picks its own.
"use strict";
{
  const ROWS = 200; // more files are counted, but not listed until others are done
  const SILENCE = 10_000; // between two announcements to screen readers
  const find = (id) => document.getElementById(`uploads${id}`);
  const root = find("");
  const words = root.dataset;
  const rows = new Map(); // item -> its row
  const speeds = new Map(); // item -> bytes a second; null stands for all
  let items = [];
  let spoken = 0;
  let quarter = 0;
  let hasWorked = false;
  let numbers = 0;
  let timer = null;

  const isOver = (item) => item.state === "done" || item.state === "cancelled";
  const isMoving = (item) => item.state === "waiting" || item.state === "running";
  const isOpen = (item) => !isOver(item) && item.state !== "unfinished";
  const arrived = (item) => [...(item.flying?.values() ?? [])].reduce((sum, count) => sum + count, item.sent);
  const fill = (text, values) => text.replace(/\{(\w+)\}/g, (_, name) => values[name]);
  const decimal = (count, digits) => count.toLocaleString(document.documentElement.lang, { maximumFractionDigits: digits });

  const sizeOf = (count) => {
    const units = words.units.split(" ");
    let place = 0;
    for (; count >= 999.5 && place < units.length - 1; place += 1) count /= 1000;
    return `${decimal(count, place === 0 || count >= 99.95 ? 0 : 1)} ${units[place]}`;
  };

  const paceOf = (item) => (speeds.get(item) ? `, ${sizeOf(speeds.get(item))}/s` : "");

  const speak = (text) => {
    spoken = Date.now();
    find("-spoken").textContent = text;
  };

  // Someone whose session ended during a long upload may have signed in again in another tab.
  const hasNewSession = async () => {
    const response = await fetch(location.href).catch(() => null);
    const token = response && new DOMParser().parseFromString(await response.text(), "text/html").getElementById("uploads")?.dataset.token;
    const isNew = Boolean(token) && token !== words.token;
    if (isNew) words.token = token;
    return isNew;
  };

  const ask = async (page, fields) => {
    const headers = { "console-token": words.token, "hx-request": "true" };
    const response = await fetch(page, { method: "POST", body: new URLSearchParams(fields), headers }).catch(() => null);
    if (!response) throw Object.assign(new Error(), { isPassing: true });
    if (response.headers.has("hx-redirect")) throw new Error(words.over);
    if (response.ok) return response.json();
    if (response.status === 403 && await hasNewSession()) return ask(page, fields);
    const notice = new DOMParser().parseFromString(await response.text(), "text/html").querySelector(".notice");
    const { status } = response;
    const why = new URLSearchParams(notice?.querySelector("a")?.getAttribute("href").split("?")[1]);
    notice?.querySelector("a")?.remove();
    const isPassing = status >= 500 || status === 429;
    throw Object.assign(new Error(notice?.textContent.trim()), { status, isPassing, request: why.get("request") });
  };

  const sending = new Sending(ask, (item) => {
    item.isStale = true;
    hasWorked ||= isMoving(item); // small files may be there before the list is painted once
    timer ??= setInterval(paint, 250);
  });

  // --- The list ---

  // An error with a code comes straight from S3, in English. The console has worded any other already.
  const refusals = JSON.parse(words.refusals);
  const sentenceOf = ({ message, s3Code, quota }) => {
    if (!s3Code) return message;
    const { holder, most, unit } = quota;
    if (!holder) return fill(refusals[s3Code] ?? refusals[""], { detail: message });
    const limit = unit === "bytes" ? sizeOf(Number(most)) : fill(most === "1" ? words.object : words.objects, { count: decimal(Number(most)) });
    return fill(holder === "bucket" ? words.bucketQuota : words.ownerQuota, { limit });
  };

  const stateOf = (item) => {
    const { reason } = item;
    if (item.state === "running" && reason) return words.trying;
    if (item.state === "failed" && reason.isUnreadable) return words.unreadable;
    if (item.state === "failed") return fill(words.failed, { reason: sentenceOf(reason) || (reason.status === 413 && words.proxy) || reason.status || words.silent });
    const text = fill(words[item.state], { sent: sizeOf(arrived(item)), size: sizeOf(item.size) });
    return item.state === "running" ? text + paceOf(item) : text;
  };

  const newRow = (item) => {
    const row = find("-row").content.firstElementChild.cloneNode(true);
    row.querySelector("b").textContent = item.name;
    for (const part of row.querySelectorAll("button")) part.setAttribute("aria-label", `${part.title} ${item.name}`);
    row.querySelector("progress").setAttribute("aria-label", item.name);
    row.addEventListener("click", (event) => act(item, event.target.closest("button")?.dataset.act));
    rows.set(item, row);
    find("-rows").append(row);
    return row;
  };

  const SHOWN = {
    waiting: ["pause", "cancel"], running: ["pause", "cancel"], paused: ["resume", "cancel"], failed: ["retry", "cancel"],
    unfinished: ["choose", "cancel"], done: [], cancelled: [],
  };

  const paintRow = (item, row) => {
    if (item.state === "done" && row.className !== "done") find("-rows").append(row); // what needs attention stays above
    row.className = item.state;
    row.querySelector("progress").value = item.state === "done" ? 1 : item.size ? arrived(item) / item.size : 0;
    row.querySelector("span").textContent = stateOf(item);
    const why = row.querySelector("a");
    why.hidden = item.state !== "failed" || !item.reason.request;
    if (!why.hidden) why.href = `why?request=${item.reason.request}`;
    const focused = row.contains(document.activeElement);
    for (const button of row.querySelectorAll("button")) button.hidden = !SHOWN[item.state].includes(button.dataset.act);
    if (focused && document.activeElement.hidden) row.querySelector("button:not([hidden])")?.focus();
    item.isStale = false;
  };

  // Speeds over the last seconds, of each file and of all.
  const measure = () => {
    const now = performance.now();
    const seconds = (now - (measure.last ?? now)) / 1000;
    if (measure.last && seconds < 1) return;
    let all = 0;
    for (const item of items) {
      const gained = arrived(item) - (item.seen ?? item.sent);
      item.seen = arrived(item);
      if (!seconds || (!gained && !isMoving(item))) continue;
      speeds.set(item, 0.6 * (speeds.get(item) ?? 0) + 0.4 * Math.max(0, gained / seconds));
      all += Math.max(0, gained / seconds);
    }
    if (seconds) speeds.set(null, speeds.has(null) ? 0.7 * speeds.get(null) + 0.3 * all : all);
    measure.last = now;
  };

  // A place in a full list is that of a file that is done. False: there is none for this one.
  const makeRoom = (item) => {
    if (rows.size < ROWS) return !item.wasListed;
    const old = isOver(item) ? null : [...rows.keys()].find(isOver);
    if (!old) return false;
    old.wasListed = true;
    rows.get(old).remove();
    return rows.delete(old);
  };

  const paint = () => {
    measure();
    let isFull = false;
    for (const item of items) {
      const isNew = !rows.has(item);
      if (isNew && (isFull || !makeRoom(item))) {
        isFull ||= !isOver(item);
        continue;
      }
      const row = rows.get(item) ?? newRow(item);
      if (isNew || item.isStale || item.state === "running") paintRow(item, row);
    }
    paintAll();
    if (!items.some(isMoving)) {
      clearInterval(timer);
      timer = measure.last = null;
      speeds.clear();
    }
  };

  const paintAll = () => {
    const counted = items.filter((item) => item.state !== "cancelled" && item.state !== "unfinished");
    const done = counted.filter((item) => item.state === "done").length;
    const failed = counted.filter((item) => item.state === "failed").length;
    const size = counted.reduce((sum, item) => sum + item.size, 0);
    const sent = counted.reduce((sum, item) => sum + arrived(item), 0);
    const values = {
      done: decimal(done), count: decimal(counted.length), failed: decimal(failed), sent: sizeOf(sent), size: sizeOf(size),
    };
    const isBusy = items.some(isMoving);
    find("-list").hidden = !items.length;
    find("-total").value = size ? sent / size : done / (counted.length || 1);
    const hasMore = isBusy || counted.some((item) => item.state === "paused");
    // At the end the uploaded files are in the list of objects, so only those that need attention keep their rows.
    find("-list").classList.toggle("ended", !hasMore);
    find("-rows").hidden = items.every(isOver);
    find("-total").hidden = !hasMore;
    const end = fill(failed ? words.endFailed : words.end, values);
    find("-state").textContent = !counted.length ? "" : hasMore ? fill(words.sum, values) + paceOf(null) : end;
    show("pause", isBusy);
    show("resume", items.some((item) => item.state === "paused" || item.state === "failed"));
    show("cancel", items.some(isOpen));
    show("clear", items.some(isOver));
    announce(isBusy, size ? sent / size : 0, hasMore ? fill(words.sum, values) : end);
  };

  const show = (name, isShown) => {
    root.querySelector(`[data-all="${name}"]`).hidden = !isShown;
  };

  // Say each quarter, rarely, and the end; then let the page load its list of objects again.
  const announce = (isBusy, part, text) => {
    if (isBusy && Math.floor(part * 4) > quarter && Date.now() - spoken > SILENCE) {
      quarter = Math.floor(part * 4);
      speak(text);
    }
    if (hasWorked && !isBusy) {
      quarter = 0;
      hasWorked = false;
      speak(text);
      refresh();
    }
  };

  const refresh = async () => {
    const old = document.getElementById("objects");
    const response = old && await fetch(location.href).catch(() => null);
    const page = response?.ok && new DOMParser().parseFromString(await response.text(), "text/html");
    const fresh = page && page.getElementById("objects");
    if (!fresh) return;
    takeUsage(page);
    old.replaceWith(fresh);
    htmx.process(fresh);
  };

  const act = (item, name) => {
    if (name === "pause") sending.pause(item);
    if (name === "resume" || name === "retry") sending.resume(item);
    if (name === "choose") pick("again", item);
    if (name === "cancel" && item.state !== "unfinished") sending.cancel(item);
    if (name === "cancel" && item.state === "unfinished") giveUp(item);
  };

  const forget = (gone) => {
    items = items.filter((item) => !gone.has(item));
    for (const item of gone) {
      rows.get(item)?.remove();
      rows.delete(item);
    }
  };

  const actOnAll = {
    pause: () => {
      sending.hold();
      items.filter(isMoving).forEach((item) => sending.pause(item));
    },
    resume: () => items.filter((item) => item.state === "paused" || item.state === "failed").forEach((item) => sending.resume(item)),
    cancel: () => {
      sending.hold();
      items.filter(isOpen).forEach((item) => sending.cancel(item));
    },
    clear: () => forget(new Set(items.filter(isOver))),
  };

  // --- Files come in ---

  // found: [{file, path}]
  const add = async (found) => {
    if (!found.length) return;
    const { bucket, prefix } = words;
    const taken = new Set(items.filter(isOpen).map((item) => `${item.bucket}/${item.key}`));
    let fresh = found.map(({ file, path }) => ({ id: (numbers += 1), bucket, key: prefix + path, name: path, file }))
      .filter((item) => !taken.has(`${bucket}/${item.key}`)).sort((one, other) => (one.key < other.key ? -1 : 1));
    fresh = await withoutKept(fresh, bucket);
    const keys = new Set(fresh.map((item) => item.key));
    forget(new Set(items.filter((item) => item.bucket === bucket && keys.has(item.key))));
    items = items.concat(fresh);
    for (const item of fresh) sending.add(item);
    if (fresh.length) speak(fill(words.begin, { count: decimal(fresh.length) }));
  };

  // The keys that there are already. null: the server refuses to say, or is away for a minute.
  const existing = async (bucket, keys) => {
    const fields = { bucket, first: keys[0], last: keys.at(-1) };
    for (let left = 60; ; left -= 1) {
      try {
        const found = new Set((await ask("upload-existing", fields)).keys);
        if (left < 60) document.getElementById("notice").replaceChildren();
        return found;
      } catch (error) {
        say(error.message || (left ? words.trying : words.silent));
        if (!error.isPassing || !left) return null;
        await new Promise((resolve) => setTimeout(resolve, 1000));
      }
    }
  };

  // Ask what to do with files that are there already.
  const withoutKept = async (fresh, bucket) => {
    if (!fresh.length) return fresh;
    const keys = fresh.map((item) => item.key);
    const there = await existing(bucket, keys);
    if (!there) return [];
    const count = keys.filter((key) => there.has(key)).length;
    if (!count) return fresh;
    const dialog = find("-existing");
    dialog.querySelector("p").textContent = fill(words.existing, { count: decimal(count), all: decimal(keys.length) });
    dialog.returnValue = "";
    dialog.showModal();
    await new Promise((resolve) => dialog.addEventListener("close", resolve, { once: true }));
    if (dialog.returnValue === "replace") return fresh;
    return dialog.returnValue === "skip" ? fresh.filter((item) => !there.has(item.key)) : [];
  };

  const pick = (kind, item = null) => {
    const input = find(`-${kind}`);
    input.item = item;
    input.click();
  };

  for (const kind of ["files", "folder"]) {
    find(`-${kind}`).addEventListener("change", ({ target }) => {
      const found = [...target.files].map((file) => ({ file, path: file.webkitRelativePath || file.name }));
      target.value = "";
      add(found);
    });
  }

  document.addEventListener("click", ({ target }) => {
    const button = target.closest("[data-picks], [data-all]");
    if (button?.dataset.picks && button.ariaDisabled !== "true") pick(button.dataset.picks);
    if (button?.dataset.all) {
      actOnAll[button.dataset.all]();
      paint();
    }
  });

  const filesOf = async (entry, path) => {
    if (entry.isFile) return [{ file: await new Promise((done, fail) => entry.file(done, fail)), path: path + entry.name }];
    const reader = entry.createReader();
    const found = [];
    for (;;) { // a browser gives a hundred at a time
      const some = await new Promise((done, fail) => reader.readEntries(done, fail));
      if (!some.length) return found;
      for (const each of some) found.push(...await filesOf(each, `${path}${entry.name}/`));
    }
  };

  const carriesFiles = (event) => event.dataTransfer?.types.includes("Files");

  document.addEventListener("dragover", (event) => {
    if (!carriesFiles(event)) return;
    event.preventDefault();
    document.body.classList.add("dropping");
  });
  document.addEventListener("dragleave", (event) => {
    if (!event.relatedTarget) document.body.classList.remove("dropping");
  });
  document.addEventListener("drop", async (event) => {
    document.body.classList.remove("dropping");
    if (!carriesFiles(event)) return;
    event.preventDefault();
    if (words.missing) return say(words.missing);
    const dropped = [...event.dataTransfer.items].filter((each) => each.kind === "file")
      .map((each) => each.webkitGetAsEntry() ?? each.getAsFile()); // at once: later they are gone
    const found = await Promise.all(dropped.map((each) => (each instanceof File ? [{ file: each, path: each.name }] : filesOf(each, ""))));
    await add(found.flat());
  });

  addEventListener("beforeunload", (event) => {
    if (items.some(isOpen)) event.preventDefault();
  });

  // --- Uploads from before a reload ---

  const showUnfinished = async () => {
    for (const note of Sending.notes(words.bucket, words.prefix).slice(0, 20)) {
      const item = { ...note, name: note.key.slice(words.prefix.length), state: "unfinished", sent: 0, isStale: true };
      const parts = await sending.partsOf(note).catch(() => []);
      if (!parts) localStorage.removeItem(Sending.noteOf(note));
      if (!parts || items.some((each) => each.key === note.key)) continue;
      item.sent = parts.reduce((sum, [, size]) => sum + size, 0);
      items.push(item);
    }
    paint();
  };

  find("-again").addEventListener("change", ({ target }) => {
    const { item, files: [file] } = target;
    target.value = "";
    if (file.size !== item.size || file.lastModified !== item.date) {
      return say(fill(words.other, { name: item.name, size: sizeOf(item.size) }));
    }
    forget(new Set([item]));
    const again = { id: (numbers += 1), bucket: item.bucket, key: item.key, name: item.name, file };
    items.push(again);
    sending.add(again);
  });

  const giveUp = async (item) => {
    localStorage.removeItem(Sending.noteOf(item));
    forget(new Set([item]));
    paint();
    await ask("upload-drop", { bucket: item.bucket, key: item.key, upload: item.upload }).catch((error) => say(error.message));
  };

  showUnfinished();
}
