// Questions to the person at the page.
import { element, pill, show, shown, table, visible, withCommands, withWholeFlags } from "./dom.js";

const dialog = () => document.getElementById("dialog");

// open shows a dialog and returns what its form holds when the person goes on, or null. Without goOn, the text of
// the button that agrees, the dialog only tells something. With send, the dialog makes the request itself and returns its
// answer; a refusal is shown in the dialog, so that what was typed can be corrected.
function open(title, content, goOn, danger, send) {
  const problem = element("div", { id: "problem" });
  const form = element("form", { method: "dialog" },
    element("h1", { id: "dialog-title" }, title), content, problem,
    element("div", { class: "buttons" },
      goOn && element("button", { value: "yes", class: danger ? "danger" : "main", id: "dialog-yes" }, goOn),
      element("button", { value: "", formnovalidate: true, id: "dialog-no" }, goOn ? "Cancel" : "Close")));
  const box = dialog();
  box.replaceChildren(form);
  box.showModal();
  // Without a field the focus would go to the first button or summary. Enter must not agree to a loss by mistake, and a
  // long text is read from its start.
  if (!form.querySelector("input, select, textarea")) form.querySelector(goOn && !danger ? "#dialog-yes" : "#dialog-no").focus();
  box.scrollTop = 0;
  let answer = null;
  form.addEventListener("submit", async (event) => {
    const given = event.submitter?.value === "yes" ? Object.fromEntries(new FormData(form)) : null;
    if (!given || !send) {
      answer = given;
      return;
    }
    event.preventDefault();
    const hold = (isHeld) => {
      form.querySelectorAll(".buttons button").forEach((button) => { button.disabled = isHeld; });
      box.oncancel = isHeld ? () => false : null; // The answer may have a password, which is told once.
    };
    const focused = document.activeElement; // A button loses the focus while it is disabled.
    problem.replaceChildren();
    hold(true);
    try {
      answer = await send(given);
      box.close();
    } catch (error) {
      problem.replaceChildren(refusal(error));
      box.scrollTop = box.scrollHeight;
    }
    hold(false);
    if (box.open && form.isConnected) focused.focus({ preventScroll: true });
  });
  return new Promise((done) => {
    // The browser reports a close a little later, when the next dialog may be open already.
    box.addEventListener("close", function closed() {
      if (box.open && form.isConnected) return;
      box.removeEventListener("close", closed);
      form.remove(); // It may hold a password.
      done(answer);
    });
  });
}

export const tell = (title, ...content) => open(title, content);

// confirm asks before something is changed, and shows the command that does the same.
// The command is a text, or a function of what the form holds.
export function confirm({ title, content, command, goOn, danger, send, prefix = "ister admin " }) {
  const line = element("pre");
  const caption = element("p", { class: "dim" }, "The same on the command line:");
  const answer = open(title, [content, caption, line], goOn, danger, send);
  const form = line.closest("form");
  const write = () => {
    const given = Object.fromEntries(new FormData(form));
    line.replaceChildren(...withWholeFlags(prefix + (typeof command === "function" ? command(given) : command)));
  };
  form.addEventListener("input", write);
  write();
  return answer;
}

// shellWord makes one word of a text, so that a shell runs nothing of a name that a client has chosen.
export const shellWord = (text) => (/^[\w./:=+,-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`);

// commandLine is a command with its arguments and flags, as a shell passes them on letter by letter.
export function commandLine(command, args, flags = []) {
  const word = (text) => (shown(text) === text ? shellWord(text) : shown(text));
  const words = args.some((text) => text.startsWith("-")) ? [...flags, "--", ...args] : [...args, ...flags];
  return [command, ...words.map(word)].join(" ");
}

export const field = (name, label, attributes) => element("label", null, label, element("input", { name, ...attributes }));

export const textArea = (name, label, attributes, text) => element("label", null, label, element("textarea", { name, spellcheck: "false", ...attributes }, text));

// choice takes options that are a value, or [value, text].
export const choice = (name, label, options, chosen) => element("label", null, label, element("select", { name },
  options.map((o) => (Array.isArray(o) ? o : [o, o])).map(([value, text]) => element("option", { value, selected: value === chosen }, text))));

const verdicts = { partly: "Only a part was done", unknown: "The outcome is unknown" };

// verdict is a title for an error.
export const verdict = (error) => verdicts[error.extent] || "The request failed";

const loginReasons = ["LOGIN_REQUIRED", "LOGIN_FAILED", "TOKEN_EXPIRED"];
export const needsLogin = (error) => Boolean(error) && loginReasons.includes(error.reason);

// refusal shows an answer that said no: why, what to do, and everything that stands in the way. The advice about a
// login is left out, since it is for the CLI.
export function refusal(error) {
  return element("div", { class: error.extent ? "card warning" : "card error", role: "alert" },
    element("h3", null, error.extent ? [pill(verdict(error), "warn"), " "] : null, visible(error.message)),
    Boolean(error.advice) && !needsLogin(error) && element("p", null, "What to do: ", withCommands(error.advice, error.steps), "."),
    error.blockers && error.blockers.length > 0 && blockers(error.blockers),
    error.reason && element("p", { class: "dim" }, error.reason));
}

// causes has one blocker for all topics that have the same code, with their count.
function causes(found) {
  const alike = new Map();
  for (const b of found) {
    const key = /^(topic|partition) /.test(b.object) ? b.code : b;
    if (!alike.has(key)) alike.set(key, []);
    alike.get(key).push(b);
  }
  return [...alike.values()].map(([first, ...others]) =>
    (others.length ? { ...first, object: `${first.object} and ${others.length} more` } : first));
}

export const blockers = (found) =>
  table("Blockers", ["object", "reason", "what to do"], causes(found).map((b) => [b.object, b.message, element("span", null, withCommands(b.remedy, b.steps))]));

// steps shows steps that the page does one after the other; each is {text, state} with done, now, stopped or nothing.
export function steps(title, list, ...more) {
  const box = dialog();
  if (!box.open) {
    box.replaceChildren();
    box.showModal();
  }
  show(box, element("h1", { id: "dialog-title" }, title),
    element("ol", { class: "steps", "aria-live": "polite" }, list.map((s) => element("li", { class: s.state || "" }, s.text))), ...more);
}

export const closeSteps = () => dialog().close();
