// The frame of the console: which page is shown, when it is read anew, and what a click does.
import { allow, element, pill, show, shown, word } from "./dom.js";
import { get } from "./api.js";
import { refusal, tell } from "./dialog.js";
import * as access from "./access.js";
import * as traffic from "./traffic.js";
import * as overview from "./overview.js";
import * as brokers from "./brokers.js";
import * as topics from "./topics.js";
import * as groups from "./groups.js";
import * as operations from "./operations.js";

// A page has a title, view(state, data, argument), and perhaps load(argument) for data of its own and actions.
const pages = { "": overview, brokers, topics, groups, operations };
const actions = Object.assign({}, access.actions, ...Object.values(pages).map((p) => p.actions));
allow((action) => access.may(state && state.access, action));
const readEvery = 2000; // milliseconds

let state = null;
let problem = null;

function route() {
  const [name, ...rest] = location.hash.replace(/^#\/?/, "").split("/");
  return { name: pages[name] ? name : "", argument: decodeURIComponent(rest.join("/")) };
}

async function refresh() {
  const { name, argument } = route();
  const page = pages[name];
  const reading = page.load ? page.load(argument).catch((error) => error) : null;
  try {
    state = await get("/ui/state");
    traffic.note(state);
    problem = null;
  } catch (error) {
    problem = error;
    if (access.needsLogin(error)) state = null; // what somebody else saw
  }
  const data = await reading;
  const now = route();
  if (now.name === name && now.argument === argument) draw(name, argument, data);
}

function draw(name, argument, data) {
  const titles = Object.entries(pages).map(([to, p]) => element("a", { href: "#/" + to, "aria-current": to === name && "page" }, p.title));
  show(document.getElementById("nav"), ...titles);
  show(document.getElementById("status"), ...status());
  document.title = (argument ? shown(argument) + " · " : "") + pages[name].title + " · Ister";
  const content = document.getElementById("content");
  if (!state && access.needsLogin(problem)) show(content, ...access.loginForm(problem));
  else if (!state) show(content, refusal(problem));
  else if (data instanceof Error) show(content, refusal(data));
  else show(content, problem && refusal(problem), ...[pages[name].view(state, data, argument)].flat());
}

function status() {
  if (access.needsLogin(problem)) return [];
  if (problem) return [pill("no answer", "bad")];
  const tones = { healthy: "good", degraded: "warn", unhealthy: "bad" };
  return [pill(word(state.health.status), tones[state.health.status]), " ", element("span", { class: "dim" }, "cluster ", state.health.cluster_id.slice(0, 8)), " ", access.who(state.access)];
}

// run does what a button or a form asks for, and shows why when it was refused.
async function run(target) {
  if (target.disabled) return;
  target.disabled = true;
  try {
    const given = target.tagName === "FORM" ? Object.fromEntries(new FormData(target)) : {};
    await actions[target.dataset.do]({ ...target.dataset, ...given }, state);
  } catch (error) {
    await tell("This was not done", refusal(error));
  } finally {
    target.disabled = false;
  }
  await refresh();
}

document.addEventListener("click", (event) => {
  const target = event.target.closest("button[data-do]");
  if (target) run(target);
});
// The address names the page, so following this link would leave the page.
document.querySelector(".skip").addEventListener("click", (event) => {
  event.preventDefault();
  document.getElementById("content").focus();
});
document.addEventListener("submit", (event) => {
  if (!event.target.dataset.do) return; // a dialog's own form
  event.preventDefault();
  run(event.target);
});
window.addEventListener("hashchange", async () => {
  await refresh();
  document.getElementById("content").focus();
});

async function watch() {
  if (!document.hidden) await refresh();
  setTimeout(watch, readEvery);
}
watch();
