// Sends files to the S3 port: several at once, large ones in parts, again and again while a server does not answer.
// It knows no page: `uploads.js` shows what happens here. Times are in milliseconds, sizes in bytes.
"use strict";

class Sending {
  static LANES = 4; // requests with bytes at a time: browsers open at most six connections to a host
  static LARGE = 16 * 2 ** 20; // larger files go in parts
  static PART_MIN = 8 * 2 ** 20;
  static PART_USUAL = 64 * 2 ** 20;
  static PARTS = 10_000;
  static PATIENCE = 15 * 60_000; // a request is repeated for this long
  static PAUSE_MAX = 5_000; // between two attempts
  static LINK_AGE = 10 * 60_000; // a link is used while it is younger
  static AHEAD = 50; // links that are signed together
  static NOTE = "mys3d upload "; // notes of uploads in parts, for after a reload of the page

  // `ask(page, fields)`: a page of the console, as JSON. `changed(item)`: its state is another one.
  constructor(ask, changed) {
    this.ask = ask;
    this.changed = changed;
    this.queue = []; // items that wait
    this.begun = []; // items with parts to send
    this.links = new Map();
    this.busy = 0; // requests, of which some are ...
    this.parts = 0; // ... parts of large files
  }

  // The size of the parts of a file.
  static partOf(size) {
    const even = Math.max(size / Sending.PARTS, Math.min(size / 100, Sending.PART_USUAL), Sending.PART_MIN);
    return Math.ceil(even / 2 ** 20) * 2 ** 20;
  }

  // item: {bucket, key, file}. Everything else in it is set here.
  add(item) {
    Object.assign(item, { size: item.file.size, sent: 0, flying: new Map(), reason: null });
    this.resume(item);
  }

  resume(item) {
    item.stop = new AbortController();
    this.set(item, "waiting");
    this.queue.push(item);
    this.wake();
  }

  // Stop sending; parts that have arrived stay.
  pause(item, state = "paused", reason = null) {
    this.queue = this.queue.filter((each) => each !== item);
    this.begun = this.begun.filter((each) => each !== item);
    item.stop.abort();
    this.set(item, state, reason);
  }

  // Begin nothing more. For when all items are stopped one by one.
  hold() {
    this.queue = [];
    this.begun = [];
  }

  async cancel(item) {
    this.pause(item, "cancelled");
    if (item.upload) {
      localStorage.removeItem(Sending.noteOf(item));
      await this.ask("upload-drop", { bucket: item.bucket, key: item.key, upload: item.upload }).catch(() => null);
    }
  }

  set(item, state, reason = null) {
    item.state = state;
    item.reason = reason;
    this.changed(item);
  }

  wake() {
    while (this.busy < Sending.LANES) {
      const work = this.next();
      if (!work) return;
      this.busy += 1;
      this.run(...work).finally(() => {
        this.busy -= 1;
        this.wake();
      });
    }
  }

  // What a free lane does. One lane is for small files, so that they do not wait for large ones.
  next() {
    const open = this.begun.find((item) => item.todo.length);
    const small = open && this.parts >= Sending.LANES - 1 ? this.queue.findIndex((each) => each.size <= Sending.LARGE) : -1;
    if (open && small < 0) return [open, () => this.sendPart(open, open.todo.shift())];
    const [item] = this.queue.splice(Math.max(small, 0), 1);
    if (!item) return null;
    this.set(item, "running");
    return [item, () => (item.size > Sending.LARGE ? this.open(item) : this.sendWhole(item))];
  }

  async run(item, work) {
    const { signal } = item.stop;
    try {
      await work();
    } catch (error) {
      if (signal.aborted) return;
      this.pause(item, "failed", error);
    }
  }

  async sendWhole(item) {
    await this.insist(item, () => this.put(item, 0, item.file));
    item.sent = item.size;
    this.set(item, "done");
  }

  // Begin an upload in parts, or find what arrived of it.
  async open(item) {
    const { signal } = item.stop;
    const note = Sending.note(item);
    item.upload ??= note?.upload;
    item.part = note?.part ?? item.part;
    let there = item.upload ? await this.insist(item, () => this.partsOf(item)) : null;
    if (!there) {
      const fields = { bucket: item.bucket, key: item.key, type: item.file.type };
      item.part = Sending.partOf(item.size);
      item.upload = (await this.insist(item, () => this.ask("upload-begin", fields))).upload;
      there = [];
      this.keepNote(item);
      if (item.state === "cancelled") return this.cancel(item); // while it began
    }
    if (signal.aborted) return;
    const arrived = new Map(there);
    item.todo = [];
    item.sent = 0;
    item.flying.clear();
    for (let number = 1; (number - 1) * item.part < item.size; number += 1) {
      const size = Math.min(item.part, item.size - (number - 1) * item.part);
      if (arrived.get(number) === size) item.sent += size;
      else item.todo.push(number);
    }
    item.missing = item.todo.length;
    if (!item.missing) return this.finish(item);
    this.begun.push(item);
    return this.wake();
  }

  // Numbers and sizes of the parts that arrived. null: the upload is no more.
  async partsOf({ bucket, key, upload }) {
    try {
      return (await this.ask("upload-parts", { bucket, key, upload })).parts;
    } catch (error) {
      if (error.status === 404) return null;
      throw error;
    }
  }

  async sendPart(item, number) {
    const { signal } = item.stop;
    const start = (number - 1) * item.part;
    const piece = item.file.slice(start, start + item.part);
    this.parts += 1;
    try {
      await this.insist(item, () => this.put(item, number, piece));
    } finally {
      this.parts -= 1;
    }
    if (signal.aborted) return;
    item.sent += piece.size;
    item.missing -= 1;
    if (!item.missing) {
      this.begun = this.begun.filter((each) => each !== item);
      await this.finish(item);
    }
  }

  async finish(item) {
    const { bucket, key, upload, size } = item;
    await this.insist(item, () => this.ask("upload-finish", { bucket, key, upload, size }));
    localStorage.removeItem(Sending.noteOf(item));
    item.upload = null;
    this.set(item, "done");
  }

  // Repeat what fails because a server does not answer now.
  async insist(item, attempt) {
    const { signal } = item.stop;
    const end = Date.now() + Sending.PATIENCE;
    for (let pause = 250; ; pause = Math.min(2 * pause, Sending.PAUSE_MAX)) {
      signal.throwIfAborted();
      try {
        const answer = await attempt();
        if (item.reason) this.set(item, item.state);
        return answer;
      } catch (error) {
        if (signal.aborted || !error.isPassing || Date.now() > end) throw error;
        this.set(item, item.state, error);
        await this.rest(pause * (0.5 + Math.random()), signal);
      }
    }
  }

  rest(time, signal) {
    return new Promise((resolve) => {
      const end = () => {
        clearTimeout(timer);
        removeEventListener("online", end);
        signal.removeEventListener("abort", end);
        resolve();
      };
      const timer = setTimeout(end, time);
      addEventListener("online", end);
      signal.addEventListener("abort", end);
    });
  }

  async put(item, number, bytes) {
    const { signal } = item.stop;
    const url = await this.linkTo(item, number);
    signal.throwIfAborted();
    try {
      await this.exchange(item, number, bytes, url);
    } catch (error) {
      if (!error.status) await Sending.checkReadable(bytes);
      if (!error.status && !signal.aborted && url.startsWith("http")) { // the S3 port may be out of reach by now
        await findS3();
        this.links.clear();
      }
      throw error;
    } finally {
      this.links.delete(`${item.id} ${number}`);
      item.flying.delete(number);
    }
  }

  exchange(item, number, bytes, url) {
    const { signal } = item.stop;
    return new Promise((resolve, reject) => {
      const request = new XMLHttpRequest(); // fetch does not say how much it has sent
      const abort = () => request.abort();
      item.flying.set(number, 0);
      request.upload.onprogress = (event) => item.flying.set(number, Math.min(event.loaded, bytes.size));
      request.onloadend = () => {
        signal.removeEventListener("abort", abort);
        if (request.status === 200) resolve();
        else reject(Sending.errorOf(request));
      };
      signal.addEventListener("abort", abort);
      request.open("PUT", url);
      request.send(bytes); // with its type, if the browser knows it
    });
  }

  // A browser does not say whether the network failed or the file changed.
  static async checkReadable(bytes) {
    try {
      await bytes.slice(0, 1).arrayBuffer();
    } catch {
      throw Object.assign(new Error(), { isUnreadable: true });
    }
  }

  static errorOf(request) {
    const { status } = request;
    const found = status ? new DOMParser().parseFromString(request.responseText, "text/xml") : null;
    const field = (name) => found?.querySelector(name)?.textContent || "";
    const isOld = field("Code") === "AccessDenied" && field("Expires") !== ""; // the link has expired
    return Object.assign(new Error(field("Message")), {
      s3Code: field("Code"),
      quota: { holder: field("QuotaHolder"), most: field("QuotaLimit"), unit: field("QuotaUnit") },
      status,
      isPassing: !status || status === 408 || status === 429 || status >= 500 || isOld,
      request: status ? request.getResponseHeader("x-amz-request-id") : "",
    });
  }

  // A link for a piece. Those that are needed next are signed with it.
  async linkTo(item, number) {
    const nameOf = (each) => `${each.item.id} ${each.number}`;
    const isKnown = (name) => Date.now() - this.links.get(name)?.since < Sending.LINK_AGE;
    const piece = { item, number };
    if (!isKnown(nameOf(piece))) {
      const pieces = [piece, ...this.ahead(item, number).filter((each) => !isKnown(nameOf(each)))];
      const wanted = pieces.map((each) => ({ key: each.item.key, upload: each.item.upload || "", number: each.number }));
      const { links } = await this.ask("upload-links", { bucket: item.bucket, pieces: JSON.stringify(wanted) });
      pieces.forEach((each, place) => this.links.set(nameOf(each), { url: links[place], since: Date.now() }));
    }
    return this.links.get(nameOf(piece)).url;
  }

  ahead(item, number) {
    if (number) return item.todo.slice(0, Sending.AHEAD).map((number) => ({ item, number }));
    const next = this.queue.slice(0, Sending.AHEAD);
    return next.filter((each) => each.size <= Sending.LARGE && each.bucket === item.bucket).map((each) => ({ item: each, number }));
  }

  static noteOf(item) {
    return `${Sending.NOTE}${item.bucket}/${item.key}`;
  }

  // What is known about an earlier upload of the same file. null: nothing.
  static note(item) {
    const found = JSON.parse(localStorage.getItem(Sending.noteOf(item)));
    return found && found.size === item.size && found.date === item.file.lastModified ? found : null;
  }

  keepNote(item) {
    const { bucket, key, upload, part, size, file } = item;
    const note = { bucket, key, upload, part, size, name: file.name, date: file.lastModified };
    try {
      localStorage.setItem(Sending.noteOf(item), JSON.stringify(note));
    } catch {
      item.hasNoNote = true; // there is no room for it: the upload cannot go on after a reload
    }
  }

  // Notes of uploads below a prefix that did not end.
  static notes(bucket, prefix) {
    return Object.keys(localStorage).filter((name) => name.startsWith(`${Sending.NOTE}${bucket}/${prefix}`))
      .map((name) => JSON.parse(localStorage.getItem(name)));
  }
}
