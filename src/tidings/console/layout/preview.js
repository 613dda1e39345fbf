// Templates in frames: their width, colours and images. Scripts of an email never run. Our script accesses the
// document in the frame, so the frame keeps our origin.
"use strict";

const WIDEST = 680, PHONE = 375;
const picked = {};
const media = new WeakMap();

const shows = (preview, name, value) => preview.querySelector(`[name="${name}"][value="${value}"]`)?.checked;

/** The rules of a style sheet; none if it is from another server, because the browser hides those. */
function rulesOf(sheet) {
  try { return sheet.cssRules; } catch { return []; }
}

/** Make media queries match as if the reader's device were light or dark. */
function recolour(rules, dark) {
  for (const rule of rules) {
    if (rule.media) {
      if (!media.has(rule)) media.set(rule, rule.media.mediaText);
      const asked = media.get(rule).replace(/\(prefers-color-scheme:\s*(dark|light)\)/g,
        (_, scheme) => ((scheme === "dark") === dark ? "(min-width: 0px)" : "(max-width: 0px)"));
      if (rule.media.mediaText !== asked) rule.media.mediaText = asked;
    }
    if (rule.cssRules) recolour(rule.cssRules, dark);
  }
}

/** Whether a dark mail program shows an email dark: it declares support for it, or has no background colour. */
function canBeDark(page) {
  const { documentElement: root, body } = page;
  root.style.colorScheme = "";
  const declared = page.querySelector('meta[name$="color-scheme" i][content*="dark" i], meta[name="supported-color-schemes" i][content*="dark" i]');
  if (declared || getComputedStyle(root).colorScheme.includes("dark")) return true;
  const bare = [root, body].every((part) => !part || getComputedStyle(part).backgroundColor === "rgba(0, 0, 0, 0)");
  return bare && !page.querySelector("[bgcolor], [style*=background]");
}

/** Show each frame as the recipient would see it. */
function dress(preview) {
  for (const frame of preview.querySelectorAll("iframe")) dressFrame(preview, frame);
}

function dressFrame(preview, frame) {
  const page = frame.contentDocument;
  const dark = shows(preview, "scheme", "dark"), box = frame.parentElement;
  const width = shows(preview, "width", "phone") ? PHONE : Math.max(WIDEST, box.clientWidth);
  const scale = Math.min(1, box.clientWidth / width);
  Object.assign(frame.style, { maxWidth: "none", width: `${width}px`, height: `${box.clientHeight / scale}px`, transform: `scale(${scale})` });
  box.classList.toggle("dark", dark);
  if (!page?.documentElement) return;
  for (const sheet of page.styleSheets) recolour(rulesOf(sheet), dark);
  page.documentElement.style.colorScheme = dark && canBeDark(page) ? "dark" : "light";
}

/** Put an email into the frame, and keep the scroll position. */
function write(preview, html) {
  const frame = preview.querySelector("iframe"), page = frame.contentDocument, { scrollY } = frame.contentWindow;
  page.open();
  page.write(html);
  page.close();
  listen(preview, frame);
  dress(preview);
  if (scrollY) frame.contentWindow.scrollTo(0, scrollY);
}

/** Links do not open from here. Instead, tell listeners what was clicked. */
function listen(preview, frame) {
  const page = frame.contentDocument;
  page.onclick = (event) => {
    event.preventDefault();
    const words = page.caretRangeFromPoint?.(event.clientX, event.clientY)?.startContainer.data ?? event.target.textContent;
    const picture = event.target.closest?.("img")?.getAttribute("src"), linked = Boolean(event.target.closest?.("a"));
    preview.dispatchEvent(new CustomEvent("pointed", { detail: { words, linked, picture }, bubbles: true }));
  };
}

/** Load images from other servers only on request, in a frame whose policy allows them. */
function loadImages(preview, wanted) {
  for (const frame of preview.querySelectorAll("iframe")) {
    const url = new URL(frame.src);  // its own address is ours once we have written into it
    if (wanted) url.searchParams.set("images", "yes");
    else url.searchParams.delete("images");
    frame.contentWindow.location.replace(url);
  }
}

function open(preview) {
  for (const part of preview.querySelectorAll("[data-scripted]")) part.hidden = false;
  for (const part of preview.querySelectorAll("[data-unscripted]")) part.hidden = true;
  for (const [name, value] of Object.entries(picked)) {
    const input = preview.querySelector(`[name="${name}"][value="${value}"]`);
    if (input) input.checked = true;
  }
  const frames = preview.querySelectorAll("iframe");
  if (!frames.length) return;
  if (!picked.width && frames[0].parentElement.clientWidth < PHONE + 50) preview.querySelector('[name="width"][value="phone"]').checked = true;
  for (const frame of frames) {
    const ready = () => {
      if (frame.contentDocument?.URL === document.URL) return;  // what we wrote ourselves has our address
      listen(preview, frame);
      dressFrame(preview, frame);
      preview.isReady = true;  // for scripts that run after this event
      preview.dispatchEvent(new CustomEvent("ready", { bubbles: true }));
    };
    frame.addEventListener("load", ready);
    if (frame.contentDocument?.readyState === "complete" && frame.contentDocument.URL !== "about:blank") ready();
    new ResizeObserver(() => dressFrame(preview, frame)).observe(frame.parentElement);
  }
  preview.addEventListener("change", ({ target }) => {
    if (target.name === "images") return loadImages(preview, target.checked);
    if (target.type === "radio") picked[target.name] = target.value;
    dress(preview);
  });
}

const openAll = (root) => {
  if (root.matches?.(".preview")) open(root);
  else for (const preview of root.querySelectorAll(".preview")) open(preview);
};
openAll(document);
document.addEventListener("fresh", ({ detail }) => openAll(detail));
