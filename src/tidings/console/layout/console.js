// Every page works without this script. With it, links and forms can load only a region of the page, forms keep
// the typed values while the gateway is down, and pages with changing content are refreshed.
"use strict";

const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
document.cookie = `time_zone=${zone}; path=/; max-age=31536000; samesite=lax`;

// The tab keeps unsent text and the last search. They outlast a session, but nobody else may see them.
const signedIn = document.body.dataset.person;
if (signedIn && sessionStorage.getItem("person") !== signedIn) {
  sessionStorage.clear();
  sessionStorage.setItem("person", signedIn);
}
document.getElementById("sign-out")?.addEventListener("submit", () => sessionStorage.clear());

const announce = (words) => { document.getElementById("announcement").textContent = words; };

/** Replace a region with the one of another page, and keep the scroll position and the focus. */
function swap(id, page) {
  const old = document.getElementById(id), fresh = page.getElementById(id);
  if (!old || !fresh) return false;
  if (old.isEqualNode(fresh)) return true;
  const focused = old.contains(document.activeElement) ? document.activeElement : null;
  const place = focused && (focused.id ? `#${CSS.escape(focused.id)}` : focused.getAttribute("href") && `a[href="${CSS.escape(focused.getAttribute("href"))}"]`);
  for (const open of old.querySelectorAll("details[open][id]")) fresh.querySelector(`#${CSS.escape(open.id)}`)?.setAttribute("open", "");
  old.replaceWith(fresh);
  if (place) fresh.querySelector(place)?.focus({ preventScroll: true });
  begin(fresh);
  // The parts that belong to the region are replaced too, unless the person is using them.
  for (const also of fresh.dataset.also?.split(" ") ?? []) {
    if (!document.getElementById(also)?.querySelector("details[open], :focus")) swap(also, page);
  }
  return true;
}

/** The address of a form: a button can have its own. `form.action` may be a field with that name. */
const addressOf = (form, button) =>
  new URL(button?.getAttribute("formaction") ?? form.getAttribute("action") ?? "", location).href;

/** Resolved unless the person is pressing a mouse button: a pressed link that is replaced would lose the click. */
let released = Promise.resolve();
addEventListener("pointerdown", ({ button }) => {
  if (button) return;  // a menu may open, and hide the end
  released = new Promise((resolve) => {
    for (const end of ["pointerup", "pointercancel"]) addEventListener(end, () => setTimeout(resolve), { once: true });
  });
}, true);

const pending = new Map();

/** Load a page for one or several of its regions ("a b"). A later request for the same regions ends an earlier one. */
async function load(id, url, options = {}) {
  const ids = id.split(" ");
  pending.get(id)?.abort();
  const ending = new AbortController();
  pending.set(id, ending);
  const shown = ids.filter((one) => document.getElementById(one));
  for (const one of shown) document.getElementById(one).setAttribute("aria-busy", "true");
  try {
    const answer = await fetch(url, { ...options, signal: ending.signal, headers: { "X-Region": id } });
    const page = new DOMParser().parseFromString(await answer.text(), "text/html");
    await released;
    // Other content, such as the results of a search, may have replaced the region meanwhile.
    if (ending.signal.aborted || shown.some((one) => !document.getElementById(one))) return;
    // A timed refresh must not overwrite a form's result that has replaced its region meanwhile. A refresh for an
    // event is still shown, because nothing would repeat it.
    if (options.timed?.isConnected === false) return;
    if (page.querySelector("[data-fault]") || !ids.map((one) => swap(one, page)).every(Boolean)) {
      if (options.method === "POST") return showRejection(page, answer.status, options.form, id);
      const cause = page.querySelector("[data-fault] h1")?.textContent ?? "The console is not responding.";
      if (answer.status >= 500) return announce(`${cause} This part of the page was not updated.`);
      location.href = answer.url;
    }
    options.form?.querySelector(`.rejection[data-of="${id}"]`)?.remove();
    return answer;
  } catch (error) {
    if (error.name === "AbortError") return;
    if (options.form) showRejection(null, 0, options.form, id);
    else announce("No connection. This part of the page was not updated.");
  } finally {
    if (pending.get(id) === ending) {
      pending.delete(id);
      for (const one of ids) document.getElementById(one)?.removeAttribute("aria-busy");
    }
  }
}

/** Refresh a region automatically, unless the person has just requested something else in it. */
function renew(id, options) {
  if (!pending.has(id)) load(id, location.href, options);
}

/** Say beside a button that its request is running, if that takes longer than usual. Returns a function that ends it. */
function wait(button) {
  const words = { Save: "Saving…", Send: "Sending…" }[button.textContent.trim().split(" ")[0]] ?? "One moment…";
  const note = Object.assign(document.createElement("span"), { className: "quiet", textContent: words });
  const last = [...button.parentElement.querySelectorAll(":scope > button")].at(-1);  // no button moves then
  const timer = setTimeout(() => { last.after(note); announce(words); }, 500);
  return () => { clearTimeout(timer); note.remove(); };
}

/** Show why a form was rejected: above it, or in its part that is always visible. The typed values stay in it. */
function showRejection(page, status, form, id = "") {
  const words = status === 401
    ? "Your session has ended. Sign in in another tab, then submit this again."
    : page?.querySelector("main h1")?.textContent ?? "No connection. Your text is still here. Try again in a moment.";
  const whole = form ?? document.querySelector("form"), place = whole.querySelector("[data-rejections]") ?? whole;
  const note = place.querySelector(`:scope > .rejection[data-of="${id}"]`) ?? document.createElement("p");
  note.className = "fault rejection";
  note.dataset.of = id;
  note.setAttribute("role", "alert");
  note.textContent = words;
  if (status === 401) {
    const link = document.createElement("a");
    Object.assign(link, { href: "/sign-in", target: "_blank", textContent: " Sign in" });
    note.append(link);
  }
  // If there are several messages, show the one about the person's own request first.
  const own = id && place.querySelector(':scope > .rejection[data-of=""]');
  if (own) own.after(note);
  else place.prepend(note);
  if (!id) note.scrollIntoView({ block: "nearest" });
}

/** Send a form as the browser would, but stay on the page if the server is not available. Returns the response if
    its page is shown. */
async function send(form, button) {
  const fields = new FormData(form, button);
  const plain = form.enctype !== "multipart/form-data";
  const changed = "changed" in form.dataset;
  delete form.dataset.changed;
  button?.setAttribute("disabled", "");
  try {
    const answer = await fetch(addressOf(form, button), { method: "POST", body: plain ? new URLSearchParams(fields) : fields });
    const page = new DOMParser().parseFromString(await answer.text(), "text/html");
    if (answer.status === 401 || answer.status >= 500) {
      if (changed) form.dataset.changed = "";
      return showRejection(page, answer.status, form);
    }
    if (answer.redirected) { forgetTyped(form); location.href = answer.url; return; }
    document.title = page.title;
    swap("content", page);
    scrollTo({ top: 0 });
    document.querySelector("#content [role=alert], #content [role=status], #content h1")?.scrollIntoView({ block: "nearest" });
    return answer;
  } catch {
    if (changed) form.dataset.changed = "";
    showRejection(null, 0, form);
  } finally {
    button?.removeAttribute("disabled");
  }
}

let shownAt = location.pathname + location.search;

/** Give the page the address of its new content. Use this instead of `history`, or the way back shows the wrong page. */
function setAddress(url, { replace = false } = {}) {
  history[replace ? "replaceState" : "pushState"](null, "", url);
  shownAt = location.pathname + location.search;
}
// A link within the page also causes this event. It needs no other content, and a reload would lose typed text.
addEventListener("popstate", () => { if (location.pathname + location.search !== shownAt) location.reload(); });

/** Returns a function that makes an address that of the page. Each choice in the form is a step back. A text that is
    still being typed is not. */
function keeper(form) {
  const typing = document.activeElement?.matches("input:not([type=checkbox])") && form.contains(document.activeElement);
  return (url) => { if (url !== location.href) setAddress(url, { replace: typing }); };
}

document.addEventListener("submit", (event) => {
  const form = event.target, { submitter } = event;
  if (event.defaultPrevented) return;
  if ("plain" in form.dataset || (submitter && "plain" in submitter.dataset)) {
    delete form.dataset.changed;
    return;
  }
  // A form that is sent while the person types refreshes its region. Its buttons send the whole form, unless they
  // name a region too. A button with an empty `data-region` sends the form and opens the next page.
  const whole = submitter && "live" in form.dataset && form.method === "post";
  const region = submitter?.dataset.region ?? (whole ? undefined : form.dataset.region);
  if (form.method === "get") {
    if (!region) return;
    event.preventDefault();
    const url = new URL(addressOf(form));
    url.search = new URLSearchParams([...new FormData(form)].filter(([, value]) => value !== "")).toString();
    const keep = keeper(form);
    load(region, url).then((answer) => answer && keep(url.href));
    return;
  }
  event.preventDefault();
  if (submitter) for (const note of form.querySelectorAll(".rejection")) note.remove();  // of attempts before
  const done = submitter ? wait(submitter) : () => {};
  const keep = keeper(form);
  const answered = region
    ? load(region, addressOf(form, submitter), { method: "POST", form, body: new URLSearchParams(new FormData(form, submitter)) })
      .then((answer) => answer?.redirected && keep(answer.url))
    : send(form, submitter);
  answered.finally(done);
});

document.addEventListener("click", (event) => {
  const link = event.target.closest?.("a[data-region]");
  if (!link || event.metaKey || event.ctrlKey || event.shiftKey || event.button) return;
  event.preventDefault();
  load(link.dataset.region, link.href).then((answer) => answer && setAddress(link.href));
});

/** Copy the text beside a button. Without the script, a click selects the text. */
document.addEventListener("click", (event) => {
  const button = event.target.closest?.("[data-copy]");
  if (!button) return;
  getSelection().selectAllChildren(document.getElementById(button.dataset.copy));
  // The newer way to copy needs TLS.
  const copied = document.execCommand("copy");
  announce(copied ? "Copied." : "Selected. Copy it with the keyboard.");
  button.toggleAttribute("data-copied", copied);
});

/** Ask before the person leaves a `data-kept` form with typed text that was not sent. */
document.addEventListener("input", ({ target }) => {
  if (target.form?.matches("[data-kept]") && target.form.contains(target)) target.form.dataset.changed = "";
});
addEventListener("beforeunload", (event) => {
  if (document.querySelector("form[data-kept][data-changed]")) event.preventDefault();
});

/** Keep the values of a `data-resumes` form as long as the browser tab, until the form is sent or discarded. */
const resumable = () => document.querySelector("form[data-resumes]");
const keyOf = (form) => `typed ${form.getAttribute("action")}`;
let hasTyped = false;

function forgetTyped(form) {
  if (!("resumes" in form.dataset)) return;
  hasTyped = false;
  sessionStorage.removeItem(keyOf(form));
}

function keepTyped() {
  const form = resumable();
  if (!form || !hasTyped) return;
  try {
    sessionStorage.setItem(keyOf(form), JSON.stringify([...new FormData(form)]));
  } catch { sessionStorage.removeItem(keyOf(form)); }  // there is too much of it
}

/** Offer to restore the kept values. The server builds the page, because they may need other fields. */
function offerTyped(form) {
  const kept = form && sessionStorage.getItem(keyOf(form));
  if (!kept) return;
  const create = (tag, values) => Object.assign(document.createElement(tag), values);
  const offer = create("div", { className: "note row", role: "alert" }), body = new URLSearchParams(JSON.parse(kept));
  const restore = async () => { if (await load("content", addressOf(form), { method: "POST", form, body })) { hasTyped = true; keepTyped(); } };
  offer.append(
    create("span", { textContent: form.dataset.resumes }),
    create("button", { type: "button", textContent: "Restore", onclick: restore }),
    create("button", { type: "button", textContent: "Discard", onclick: () => { offer.remove(); forgetTyped(form); } }),
  );
  form.prepend(offer);
}

document.addEventListener("input", ({ target }) => {
  if (!target.form?.matches("[data-resumes]")) return;
  hasTyped = true;
  keepTyped();
});
document.addEventListener("fresh", keepTyped);
document.addEventListener("click", ({ target }) => target.closest?.("[data-discards]") && forgetTyped(resumable()));

/** Enter in a field with a button of its own presses that button, not the first one of the form. */
document.addEventListener("keydown", (event) => {
  const button = event.key === "Enter" && !event.isComposing && document.getElementById(event.target.dataset?.enter);
  if (!button) return;
  event.preventDefault();
  button.click();
});

document.addEventListener("keydown", (event) => {
  const typing = event.target.matches?.("input, textarea, select, [contenteditable]");
  const command = event.ctrlKey || event.metaKey;
  if ((event.key === "/" && !typing && !command) || (event.key.toLowerCase() === "k" && command && !event.shiftKey && !event.altKey)) {
    event.preventDefault();
    document.getElementById("search")?.select();
  }
});

let frames = 0;

/** Post a form into its frame, because an email has its own security policy. The old frame stays until then. */
function show(form) {
  const { frame } = form.dataset;
  for (const late of document.querySelectorAll("iframe[data-late]")) if (late.id === frame) late.remove();
  const old = document.getElementById(frame);
  if (!old) return;
  const fresh = old.cloneNode();
  fresh.name = form.target = `${frame}-${++frames}`;
  fresh.dataset.late = "";
  fresh.hidden = form.hidden = true;
  old.after(fresh);
  fresh.addEventListener("load", () => { old.remove(); fresh.hidden = false; delete fresh.dataset.late; }, { once: true });
  form.submit();
}

// The start of a new broadcast follows its time. Without this script, the server asks which of the two counts.
document.addEventListener("input", ({ target }) => {
  if (target.form?.id !== "broadcast") return;
  const { start, time } = target.form.elements;
  if (target === time && time.value && start.value === "now") start.value = "at";
  if (target.name === "start" && start.value === "now") time.value = "";
});

// An API key has either a role or scopes, so the form only shows the latest choice.
document.addEventListener("input", ({ target }) => {
  const scopes = target.form?.querySelector("#scopes");
  if (!scopes) return;
  if (scopes.contains(target)) target.form.elements.may.value = "scopes";
  if (target.name !== "may") return;
  if (target.value === "scopes") scopes.open = true;
  else for (const box of scopes.querySelectorAll("input")) box.checked = false;
});

/** Start what a part of the page needs: `data-live` forms send themselves (with the button that a field names in
    `data-press`), `data-goes-on` ones immediately, `data-frame` forms fill a frame, `data-every` and `data-events`
    regions are refreshed, and `data-load` loads slow parts later. */
function begin(root) {
  const all = (what) => [...(root.matches?.(what) ? [root] : []), ...root.querySelectorAll(what)];
  for (const form of all("form[data-live]")) {
    let timer, press;
    form.addEventListener("input", ({ target }) => {
      clearTimeout(timer);
      press = target.dataset.press ?? press;
      timer = setTimeout(() => { form.requestSubmit(press ? document.getElementById(press) : null); press = undefined; }, 250);
    });
  }
  for (const choice of all("[data-press]")) document.getElementById(choice.dataset.press).hidden = true;
  for (const form of all("form[data-frame]")) show(form);
  for (const button of all("[data-copy]")) button.hidden = false;
  for (const region of all("[data-load]")) load(region.id, region.dataset.load);
  for (const form of all("form[data-goes-on]")) form.requestSubmit();
  for (const region of all("[data-every]")) {
    const timer = setInterval(() => {
      if (!region.isConnected) clearInterval(timer);
      else if (!document.hidden) renew(region.id, { timed: region });
    }, 1000 * region.dataset.every);
  }
  follow();
  document.dispatchEvent(new CustomEvent("fresh", { detail: root }));
}

const streams = new Map();

/** Keep one stream for each region that needs one. A browser has six connections to a server, so a hidden page keeps
    none. */
function follow() {
  for (const [id, events] of streams) {
    if (!document.hidden && document.getElementById(id)?.dataset.events) continue;
    events.close();
    streams.delete(id);
  }
  if (document.hidden) return;
  for (const region of document.querySelectorAll("[data-events]")) {
    const { id } = region;
    if (streams.has(id)) continue;
    const events = new EventSource(region.dataset.events);
    let timer;
    events.onmessage = () => { timer ??= setTimeout(() => { timer = null; renew(id); }, 300); };
    streams.set(id, events);
  }
}
document.addEventListener("visibilitychange", follow);

/** Back shows a form as it was left. A filter that is posted is in no address, so the tab keeps it. */
const postedFilter = document.querySelector("form.chips[method=post]"), FILTER = `filter ${location.pathname}`;
addEventListener("pagehide", () => {
  if (!postedFilter || location.search || !sessionStorage.getItem("person")) return;  // signing out clears the storage
  sessionStorage.setItem(FILTER, JSON.stringify([...new FormData(postedFilter)]));
});
addEventListener("pageshow", ({ persisted }) => {
  if (persisted || performance.getEntriesByType("navigation")[0]?.type !== "back_forward") return;
  const kept = postedFilter && !location.search && JSON.parse(sessionStorage.getItem(FILTER));
  if (kept?.some?.(([, value]) => value)) {
    const values = new Map(kept);
    for (const field of postedFilter.elements) {
      if (field.type === "checkbox") field.checked = values.has(field.name);
      else field.value = values.get(field.name) ?? "";
    }
    postedFilter.requestSubmit();
  }
  // The browser restores a choice, but not the fields that belong to it.
  setTimeout(() => {
    const choice = [...document.querySelectorAll("#sending [data-press]")].find(({ value }) => value);
    choice?.dispatchEvent(new Event("input", { bubbles: true }));
  });
});

begin(document);
offerTyped(resumable());
