// The look of the bell and its list.

/** On screens that are so narrow, the list covers the page. */
export const NARROW = "(max-width: 480px)";

const STYLE = `
:host {
  --accent: var(--tidings-accent, light-dark(#2457d6, #9db8ff));
  --badge: var(--tidings-badge, #c9302c);
  --badge-text: var(--tidings-badge-text, #fff);
  --background: var(--tidings-background, light-dark(#fff, #1d1f24));
  --text: var(--tidings-text, light-dark(#1b1d22, #eceef2));
  --quiet: var(--tidings-quiet, light-dark(#5c626e, #a4abb8));
  --line: var(--tidings-line, light-dark(#e4e6eb, #34373f));
  --hover: var(--tidings-hover, light-dark(#f4f5f8, #282b32));
  --radius: var(--tidings-radius, 12px);
  --width: min(var(--tidings-width, 400px), 100vw - 16px);
  display: inline-block;
  font: var(--tidings-font, 14px/1.45 system-ui, sans-serif);
}
:host([hidden]), [hidden] { display: none !important; }
* { box-sizing: border-box; }
p, ul { margin: 0; padding: 0; list-style: none; }
a { color: inherit; text-decoration: none; }
button {
  appearance: none; border: 0; padding: 0; border-radius: 6px; background: none; color: inherit; font: inherit;
  text-align: start; cursor: pointer;
}
:focus-visible { outline: 2px solid var(--accent); outline-offset: 2px; }
svg {
  display: block; width: 18px; height: 18px; fill: none; stroke: currentColor; stroke-width: 1.7;
  stroke-linecap: round; stroke-linejoin: round;
}
.spoken { position: absolute; width: 1px; height: 1px; overflow: hidden; clip-path: inset(50%); white-space: nowrap; }

[part~="bell"] {
  position: relative; display: grid; place-items: center; min-width: 40px; min-height: 40px; border-radius: 20px;
}
[part~="bell"] svg { width: 24px; height: 24px; }
/* The bar around the bell may have any text style. "all" leaves the direction and the variables alone. */
[part~="badge"], [part~="panel"] {
  all: initial; box-sizing: border-box; color-scheme: inherit; font: inherit; visibility: inherit;
}
[part~="badge"] {
  cursor: inherit; white-space: nowrap;
  position: absolute; inset-block-start: 0; inset-inline-start: 21px; min-width: 18px; padding: 0 5px;
  border-radius: 9px; background: var(--badge); color: var(--badge-text); font-size: 11px; font-weight: 600;
  line-height: 18px; text-align: center; font-variant-numeric: tabular-nums;
}

[part~="panel"] {
  display: none; position: fixed; inset: var(--top, auto) auto var(--bottom, auto) auto;
  left: clamp(8px, var(--x, 0px), 100vw - var(--width) - 8px);
  width: var(--width); max-height: min(var(--space, 100vh), 620px); margin: 0; padding: 0; flex-direction: column;
  overflow: hidden; border: 1px solid var(--line); border-radius: var(--radius); background: var(--background);
  color: var(--text); box-shadow: 0 12px 32px rgb(0 0 0 / 0.16), 0 2px 6px rgb(0 0 0 / 0.08);
}
[part~="panel"]:popover-open { display: flex; }
[part~="header"] { display: flex; align-items: center; gap: 8px; padding-block: 14px 6px; padding-inline: 16px 12px; }
[part~="heading"] { flex: 1 1 auto; overflow: hidden; text-overflow: ellipsis; font-size: 16px; font-weight: 600; }
[part~="read-all"] {
  flex: 100 1 0; max-width: max-content; padding: 4px; color: var(--accent); font-size: 13px; line-height: 1.2;
}
[part~="close"] { display: none; padding: 8px; }
[part~="settings"], [part~="back"] { padding: 6px; color: var(--quiet); }
[part~="back"] { margin-inline-start: -6px; }
[part~="back"]:dir(rtl) svg { scale: -1 1; }
[part~="tabs"] {
  display: flex; gap: 16px; margin-block-end: 4px; padding-inline: 16px; overflow-x: auto; scrollbar-width: thin;
  box-shadow: inset 0 -1px var(--line);
}
[part~="tab"] {
  padding-block: 6px; border-block-end: 2px solid transparent; border-radius: 0; outline-offset: -2px;
  color: var(--quiet); white-space: nowrap;
}
[part~="tab"][aria-pressed="true"] { border-color: var(--accent); color: var(--text); font-weight: 600; }
[part~="filters"] { display: flex; gap: 4px; padding: 4px 6px 10px; border-block-end: 1px solid var(--line); }
[part~="filter"] { padding: 3px 10px; border-radius: 14px; color: var(--quiet); font-size: 13px; }
[part~="filter"][aria-pressed="true"] { background: var(--hover); color: var(--text); font-weight: 600; }

[part~="problem"] { padding: 8px 16px; background: var(--badge); color: var(--badge-text); font-size: 13px; }
[part~="problem"]:empty { padding: 0; }

[part~="scroller"], [part~="preferences"] { flex: 1; overflow-y: auto; overscroll-behavior: contain; }
[aria-busy="true"] { min-height: 160px; }
[part~="item"] {
  position: relative; display: flex; gap: 12px; padding-block: 12px 8px; padding-inline: 32px 12px;
  overflow-wrap: anywhere;
}
[part~="item"] + [part~="item"] { border-block-start: 1px solid var(--line); }
[part~="unread"]::before {
  content: ""; position: absolute; inset-block-start: 18px; inset-inline-start: 16px; width: 8px; height: 8px;
  border-radius: 50%; background: var(--accent);
}
[part~="icon"] { flex: none; width: 36px; height: 36px; border-radius: 50%; object-fit: cover; }
[part~="text"] { flex: 1; min-width: 0; }
[part~="unread"] [part~="title"] { font-weight: 600; }
[part~="link"]::after { content: ""; position: absolute; inset: 0; }
[part~="link"]:focus-visible { outline: none; }
[part~="link"]:focus-visible::after { outline: 2px solid var(--accent); outline-offset: -2px; border-radius: 4px; }
[part~="body"] {
  display: -webkit-box; -webkit-box-orient: vertical; -webkit-line-clamp: 3; overflow: hidden; color: var(--quiet);
  white-space: pre-line;
}
[part~="body"].unfolded { display: block; }
[part~="unfold"] { position: relative; padding-block: 3px; color: var(--accent); font-size: 13px; }
[part~="actions"] { display: flex; flex-wrap: wrap; gap: 8px; margin-block: 8px 4px; }
[part~="action"] {
  position: relative; padding: 4px 12px; border: 1px solid var(--line); border-radius: 6px;
  background: var(--background); font-size: 13px; font-weight: 600;
}
[part~="pressed"] { border-color: var(--accent); color: var(--accent); }
[part~="pressed"]::before { content: "✓"; margin-inline-end: 6px; }
[part~="details"] { display: flex; align-items: center; min-height: 28px; color: var(--quiet); font-size: 12px; }
[part~="tools"] { position: relative; display: flex; gap: 4px; margin-inline-start: auto; }
[part~="tool"] { padding: 5px; }
[part~="time"] { flex: none; }
[part~="muted"] { overflow: hidden; text-overflow: ellipsis; white-space: nowrap; }
[part~="muted"]::before { content: "·" / ""; margin-inline: 6px; }

[part~="preferences"] { padding-block-end: 4px; outline: none; overflow-wrap: anywhere; }
[part~="subheading"] { padding: 12px 16px 4px; color: var(--quiet); font-size: 12px; font-weight: 600; }
[part~="section"] { display: flex; flex-wrap: wrap; align-items: center; gap: 4px 12px; margin-inline: 16px; padding-block: 6px; }
[part~="section"] + [part~="section"], details { border-block-start: 1px solid var(--line); }
[part~="section"] > :is(ul, [part~="frequency"]) { flex-basis: 100%; }
.what { flex: 1 1 140px; }
[part~="legend"] { font-weight: 600; }
[part~="hint"], [part~="always"] { color: var(--quiet); font-size: 13px; }
:not(.what) > [part~="hint"] { padding: 6px 16px; }
[part~="switches"] { display: flex; align-items: start; column-gap: 12px; }
[part~="switch"] {
  display: grid; place-content: center; justify-items: center; min-height: 40px; padding-inline: 3px;
  color: var(--quiet); font-size: 12px; text-align: center; overflow-wrap: normal; cursor: pointer;
}
[role="switch"] {
  appearance: none; width: 34px; height: 20px; margin: 0; padding: 2px; border-radius: 10px;
  border: 1px solid var(--quiet); background: none; cursor: inherit;
}
[role="switch"]::before {
  content: ""; display: block; width: 14px; height: 14px; border-radius: 50%; background: var(--quiet);
}
[role="switch"]:checked { border-color: var(--accent); background: var(--accent); }
[role="switch"]:checked::before { margin-inline-start: 14px; background: var(--background); }
[role="switch"]:disabled { opacity: 0.4; cursor: default; }
@media (forced-colors: active) { [role="switch"] { appearance: auto; } }
[part~="all"], summary { padding: 10px 16px; outline-offset: -2px; font-size: 13px; cursor: pointer; }
[part~="all"] { color: var(--accent); }
summary { color: var(--quiet); }
[part~="frequency"], [part~="mute"] {
  display: flex; align-items: center; justify-content: space-between; gap: 12px; min-height: 32px;
}
select {
  padding: 4px 8px; border: 1px solid var(--line); border-radius: 6px; background: var(--background); color: inherit;
  font: inherit;
}
[part~="unmute"] { flex: none; padding: 4px; color: var(--accent); font-size: 13px; }

[part~="notice"] {
  display: grid; justify-items: center; gap: 12px; padding: 48px 24px; color: var(--quiet); text-align: center;
}
[part~="notice"] svg { width: 40px; height: 40px; stroke-width: 1; }
[part~="more"], [part~="retry"] {
  display: block; margin: 12px auto; padding: 6px 16px; border: 1px solid var(--line); border-radius: 6px;
  color: var(--text); font-size: 13px; font-weight: 600;
}

@media (hover: hover) {
  [part~="bell"]:hover { background: color-mix(in srgb, currentColor 10%, transparent); }
  [part~="read-all"]:hover { text-decoration: underline; }
  button:is([part~="tab"], [part~="filter"], [part~="tool"], [part~="settings"], [part~="back"]):hover { color: var(--text); }
  [part~="action"]:hover, [part~="more"]:hover, [part~="retry"]:hover { border-color: var(--quiet); }
  [part~="item"]:is(:hover, :focus-within) { background: var(--hover); }
  [part~="item"]:not(:hover, :focus-within) [part~="tools"] { opacity: 0; }
}
@media ${NARROW} {
  [part~="panel"] { inset: 0; width: 100%; height: 100%; max-height: none; border: 0; border-radius: 0; }
  [part~="header"] { gap: 2px; }
  [part~="close"] { display: block; }
  [part~="frequency"], [part~="mute"] { min-height: 40px; }
}
@media (max-width: 359px) {
  [part~="header"] { flex-wrap: wrap; }
  [part~="heading"] { flex-basis: 0; }
  [part~="read-all"] { order: 1; flex-basis: 100%; max-width: none; padding-inline: 0; }
}
`;

/** Strict content policies allow style sheets from a script, but no `style` elements. */
export function styleSheet() {
  const sheet = new CSSStyleSheet();
  sheet.replaceSync(STYLE);
  return sheet;
}
