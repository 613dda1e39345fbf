// Elements, buttons and icons.

const ICONS = {
  bell: "M4.8 17.3c1.5-1.8 2-3.7 2-6.6a5.2 5.2 0 0 1 10.4 0c0 2.9.5 4.8 2 6.6ZM9.9 20.3a2.3 2.3 0 0 0 4.2 0M12 3.3v2",
  read: "m5 12.5 4.5 4.5L19 7.5",
  unread: "M12 6.5a5.5 5.5 0 1 0 0 11 5.5 5.5 0 0 0 0-11Z",
  archive: "M4.5 5.5h15v4h-15ZM6 9.5v9h12v-9M10 13h4",
  restore: "M9 6 4.5 10.5 9 15M5 10.5h9a4.5 4.5 0 0 1 0 9h-3",
  mute: "M4.8 17.3c1.5-1.8 2-3.7 2-6.6M9 6.4a5.2 5.2 0 0 1 8.2 4.3v1.8M4.8 17.3h12.5M9.9 20.3a2.3 2.3 0 0 0 4.2 0M4 4l16 16",
  preferences: "M4 8h8m4 0h4M4 16h4m4 0h8M14 6a2 2 0 1 0 0 4 2 2 0 0 0 0-4ZM10 14a2 2 0 1 0 0 4 2 2 0 0 0 0-4Z",
  back: "M19 12H5m6-6-6 6 6 6",
  close: "m6.5 6.5 11 11M17.5 6.5l-11 11",
};

/** An element with attributes and content. Text is always text, never HTML. */
export function make(name, attributes, ...content) {
  const element = document.createElement(name);
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
  element.append(...content);
  return element;
}

export function button(part, content, onClick) {
  const element = make("button", { part, type: "button" }, content);
  element.addEventListener("click", onClick);
  return element;
}

export function iconButton(part, picture, label, onClick) {
  const element = button(part, icon(picture), onClick);
  element.ariaLabel = element.title = label;
  return element;
}

export function icon(name) {
  const [svg, path] = ["svg", "path"].map((tag) => document.createElementNS("http://www.w3.org/2000/svg", tag));
  svg.setAttribute("viewBox", "0 0 24 24");
  svg.setAttribute("aria-hidden", "true");
  path.setAttribute("d", ICONS[name]);
  svg.append(path);
  return svg;
}
