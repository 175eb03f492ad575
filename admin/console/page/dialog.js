// Questions to the person at the page.
import { element, withCommands, show, table } from "./dom.js";

const dialog = () => document.getElementById("dialog");

// open shows a dialog and returns what its form holds when the person goes on, or null. Without goOn, the text of
// the button that agrees, the dialog only tells something.
function open(title, content, goOn, danger) {
  const form = element("form", { method: "dialog" },
    element("h1", { id: "dialog-title" }, title), content,
    element("div", { class: "buttons" },
      goOn && element("button", { value: "yes", class: danger ? "danger" : "main", id: "dialog-yes" }, goOn),
      element("button", { value: "", formnovalidate: true, id: "dialog-no" }, goOn ? "Cancel" : "Close")));
  const box = dialog();
  box.replaceChildren(form);
  box.showModal();
  let answer = null;
  form.addEventListener("submit", ({ submitter }) => {
    answer = submitter?.value === "yes" ? Object.fromEntries(new FormData(form)) : null;
  });
  return new Promise((done) => {
    // The browser reports a close a little later, when the next dialog may be open already.
    box.addEventListener("close", function closed() {
      if (box.open && form.isConnected) return;
      box.removeEventListener("close", closed);
      done(answer);
    });
  });
}

export const tell = (title, ...content) => open(title, content);

// confirm asks before something is changed, and shows the command that does the same.
// The command is a text, or a function of what the form holds.
export function confirm({ title, content, command, goOn, danger, prefix = "ister admin " }) {
  const line = element("pre");
  const caption = element("p", { class: "dim" }, "The same on the command line:");
  const answer = open(title, [content, caption, line], goOn, danger);
  const form = line.closest("form");
  const write = () => {
    const given = Object.fromEntries(new FormData(form));
    line.textContent = prefix + (typeof command === "function" ? command(given) : command);
  };
  form.addEventListener("input", write);
  write();
  return answer;
}

// shellWord makes one word of a text, so that a shell runs nothing of a name that a client has chosen.
export const shellWord = (text) => (/^[\w./:=+,-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`);

export const field = (name, label, attributes) => element("label", null, label, element("input", { name, ...attributes }));

// refusal shows an answer that said no: why, what to do, and everything that stands in the way.
export function refusal(error) {
  return element("div", { class: "card error", role: "alert" },
    element("h3", null, error.message),
    error.advice && element("p", null, "What to do: ", withCommands(error.advice), "."),
    error.blockers && error.blockers.length > 0 && blockers(error.blockers),
    error.reason && element("p", { class: "dim" }, error.reason));
}

export const blockers = (found) =>
  table("What stands in the way", ["what", "why", "what to do"], found.map((b) => [b.object, b.message, element("span", null, withCommands(b.remedy))]));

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
