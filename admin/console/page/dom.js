// Building and updating the page, and how figures are written.

// element builds an element. Attributes that are null, undefined or false are left out; children that are so as well.
export function element(name, attributes, ...children) {
  const isGraphic = ["svg", "path", "line"].includes(name);
  const made = isGraphic ? document.createElementNS("http://www.w3.org/2000/svg", name) : document.createElement(name);
  for (const [key, value] of Object.entries(attributes || {})) {
    if (value !== null && value !== undefined && value !== false) made.setAttribute(key, value === true ? "" : value);
  }
  made.append(...children.flat(9).filter((c) => c !== null && c !== undefined && c !== false));
  return made;
}

// show makes the children of root look like those given. What is equal stays, so that the focus, what was
// typed, and the place on the page survive an update.
export function show(root, ...children) {
  const wanted = element("div", null, ...children);
  update(root, wanted);
}

function update(old, wanted) {
  const before = [...old.childNodes];
  const after = [...wanted.childNodes];
  after.forEach((node, i) => {
    const present = before[i];
    if (!present) {
      old.append(node);
    } else if (present.nodeName !== node.nodeName || key(present) !== key(node)) {
      present.replaceWith(node);
    } else if (node.nodeType === Node.TEXT_NODE) {
      if (present.data !== node.data) present.data = node.data;
    } else {
      copyAttributes(present, node);
      update(present, node);
    }
  });
  before.slice(after.length).forEach((node) => node.remove());
}

// An element with another key is another thing, such as the form of another topic.
const key = (node) => (node.dataset ? node.dataset.key : undefined);

function copyAttributes(old, wanted) {
  for (const { name } of [...old.attributes]) {
    if (!wanted.hasAttribute(name) && name !== "open") old.removeAttribute(name);
  }
  for (const { name, value } of wanted.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
}

// table takes columns such as ["name", "#leaders"]; # marks figures. Each row has as many cells. On a narrow screen
// each cell is a line, with the name of its column.
export function table(caption, columns, rows, empty) {
  if (rows.length === 0) return element("p", { class: "dim" }, empty || "There are none.");
  const style = (i) => (columns[i].startsWith("#") ? { class: "num" } : {});
  return element("table", null,
    caption && element("caption", null, caption),
    element("thead", null, element("tr", null, columns.map((c, i) => element("th", { scope: "col", ...style(i) }, c.replace("#", ""))))),
    element("tbody", null, rows.map((row) => element("tr", null, row.map((cell, i) => element("td", { ...style(i), "data-column": columns[i].replace("#", "") }, cell))))));
}

let isAllowed = () => true;

// allow says for which actions there are buttons.
export const allow = (decide) => { isAllowed = decide; };

// button runs the action with this name; see actions in app.js. There is none for what the person may not do.
export function button(text, action, data, look) {
  if (!isAllowed(action)) return null;
  const attributes = { type: "button", class: look, "data-do": action };
  for (const [name, value] of Object.entries(data || {})) attributes["data-" + name] = value;
  return element("button", attributes, text);
}

// withWholeFlags is a command whose line does not break at a hyphen of a flag or of a subcommand.
export const withWholeFlags = (command) => command.split(/((?<= )(?=\S*-)[a-z-]{2,32}(?= |$))/).map((part, i) =>
  (i % 2 === 0 ? part : element("span", { class: "whole" }, part)));

// withCommands shows what is in backquotes as code. The steps that came with advice say which of that are commands of
// `ister admin`, which the cluster writes short, and which of them may lose data.
export const withCommands = (text, steps) => (text || "").split("`").map((part, i) => {
  if (i % 2 === 0) return part;
  const step = (steps || []).find((s) => s.command?.length > 0 && s.says.includes("`" + part + "`"));
  const code = element("code", null, withWholeFlags(step && part.startsWith(step.command[0]) ? "ister admin " + part : part));
  return step?.loses_data || step?.losesData ? [code, " ", element("strong", null, "(may lose data)")] : code;
});

// The characters that move, reorder or hide text. The two joiners are part of ordinary words.
const unprintable = /(?![\u200c\u200d])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Noncharacter_Code_Point}]/gu;
const escapes = { "\n": "\\n", "\r": "\\r", "\t": "\\t", "\0": "\\NUL" };
const hex = (text) => [...new TextEncoder().encode(text)].map((b) => "\\x" + b.toString(16).padStart(2, "0")).join("");

// shown is an id that a client chose, as the CLI shows it: text.Show, for what the admin API has encoded already.
export function shown(id) {
  if (id.search(unprintable) < 0 && !/^ | $/.test(id)) return id;
  return `$'${id.replace(/[\\']/g, "\\$&").replace(unprintable, (c) => escapes[c] || hex(c)).replace(/^ | $/g, hex)}'`;
}

// named is a name in a sentence or a cell. One in a right-to-left script does not reorder what stands around it.
export const named = (id) => exact(shown(id));

// matches reports whether a name has what somebody searches for, as it is or as it is shown.
export const matches = (id, search) => id.includes(search) || shown(id).includes(search);

// unseen matches what a reader would miss. Joiners, variation selectors and tags are a part of the word or the emoji
// before them, and are unseen only after ASCII or something else that is unseen.
const unseen = new RegExp("(" + [
  /^ +|(?<! ) +(?=$|[\r\n\t])|(?<=[^ \n]) {2,}/u,
  /(?![ \u200c\u200d\ufe0e\ufe0f\u{e0020}-\u{e007f}])[\p{Cc}\p{Cf}\p{Z}\p{Default_Ignorable_Code_Point}\p{Noncharacter_Code_Point}]/u,
  /(?<![^\0-\x7f\p{Cc}\p{Cf}\p{Z}\p{Default_Ignorable_Code_Point}]\ufe0f?)[\u200c\u200d\ufe0e\ufe0f](?!\u20e3)|[\u200c\u200d](?![^\0-\x7f])/u,
  /(?<![\u{1f3f4}\u{e0020}-\u{e007f}])[\u{e0020}-\u{e007f}]+/u,
].map((part) => part.source).join("|") + ")", "u");
const signs = { " ": "·", "\t": "→", "\n": "↵", "\r": "\\r" };
const sign = (c) => signs[c] || "U+" + c.codePointAt(0).toString(16).toUpperCase().padStart(4, "0");

// exact shows a text so that no other looks the same. The style sheet draws the signs, so a copy has the text itself.
export function exact(text) {
  const marked = (part) => {
    const [kept, after] = part === "\n" ? ["", part] : [part, ""]; // The line breaks after its sign.
    return [element("span", { class: "unseen", "data-sign": [...part].map(sign).join("") }, kept), after];
  };
  const out = element("bdi", { "data-note": text !== text.normalize() && "not NFC" });
  text.split(unseen).forEach((part, i) => out.append(...(i % 2 === 0 ? [part] : marked(part))));
  return out;
}

// visible is a text of several lines, with escapes for what would hide or reorder a part of it.
export const visible = (text) => text.replace(unprintable, (c) => ("\n\r\t".includes(c) ? c : hex(c)));

export const searchForm = (label, action) => element("form", { class: "line", role: "search", "data-do": action, "data-key": location.hash },
  element("label", null, label, element("input", { name: "search", type: "search", autocomplete: "off" })), element("button", null, "Search"));

export const pill = (text, tone) => element("span", { class: "pill " + (tone || "") }, text);
export const link = (to, text) => element("a", { href: "#/" + to }, text);
export const isKnown = (value) => value !== null && value !== undefined;

// What is not known is said so, and never shown as zero.
export const number = (value) => (isKnown(value) ? Math.round(Number(value)).toLocaleString("en") : "unknown");

export function bytes(value) {
  if (!isKnown(value)) return "unknown";
  let size = Number(value);
  for (const unit of ["B", "KiB", "MiB", "GiB", "TiB"]) {
    if (size < 1024 || unit === "TiB") return (size < 10 && unit !== "B" ? size.toFixed(1) : Math.round(size)) + " " + unit;
    size /= 1024;
  }
}

export function duration(seconds) {
  if (!isKnown(seconds) || !isFinite(seconds)) return "unknown";
  if (seconds < 1) return Math.round(seconds * 1000) + " ms";
  if (seconds < 120) return Math.round(seconds) + " s";
  if (seconds < 7200) return Math.round(seconds / 60) + " min";
  return seconds < 172_800 ? Math.round(seconds / 3600) + " h" : Math.round(seconds / 86_400) + " days";
}

export const ago = (time) => (time ? duration(Math.max(1, (Date.now() - new Date(time)) / 1000)) + " ago" : "unknown");
export const clock = (time) => new Date(time).toLocaleTimeString("en-GB");
export const word = (code) => (code || "").toLowerCase().replaceAll("_", " ");
export const plural = (n, what) => `${number(n)} ${what}${Number(n) === 1 ? "" : "s"}`;

// idIn reads the number in an address such as #/brokers/2. prefix may stand before it.
export function idIn(text, what, prefix = "") {
  const digits = text.startsWith(prefix) ? text.slice(prefix.length) : text;
  if (!/^[1-9]\d{0,8}$/.test(digits)) throw new Error(`There is no ${what} "${text}": expected an id such as ${prefix}2.`);
  return Number(digits);
}
