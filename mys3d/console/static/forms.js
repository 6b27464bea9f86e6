// Sends forms without leaving the page, so that a refusal appears next to its field and the input stays.
// forms.py describes the answers. A form with data-plain is sent by the browser, as a download needs.
"use strict";
{
  const parsed = (html) => {
    const template = document.createElement("template");
    template.innerHTML = html;
    return template.content;
  };

  const clearErrors = (form) => {
    for (const old of form.querySelectorAll("[data-refusal]")) old.remove();
    for (const field of form.querySelectorAll("[aria-invalid]")) {
      field.removeAttribute("aria-invalid");
      field.removeAttribute("aria-errormessage");
    }
  };

  const showError = (form, notice, name, index) => {
    const field = [...form.elements].filter((each) => name && each.name === name && each.type !== "hidden")[index];
    notice.dataset.refusal = "";
    if (field && form.isConnected) {
      notice.className = "field-error";
      notice.id = `refusal-${Date.now()}`;
      const place = field.closest(".field");
      if (place) place.append(notice); else (field.closest("label") ?? field).after(notice);
      field.setAttribute("aria-invalid", "true");
      field.setAttribute("aria-errormessage", notice.id);
      field.closest("details")?.setAttribute("open", "");
      field.focus();
    } else if (form.checkVisibility() && form.matches(".stack, dialog form")) {
      form.prepend(notice);
    } else {
      document.getElementById("notice").replaceChildren(notice);
    }
    notice.scrollIntoView({ block: "nearest" });
  };

  const ask = (html, confirm) => {
    document.getElementById("question")?.remove();
    const dialog = parsed(html).querySelector("dialog");
    const answer = dialog.querySelector("[name=confirmed]");
    answer.addEventListener("input", () => {
      answer.setCustomValidity(answer.value.trim() === answer.dataset.expects ? "" : answer.dataset.wrong);
    });
    dialog.addEventListener("submit", () => confirm(answer.value));
    dialog.addEventListener("close", () => dialog.remove());
    document.body.append(dialog);
  };

  const showPiece = (place, html) => {
    place.replaceChildren(parsed(html));
    htmx.process(place);
  };

  // The new page keeps the scripts and styles of this one, and gets those that it lacks.
  const showPage = (html) => {
    const page = new DOMParser().parseFromString(html, "text/html");
    const main = page.querySelector("main");
    document.querySelector("main").replaceWith(main);
    document.title = page.title;
    const address = (file) => file.getAttribute("href") ?? file.getAttribute("src");
    const files = (head) => [...head.querySelectorAll("link[rel=stylesheet], script[src]")];
    const present = new Set(files(document.head).map(address));
    for (const file of files(page.head).filter((each) => !present.has(address(each)))) {
      const wanted = file.src ? { src: address(file), async: false } : { href: address(file), rel: "stylesheet" };
      document.head.append(Object.assign(document.createElement(file.localName), wanted));
    }
    htmx.process(main);
    (main.querySelector("[autofocus]:not(dialog *)") ?? main).focus();
  };

  const go = (address) => {
    const isHere = new URL(address, location.href).href === location.href.split("#")[0];
    if (isHere) location.reload(); else location.assign(address);
  };

  const send = async (form, address, fields) => {
    if (form.ariaBusy === "true") return;
    form.ariaBusy = "true";
    clearErrors(form);
    const place = form.dataset.into && document.querySelector(form.dataset.into);
    let response, html;
    try {
      const headers = place ? { "console-form": "true", "hx-request": "true" } : { "console-form": "true" };
      response = await fetch(address, { method: "POST", body: fields, headers });
      html = await response.text();
    } catch (error) {
      console.warn(error);
      response = undefined;
    }
    const header = (name) => response?.headers.get(name);
    if (header("hx-redirect")) return go(header("hx-redirect")); // the form stays busy until the page is left
    form.ariaBusy = null;
    if (header("console-answer") === "question") {
      ask(html, (confirmed) => send(form, address, new URLSearchParams([...fields].filter(([name]) => name !== "confirmed").concat([["confirmed", confirmed]]))));
    } else if (header("console-answer") === "error") {
      showError(form, parsed(html).querySelector(".notice"), decodeURIComponent(header("console-field") ?? ""), Number(header("console-index")));
    } else if (header("console-answer") !== "content") { // no answer, or that of a proxy
      showError(form, noticeOf(document.body.dataset.offline), "", 0);
    } else if (place) {
      if (!form.closest("dialog")?.contains(place)) form.closest("dialog")?.close();
      showPiece(place, html);
    } else {
      showPage(html);
    }
  };

  document.addEventListener("submit", (event) => {
    const form = event.target, button = event.submitter;
    const isPlain = form.hasAttribute("data-plain") || button?.hasAttribute("data-plain");
    if (event.defaultPrevented || isPlain || form.getAttribute("method") !== "post") return;
    event.preventDefault();
    send(form, button?.getAttribute("formaction") ?? form.getAttribute("action"), new URLSearchParams(new FormData(form, button)));
  });

  // A browser may restore a page as it was left.
  addEventListener("pageshow", () => {
    for (const form of document.querySelectorAll("form[aria-busy]")) form.ariaBusy = null;
  });
}
