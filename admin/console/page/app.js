// The frame of the console: which page is shown, when it is read anew, and what a click does.
import { ago, allow, clock, element, link, pill, show, shown, word } from "./dom.js";
import { get } from "./api.js";
import { needsLogin, refusal, tell, verdict } from "./dialog.js";
import * as access from "./access.js";
import * as traffic from "./traffic.js";
import * as overview from "./overview.js";
import * as brokers from "./brokers.js";
import * as topics from "./topics.js";
import * as groups from "./groups.js";
import * as schemas from "./schemas.js";
import * as acls from "./acls.js";
import * as users from "./users.js";
import * as operations from "./operations.js";

// A page has a title, view(state, data, argument), and perhaps actions, load(state, argument, query) for data of its
// own, and forget() for what it keeps between two refreshes.
const pages = { "": overview, brokers, topics, groups, schemas, acls, users, operations };
const pagesOfCluster = [overview, brokers, operations]; // They need the right to describe the cluster.
const actions = Object.assign({}, access.actions, ...Object.values(pages).map((p) => p.actions));
allow((action) => !problem && access.may(state?.access, action));
const readEvery = 2000; // milliseconds
// A refresh takes 3 s while the cluster has no controller. One that takes much longer has met a broker that hangs.
const oldAfter = readEvery + 5000;
const content = document.getElementById("content");

let state = null; // the latest that could be read
let readAt = 0;
let loaded = null; // {address, data}: what a page has loaded with that state; data may be an error
let problem = null; // why the latest refresh failed
let members = []; // the brokers, as they were last known

function route() {
  const [path, query] = location.hash.replace(/^#\/?/, "").split("?");
  const [name, ...rest] = path.split("/");
  let argument = rest.join("/");
  try {
    argument = decodeURIComponent(argument);
  } catch {
    // Somebody typed a percent sign that begins no escape. It stands for itself.
  }
  return { name: Object.hasOwn(pages, name) ? name : "", argument, query: new URLSearchParams(query) };
}

const isDenied = (page, read) => Boolean(read.denied) && pagesOfCluster.includes(page);

// leave ends all that belongs to a user: what is shown, what the pages keep, open dialogs and requests under way. The
// page is emptied first, since a broker that hangs would not answer the reload.
let isLeaving = false;
function leave() {
  isLeaving = true;
  document.body.replaceChildren();
  document.title = "Ister";
  location.reload();
}

// Refreshes overlap, and a slow one may end after a later one. It is then dropped.
let started = 0;
let applied = 0;

async function refresh() {
  const { name, argument, query } = route();
  const [address, mine] = [location.hash, ++started];
  const load = async (known) => (isDenied(pages[name], known) ? null : pages[name].load?.(known, argument, query));
  const reading = get("/ui/state");
  // A page needs the user's rights to load. Those of the last refresh will do, so that the two need not take turns.
  const loading = state ? load(state) : reading.then(load);
  const [read, data] = await Promise.all([reading, loading].map((answer) => answer.catch((error) => error)));
  if (mine < applied || isLeaving) return;
  applied = mine;
  problem = read instanceof Error ? read : null;
  const hasUserLeft = state && (problem ? needsLogin(problem) : read.session !== state.session);
  if (hasUserLeft) return leave();
  if (!problem) {
    state = read;
    readAt = Date.now();
    loaded = { address, data };
    members = read.brokers || members;
    if (!read.denied) traffic.note(read);
  }
  if (state?.denied && name === "") location.replace("#/topics");
  else if (location.hash === address) draw();
}

const isOld = () => Boolean(state) && (Boolean(problem) || Date.now() - readAt > oldAfter);

function draw() {
  if (isLeaving) return;
  const { name, argument } = route();
  const offered = Object.entries(pages).filter(([, page]) => !state || !isDenied(page, state));
  show(document.getElementById("nav"), offered.map(([to, p]) => element("a", { href: "#/" + to, "aria-current": to === name && "page" }, p.title)));
  show(document.getElementById("status"), status());
  document.title = (argument ? shown(argument) + " · " : "") + pages[name].title + " · Ister";
  content.classList.toggle("old", isOld());
  // The notice keeps its place while it is empty. Otherwise the forms below would be made anew, without what was typed.
  show(content, element("div", { id: "notice" }, notice(pages[name])), body(pages[name], argument));
}

function body(page, argument) {
  if (!state) return needsLogin(problem) ? access.loginForm(problem) : refusal(problem);
  if (loaded.address !== location.hash) return element("p", { class: "dim" }, "This page has not been read yet.");
  if (isDenied(page, state)) return [element("h1", null, page.title), refusal(state.denied)];
  if (loaded.data instanceof Error) return [element("h1", null, page.title), refusal(loaded.data)];
  return page.view({ ...state, oldSince: isOld() && readAt }, loaded.data, argument);
}

// notice says that the page is old, or that the cluster could not be read, and where else to look.
function notice(page) {
  if (isOld()) {
    return element("div", { class: "card error", role: "alert" },
      element("h3", null, `No answer. What you see is from ${clock(readAt)}, ${ago(readAt)}.`),
      element("p", null, problem ? `The last attempt: ${problem.message}.` : "This broker has not answered since."), otherConsoles());
  }
  if (!state || state.access || state.brokers) return null;
  return element("div", { class: "card error" },
    element("p", null, "This broker gets no answer from a controller. ", page !== overview && [link("", "The overview"), " says what to do."]), otherConsoles());
}

function otherConsoles() {
  const others = members.filter((b) => b.broker_id !== state.self);
  return others.length > 0 && element("p", null, "Try the console of ", others.map((b, i) =>
    [i > 0 && ", ", element("a", { href: `//${b.endpoints.admin}/ui/${location.hash}` }, "broker " + b.broker_id)]), ".");
}

function status() {
  if (needsLogin(problem)) return null;
  if (!state || isOld()) return pill("no answer", "bad");
  if (state.denied) return access.who(state.access);
  const tones = { healthy: "good", degraded: "warn", unknown: "warn", unhealthy: "bad" };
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
    await tell(verdict(error), refusal(error));
  } finally {
    target.disabled = false;
  }
  keepFocus(target); // A dialog cannot give it back to a button that is disabled.
  await refresh();
  keepFocus(target); // The refresh may have taken the button away.
}

function keepFocus(target) {
  const isLost = !document.activeElement || document.activeElement === document.body || document.activeElement.closest("dialog:not([open])");
  if (isLost) (target.isConnected && target.tagName === "BUTTON" ? target : content).focus({ preventScroll: true });
}

document.addEventListener("click", (event) => {
  const target = event.target.closest("button[data-do]");
  if (target) run(target);
});
// The address names the page, so following this link would leave the page.
document.querySelector(".skip").addEventListener("click", (event) => {
  event.preventDefault();
  content.focus();
});
document.addEventListener("submit", (event) => {
  if (!event.target.dataset.do) return; // a dialog's own form
  event.preventDefault();
  run(event.target);
});
window.addEventListener("loaded", refresh); // A page has read something in the background.
window.addEventListener("hashchange", async () => {
  Object.values(pages).forEach((page) => page.forget?.());
  await refresh();
  if (!document.querySelector("dialog[open]")) content.focus({ preventScroll: true });
  window.scrollTo(0, 0);
});
// A hidden tab does not refresh, so it would not notice by itself that its user has left.
access.onChangeOfUser(() => (state ? leave() : refresh()));
document.addEventListener("visibilitychange", () => {
  if (document.hidden) return;
  if (isOld()) draw();
  refresh();
});
// The page grows old while a request waits, too.
setInterval(() => isOld() && draw(), 1000);

async function watch() {
  try {
    if (!document.hidden) await refresh();
  } finally {
    setTimeout(watch, readEvery);
  }
}
watch();
