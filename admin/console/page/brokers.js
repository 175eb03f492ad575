// Brokers: add one, take one away, and balance what they hold.
import { call, get, Refused, pause } from "./api.js";
import { may } from "./access.js";
import { blockers, closeSteps, confirm, field, refusal, shellWord, steps } from "./dialog.js";
import { button, bytes, element, idIn, isKnown, link, named, number, pill, plural, table, withWholeFlags, word } from "./dom.js";
import * as loads from "./load.js";
import { isDecommissioned, isLive, progress } from "./operations.js";
import { propose, requireWhole } from "./plan.js";

export const title = "Brokers";

// load asks what stands in the way of removing the broker that is looked at.
export async function load(state, given) {
  if (!given) return null;
  const id = idIn(given, "broker");
  const [{ certificate }, removal] = await Promise.all([
    call("Brokers", "GetDrainCertificate", { broker_id: id }),
    may(state.access, "remove") && call("Cluster", "RemoveNode", { node_id: id, dry_run: true }).catch((error) => {
      if (error.blockers.length === 0 && !error.reason) throw error;
      return { safe_to_remove: false, refused: error, blockers: error.blockers };
    }),
  ]);
  return { certificate, removal };
}

export function view(state, data, id) {
  if (id) return detail(state, data, Number(id));
  const nodes = new Map(state.nodes.map((n) => [n.id, n]));
  return [
    element("div", { class: "title" }, element("h1", null, "Brokers"), button("Add a broker", "addBroker", {}, "main"), button("Rebalance", "balance")),
    element("div", { class: "card" }, table("", ["broker", "address", "state", "role", "#leaders", "#replicas", "#log size", "#disk free", "version"],
      (state.brokers || []).map((b) => [link("brokers/" + b.broker_id, String(b.broker_id)), b.endpoints.kafka, condition(b), role(b), number(b.leaders), number(b.replicas), logSize(b), room(nodes.get(b.broker_id)), b.version]),
      "Unknown: the controller does not answer.")),
    waiting(state).map((address) => element("p", { class: "card", "data-key": address },
      `A broker at ${address} waits to be added. `, button("Add it", "addBroker", { address }))),
    loads.present(state),
  ];
}

// waiting are the admin addresses of the brokers that wait to be added.
const waiting = (state) => state.health.findings.filter((f) => f.next === "ADD")
  .flatMap((f) => f.subjects).map((subject) => subject.address);

// offers are the next actions of findings that one click can take, each for a subject.
export const offers = {
  ADD: ({ address }) => button("Add it", "addBroker", address ? { address } : {}),
  ACTIVATE: ({ broker_id: id }) => button("Activate", "activate", { id }),
  UNCORDON: ({ broker_id: id }) => button(`Uncordon broker ${id}`, "uncordon", { id }),
  PROMOTE: ({ broker_id: id }) => button("Promote to voter", "promote", { id }),
  REPLACE: ({ broker_id: id }) => [button("Replace it", "replaceBroker", { id }), " ", link("brokers/" + id, "Show the broker")],
  REBALANCE: () => button("Rebalance", "balance"),
  SET_VOTERS: (_, f) => f.severity === "warning" && button("Keep three voters", "keepVoters"),
  SHOW_OPERATION: ({ operation_id: id }) => link("operations/" + id, "Show the operation"),
};

export function condition(b) {
  if (b.fenced) return pill("down", "bad");
  return pill(word(b.state), b.state === "ACTIVE" ? "good" : "warn");
}

function logSize(b) {
  if (isKnown(b.bytes)) return bytes(b.bytes);
  return b.replicas === 0 ? "no replicas" : `unknown: ${b.fenced ? "it is down" : "not reported yet"}`;
}

const role = (b) => (b.controller ? "controller" : word(b.role));
const room = (node) => (node && isKnown(node.disk_free) ? `${Math.floor((100 * node.disk_free) / node.disk_size)} %` : "unknown");

function detail(state, data, id) {
  const b = (state.brokers || []).find((one) => one.broker_id === id);
  if (!b) return element("h1", null, state.brokers ? `The cluster has no broker ${id}.` : `Broker ${id} is unknown: the controller does not answer.`);
  const unload = state.operations?.find((o) => o.kind === "UNLOAD" && o.node_id === id && isLive(o));
  const isLeaving = isDecommissioned(state, id) || b.state === "LEAVING";
  const hasOtherVoter = state.brokers.some((other) => other !== b && other.role === "VOTER" && !other.fenced);
  const node = state.nodes.find((n) => n.id === id);
  return [
    element("div", { class: "title" }, element("h1", null, "Broker ", String(id)), condition(b),
      b.state !== "ACTIVE" && !unload && !isLeaving && button("Activate", "activate", { id }),
      b.role === "LEARNER" && !b.fenced && !isLeaving && button("Promote to voter", "promote", { id }),
      !isLeaving && button("Replace", "replaceBroker", { id }),
      isLeaving && b.state !== "LEAVING" && button("Cancel the decommission", "cancelDecommission", { id }),
      b.controller && hasOtherVoter && button("Transfer the controller role", "transfer", { id })),
    node && !node.answers && element("p", { class: "card warning" }, `It does not answer at ${node.address}.`),
    node && node.waits_for && node.waits_for.length > 0 && element("p", { class: "card warning" }, "It is not ready: ", node.waits_for.join("; ")),
    element("dl", { class: "card" }, Object.entries({ "Kafka listener": b.endpoints.kafka, "admin API": b.endpoints.admin, role: role(b), rack: b.rack || "none", version: b.version,
      leaders: number(b.leaders), replicas: number(b.replicas), "log size": logSize(b), "disk free": room(node) }).map(([name, value]) => [element("dt", null, name), element("dd", null, value)])),
    element("div", null, unload && progress(unload, state)),
    removal(b, data, Boolean(unload) || isLeaving),
  ];
}

// removal is the list that ends with "safe to remove". Each line is read from the cluster, none is remembered here. r is
// false for a user who may not remove brokers. While a drain is under way, the blockers would only advise to start one.
function removal(b, { certificate: c, removal: r }, isUnderWay) {
  const step = (isDone, text) => element("li", { class: isDone ? "done" : "" }, text);
  const isBlocked = Boolean(r) && !r.safe_to_remove && !isUnderWay;
  const found = isBlocked ? r.blockers || [] : [];
  const cordoned = found.find((f) => f.next?.action === "UNCORDON")?.next.on;
  const held = isUnderWay ? `It still holds ${plural(c.replicas, "replica")}.` : `It holds ${plural(c.replicas, "replica")}, ${number(c.movable)} of which other brokers can take.`;
  const isDrained = c.empty && b.state === "DRAINED";
  return element("section", { class: "card", id: "removal" },
    element("h2", null, "Decommission this broker"),
    element("ol", { class: "steps" },
      step(c.leaders === 0, c.leaders === 0 ? "It leads no partition." : `It leads ${plural(c.leaders, "partition")}, whose leadership has to move.`),
      step(c.empty, c.empty ? "It holds no replica." : held),
      step(c.moves + c.retiring === 0, c.moves + c.retiring === 0 ? "No reassignment involves it." : `It takes part in ${plural(c.moves + c.retiring, "reassignment")}.`),
      c.store && step(c.store.verdict === "COMPLETE", c.store.verdict === "COMPLETE" ? `The remote store has all ${bytes(c.store.bytes)} of its partitions.`
        : `The remote store is ${word(c.store.verdict)}: ${c.store.message}.`),
      r && step(r.safe_to_remove, r.safe_to_remove ? "It is safe to remove: nothing is lost without it." : "It is not safe to remove yet.")),
    r && connections(r.clients, c.leaders === 0),
    found.length > 0 && blockers(found),
    isBlocked && found.length === 0 && r.refused && refusal(r.refused),
    element("div", { class: "buttons" }, cordoned && offers.UNCORDON(cordoned),
      !isUnderWay && !isDrained && button("Drain", "drain", { id: b.broker_id }, c.empty ? "" : "main"),
      r && r.safe_to_remove && button("Remove permanently", "remove", { id: b.broker_id }, "danger")));
}

// connections says how many clients a broker has, and who they are once they have no more reason to be there.
function connections(clients, isListed) {
  if (!clients) return element("p", { class: "dim" }, "Its client connections are unknown.");
  const caption = `It has ${plural(clients.count, "client connection")}. They do not block its removal.`;
  if (!isListed || clients.count === 0) return element("p", { class: "dim" }, clients.count ? caption : "No client is connected.");
  return table(caption, ["address", "listener", "client ID", "principal", "#idle"],
    clients.connections.map((c) => [c.address, c.listener, named(c.client_id), named(c.principal), `${(Number(c.idle_ms) / 1000).toFixed(1)} s`]));
}

// The reasons for which a call is made again: the broker is not ready yet, or the controller has just changed.
const passing = ["MEMBERSHIP_CHANGE_PENDING", "NODE_NOT_CAUGHT_UP", "NODE_NOT_READY", "NO_CONTROLLER", "NOT_CONTROLLER"];

// insist repeats a call while the reason against it passes by itself.
async function insist(ask) {
  const until = Date.now() + 60_000;
  for (;;) {
    try {
      return await ask();
    } catch (error) {
      if (!(error instanceof Refused && passing.includes(error.reason)) || Date.now() > until) throw error;
      await pause(500);
    }
  }
}

const addNode = (address, replaces, more) => call("Cluster", "AddNode", { node_addr: address.trim(), serve: true, replaces, ...more });

// checkNewcomer throws what speaks against an address, while the form is still open. The cluster takes a member's address
// for a repeated request, and would report success.
async function checkNewcomer(address, replaces) {
  const { already, node_id: id } = await addNode(address, replaces, { dry_run: true }).catch((error) => {
    if (!passing.includes(error.reason)) throw error;
    return {};
  });
  if (!already || replaces) return;
  const { members } = await call("Cluster", "ListMembers");
  if (members.some((m) => m.node_id === id && m.state === "JOINING")) return;
  throw new Refused(`the broker at ${address} is broker ${id} of this cluster already`, { advice: "give the address of a new broker that was started with --join" });
}

// admission is what `brokers add` and `brokers replace` do, as steps. After the first one the controller goes on without
// this page.
function admission(address, replaces) {
  let id = 0;
  const admit = async () => {
    id = (await addNode(address, replaces)).node_id;
  };
  const checkActive = async () => {
    const { members } = await call("Cluster", "ListMembers");
    if (members.some((m) => m.node_id === id && m.state === "ACTIVE" && !m.fenced)) return;
    throw new Refused(`broker ${id} was added, and is not active yet`,
      { extent: "partly", reason: "NODE_NOT_READY", advice: `\`ister admin cluster preflight join ${id}\` says what it waits for` });
  };
  const checkShare = async () => {
    const result = await get("/ui/share", { broker: id });
    if (result.extent !== "done") throw new Refused(result.message, result);
  };
  const list = [{ text: `Admit the broker at ${address}`, run: admit }, { text: "Let it catch up", run: checkActive }];
  return replaces ? list : [...list, { text: "Plan its share", run: checkShare }];
}

// carryOut does steps one after the other, shows where it is, and reports whether all were done. Each can be repeated.
async function carryOut(title, list) {
  for (const step of list) {
    step.state = "now";
    steps(title, list);
    try {
      await insist(step.run);
    } catch (error) {
      step.state = "stopped";
      steps(title, list, refusal(error), element("p", null, "What was done stays."),
        element("form", { method: "dialog", class: "buttons" }, element("button", null, "Close")));
      return false;
    }
    step.state = "done";
  }
  closeSteps();
  return true;
}

// typingPause is how long an address has to stay as it is before the controller is asked to call it, in milliseconds.
const typingPause = 700;

// forecast draws what adding the broker at the address in a field would make of the load. It fills itself in, so that the
// dialog does not wait for a plan.
function forecast(input, replaces) {
  const place = element("div", { id: "forecast" });
  const figures = (address, f) => [
    element("p", null, `With the broker at ${address}, about ${bytes(f.bytes_moved)} move:`), loads.view(f.before, f.after),
    ...(f.warnings || []).map((w) => element("p", null, pill("warning", "warn"), ` ${w.message}; ${w.remedy}.`))];
  const unknown = (why) => [element("p", { class: "dim" }, `There is no forecast: ${why}.`)];
  const draw = async (address) => {
    const isCurrent = () => input.isConnected && input.value === address;
    if (!isCurrent() || !/:\d+\/?$/.test(address.trim())) return;
    const found = await addNode(address, replaces, { dry_run: true }).then((answer) => {
      if (answer.already && !replaces) return unknown(`that is broker ${answer.node_id}`);
      return answer.forecast ? figures(address, answer.forecast) : unknown("the load is unknown");
    }, (error) => unknown(error.message));
    if (isCurrent()) place.replaceChildren(...found);
  };
  input.addEventListener("input", () => {
    place.replaceChildren();
    setTimeout(draw, typingPause, input.value);
  });
  setTimeout(draw, 0, input.value); // The dialog is open by then.
  return place;
}

// askForNewcomer returns the address of the broker to add, or null.
function askForNewcomer({ address, replaces, effect, ...question }) {
  const label = field("address", "Its admin address", { required: true, placeholder: "10.0.0.4:50051", value: address, autocomplete: "off" });
  return confirm({ ...question,
    content: [element("p", null, "Start the new broker on its machine first. It waits until it is added:"),
      element("pre", null, withWholeFlags("ister broker --join --admin-addr HOST:50051 …")),
      label, element("p", null, effect), forecast(label.lastChild, replaces)],
    send: (form) => checkNewcomer(form.address, replaces).then(() => form.address) });
}

// goOnWithout opens a page. A removed broker ends, so when it is the one that served this page, another has to go on.
function goOnWithout(id, state, page) {
  const other = state.brokers.find((b) => !b.fenced && b.broker_id !== Number(id));
  if (state.self === Number(id) && other) location.href = `//${other.endpoints.admin}/ui/${page}`;
  else location.hash = page;
}

export const actions = {
  async addBroker({ address }, state) {
    const given = await askForNewcomer({ title: "Add a broker", goOn: "Add it", address: address || waiting(state)[0],
      effect: "Partitions are reassigned to it, and it becomes a voter if the quorum needs one.",
      command: (form) => `brokers add ${shellWord(form.address || "ADDRESS")}` });
    if (given && await carryOut("Adding a broker", admission(given))) location.hash = "#/operations";
  },

  async replaceBroker({ id }, state) {
    const given = await askForNewcomer({ title: `Replace broker ${id}`, goOn: "Replace it", danger: true, address: waiting(state)[0], replaces: Number(id),
      effect: `All replicas of broker ${id} are reassigned to other brokers. Then it is removed permanently.`,
      command: (form) => `brokers replace ${id} --with ${shellWord(form.address || "ADDRESS")}` });
    if (!given) return;
    if (await carryOut(`Replacing broker ${id}`, admission(given, Number(id)))) goOnWithout(id, state, "#/operations");
  },

  async balance() {
    const started = await propose({ title: "Rebalance leaders and replicas", service: "Brokers", method: "Rebalance", request: {}, command: "brokers rebalance --wait", needsMoves: true });
    if (!started) return;
    if (started.operation) location.hash = "#/operations/" + started.operation.operation_id;
    requireWhole(started.plan);
  },

  async drain({ id }) {
    await propose({ title: `Drain broker ${id}`, service: "Brokers", method: "Unload", request: { broker_id: Number(id) }, command: `brokers unload ${id} --wait`, goOn: "Drain it" });
  },

  async remove({ id }, state) {
    const request = { node_id: Number(id) };
    const { warnings = [] } = await call("Cluster", "RemoveNode", { ...request, dry_run: true });
    const agreed = await confirm({ title: `Remove broker ${id} permanently?`, goOn: "Remove it", danger: true, command: `cluster remove-node ${id}`,
      content: [element("p", null, "Its broker ID is never used again, and its process ends. To use the machine again, start it with an empty data directory and --join."),
        ...warnings.map((f) => element("p", null, pill("warning", "warn"), ` ${f.message}.`))] });
    if (!agreed) return;
    await call("Cluster", "RemoveNode", { ...request, reason: "removed in the console" });
    goOnWithout(id, state, "#/brokers");
  },

  async activate({ id }) {
    const agreed = await confirm({ title: `Activate broker ${id}?`, goOn: "Activate it",
      command: `brokers activate ${id}`, content: element("p", null, "It can then be assigned replicas and lead partitions.") });
    if (agreed) await call("Brokers", "Activate", { broker_id: Number(id), reason: "activated in the console" });
  },

  async uncordon({ id }) {
    const agreed = await confirm({ title: `Uncordon broker ${id}?`, goOn: "Uncordon it",
      command: `brokers uncordon ${id}`, content: element("p", null, "It can then be assigned new replicas.") });
    if (agreed) await call("Brokers", "Uncordon", { broker_id: Number(id), reason: "uncordoned in the console" });
  },

  async promote({ id }) {
    const agreed = await confirm({ title: `Promote broker ${id} to voter?`, goOn: "Promote it",
      command: `cluster promote-node ${id}` });
    if (agreed) await call("Cluster", "PromoteNode", { node_id: Number(id) });
  },

  async keepVoters() {
    const agreed = await confirm({ title: "Keep three voters?", goOn: "Keep three",
      command: "cluster voters set 3", content: element("p", null, "The controller chooses them from now on.") });
    if (agreed) await call("Cluster", "SetVoters", { voters: 3 });
  },

  async transfer({ id }) {
    const agreed = await confirm({ title: "Transfer the controller role to another broker?", goOn: "Transfer it", command: `cluster transfer-leadership --from ${id}`,
      content: element("p", null, "Producers and consumers are not affected.") });
    if (agreed) await call("Cluster", "TransferLeadership", { from_node_id: Number(id) });
  },
};
