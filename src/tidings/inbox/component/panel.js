// The popover that contains the list.

import { icon, make } from "./dom.js";
import { NARROW } from "./style.js";

/** The room that the list needs below the bell. With less, it opens above, if there is more. */
const ENOUGH_PX = 400;

export function makePanel({ texts: { close }, locale, isRtl }, header, ...content) {
  const panel = make(
    "div",
    { part: "panel", id: "panel", popover: "", role: "dialog", "aria-labelledby": "heading" },
    make(
      "div",
      { part: "header" },
      ...header,
      make("button", { part: "close", type: "button", popovertarget: "panel", "aria-label": close }, icon("close")),
    ),
    ...content,
  );
  panel.lang = locale;
  if (isRtl) panel.dir = "rtl";
  panel.tabIndex = -1;
  panel.autofocus = true;
  panel.addEventListener("keydown", (event) => keepFocus(panel, event));
  return panel;
}

/** If the list covers the page, Tab stays in the list. */
function keepFocus(panel, event) {
  if (event.key !== "Tab" || !matchMedia(NARROW).matches) return;
  const stops = [...panel.querySelectorAll("a, :is(button, input, select):enabled")]
    .filter((one) => one.checkVisibility());
  const [from, to] = event.shiftKey ? [[panel, stops[0]], stops.at(-1)] : [[stops.at(-1)], stops[0]];
  if (!from.includes(event.target)) return;
  event.preventDefault();
  to.focus();
}

/** Put the list below the bell, or above if there is more room. The style sheet keeps it on the screen. */
export function placePanel({ bell, panel }) {
  const { left, right, top, bottom } = bell.getBoundingClientRect();
  const [below, above] = [innerHeight - bottom - 16, top - 16];
  const isBelow = below >= Math.min(ENOUGH_PX, above);
  const isRtl = getComputedStyle(bell).direction === "rtl";
  const position = {
    "--x": isRtl ? `${left}px` : `calc(${right}px - var(--width))`,
    "--top": isBelow ? `${bottom + 8}px` : "auto",
    "--bottom": isBelow ? "auto" : `${innerHeight - top + 8}px`,
    "--space": `${isBelow ? below : above}px`,
  };
  for (const [name, value] of Object.entries(position)) panel.style.setProperty(name, value);
}
