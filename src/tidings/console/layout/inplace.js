// The form below the preview, for people who do not write code: the text, link or picture that they clicked, and its
// place in the email. It changes the source.
"use strict";

/** Elements of HTML and MJML that can be moved, copied and removed as a whole. */
const BLOCK = /<(\/?)(mj-(?:text|button|image|table|list)|h[1-6]|p|ul|ol|li|blockquote|img)\b(?:"[^"]*"|'[^']*'|[^>"'])*>/gi;
const EMPTY = /\/>$|^<img/i;

/** Whether a place in the source is inside an HTML tag, such as in an attribute. */
const isInTag = (source, place) => source.lastIndexOf("<", place) > Math.max(source.lastIndexOf(">", place), source.lastIndexOf("%}", place));

/** Whether the script itself changes the source. Other changes move the text that the form is about. */
let placing = false;

function change(area, text, start, end) {
  area.setRangeText(text, start, end);
  placing = true;
  area.dispatchEvent(new Event("input", { bubbles: true }));
  placing = false;
}

/** All blocks of a source, the inner ones first. */
function blocksIn(source) {
  const open = [], found = [];
  for (const tag of source.matchAll(BLOCK)) {
    const [text, closes, name] = tag, end = tag.index + text.length;
    if (closes) {
      const place = open.findLastIndex((one) => one.name === name);
      if (place >= 0) found.push({ start: open.splice(place)[0].start, end });
    } else if (EMPTY.test(text)) found.push({ start: tag.index, end });
    else open.push({ name, start: tag.index });
  }
  return found;
}

/** The block around a place. If a block only contains another one, such as a picture, they belong together. */
function blockAt(source, place, blocks) {
  const around = blocks.filter(({ start, end }) => start <= place && place < end);
  return around.reduce((own, whole) => {
    const isFilled = /^<[^<]*>\s*$/.test(source.slice(whole.start, own.start)) && /^\s*<\/[^<]*>$/.test(source.slice(own.end, whole.end));
    return isFilled ? whole : own;
  }, around[0]);
}

/** Buttons for the block around a place. It can only change places with a neighbour if no code is between them. */
function offerBlock(area, place, again) {
  const box = document.getElementById("inplace"), source = area.value, blocks = blocksIn(source);
  const own = blockAt(source, place, blocks), row = box.querySelector(".row");
  row.hidden = !own;
  if (!own) return;
  const isBlank = (start, end) => start <= end && !source.slice(start, end).trim();
  const before = blocks.findLast(({ end }) => isBlank(end, own.start)), after = blocks.findLast(({ start }) => isBlank(own.end, start));
  const swap = (first, second) => source.slice(second.start, second.end) + source.slice(first.end, second.start) + source.slice(first.start, first.end);
  const text = source.slice(own.start, own.end), lead = /\s*$/.exec(source.slice(0, own.start))[0];
  const trail = /^\s*/.exec(source.slice(own.end))[0], gap = lead || trail;
  const actions = {
    up: before && (() => { change(area, swap(before, own), before.start, own.end); return before.start; }),
    down: after && (() => { change(area, swap(own, after), own.start, after.end); return after.end - text.length; }),
    copy: () => { change(area, gap + text, own.end, own.end); return own.end + gap.length; },
    remove: () => { change(area, "", own.start - lead.length, own.end + (lead ? 0 : trail.length)); },
  };
  for (const [name, act] of Object.entries(actions)) {
    const button = row.querySelector(`[value=${name}]`);
    button.disabled = !act;
    button.onclick = () => {
      const start = act();
      if (start === undefined) box.hidden = true;
      else again(start + place - own.start);
    };
  }
}

/** The place of the same words in the plain text. They must appear once in both, and not inside a longer word. */
function twinIn(plain, source, words) {
  const at = plain.indexOf(words), around = (plain[at - 1] ?? "") + (plain[at + words.length] ?? "");
  const isOnce = (text) => text.includes(words) && text.indexOf(words) === text.lastIndexOf(words);
  const shown = source.replace(/<[^<>]*>/g, (tag) => `\n${/\bhref="([^"]*)"/.exec(tag)?.[1] ?? ""}\n`);
  return words && isOnce(plain) && isOnce(shown) && !/[\p{L}\p{N}]/u.test(around) && { at, length: words.length };
}

/** Replace the text at a place, and move the places that follow it. */
function replaceAt(area, place, places, typed) {
  const { at, length } = place;
  for (const other of Object.values(places)) if (other && other.at > at) other.at += typed.length - length;
  place.length = typed.length;
  change(area, typed, at, at + length);
}

/** Show a field for each of these places in the source. Typing changes the source there, and the plain text. */
function offerFields(area, places) {
  const box = document.getElementById("inplace"), { value } = area;
  const plain = area.form.elements[area.name.replace(/source$/, "text")], twins = {};
  for (const field of box.querySelectorAll("textarea, input")) {
    const place = places[field.name];
    field.closest(".field").hidden = !place;
    if (!place) continue;
    field.value = value.slice(place.at, place.at + place.length).replaceAll("&lt;", "<");
    twins[field.name] = plain && plain !== area && twinIn(plain.value, value, field.value);
    field.oninput = () => {
      const typed = field.name === "text" ? field.value.replaceAll("<", "&lt;") : field.value.replaceAll('"', field.name === "alt" ? "&quot;" : "%22");
      replaceAt(area, place, places, typed);
      if (twins[field.name]) replaceAt(plain, twins[field.name], twins, field.value);
    };
  }
  box.hidden = false;
  const first = box.querySelector(".field:not([hidden]) :is(textarea, input)");
  first.focus({ preventScroll: true });
  first.select();
  box.scrollIntoView({ block: "nearest" });  // on a phone, the source is above the preview
}

/** A form for the text around a place in the source, and for the address that it links to. */
function editInPlace(area, start, end, linked) {
  const box = document.getElementById("inplace"), { value } = area;
  if (!box) return;
  box.hidden = true;
  if (isInTag(value, start)) return;  // as a text, it would be escaped
  const from = Math.max(value.lastIndexOf(">", start - 1) + 1, value.lastIndexOf("%}", start - 1) + 2 * value.slice(0, start).includes("%}"));
  const stop = value.slice(end).search(/<|\{%/), whole = value.slice(from, stop < 0 ? value.length : end + stop);
  const text = { at: from + whole.length - whole.trimStart().length, length: whole.trim().length };
  const opened = linked && /\bhref="([^"]*)"(?:(?!<\/(?:a|mj-button)>)[^])*$/.exec(value.slice(Math.max(0, from - 2_000), from));
  const isWhole = opened && opened[1].split("{{").length === opened[1].split("}}").length;  // a quotation mark in a tag ends it too early
  const link = isWhole && { at: Math.max(0, from - 2_000) + opened.index + 'href="'.length, length: opened[1].length };
  offerFields(area, { text, link });
  offerBlock(area, start, (place) => editInPlace(area, place, place + end - start, linked));
}

/** A form for the address and the description of a picture. Returns whether the source contains the address. */
function editPicture(area, address) {
  const { value } = area, written = [address, address.replaceAll("&", "&amp;")].map((one) => value.indexOf(`src="${one}"`));
  const found = Math.max(...written);
  if (found < 0) return false;
  const start = value.lastIndexOf("<", found), tag = value.slice(start, value.indexOf(">", found)), attribute = (name) => {
    const given = new RegExp(`\\s${name}="([^"]*)"`).exec(tag);
    return given && { at: start + given.index + given[0].length - 1 - given[1].length, length: given[1].length };
  };
  offerFields(area, { picture: attribute("src"), alt: attribute("alt") });
  offerBlock(area, found, (place) => {
    area.setSelectionRange(place, place);
    editPicture(area, address);
  });
  return true;
}
