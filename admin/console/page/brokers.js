// Brokers: add one, take one away, and balance what they hold.
import { call, Refused, pause } from "./api.js";
import { blockers, closeSteps, confirm, field, refusal, shellWord, steps } from "./dialog.js";
import { button, bytes, element, isKnown, link, number, pill, plural, table, word } from "./dom.js";
import * as loads from "./load.js";
import { propose } from "./plan.js";

export const title = "Brokers";

// load asks what stands in the way of removing the broker that is looked at.
export async function load(id) {
  if (!id) return null;
  const [{ certificate }, removal] = await Promise.all([
    call("Brokers", "GetDrainCertificate", { broker_id: Number(id) }),
    call("Cluster", "RemoveNode", { node_id: Number(id), dry_run: true }).catch((error) => {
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
      (state.brokers || []).map((b) => [link("brokers/" + b.broker_id, String(b.broker_id)), b.endpoints.kafka, condition(b), role(b), number(b.leaders), number(b.replicas), bytes(b.bytes), room(nodes.get(b.broker_id)), b.version]),
      "Unknown: the controller does not answer.")),
    waiting(state).map((address) => element("p", { class: "card", "data-key": address },
      `A broker at ${address} waits to be added. `, button("Add it", "addBroker", { address }))),
    state.balance && loads.view(state.balance.brokers),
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

function condition(b) {
  if (b.fenced) return pill("down", "bad");
  return pill(word(b.state), b.state === "ACTIVE" ? "good" : "warn");
}

const role = (b) => (b.controller ? "controller" : word(b.role));
const room = (node) => (node && isKnown(node.disk_free) ? `${Math.floor((100 * node.disk_free) / node.disk_size)} %` : "unknown");

function detail(state, data, id) {
  const b = (state.brokers || []).find((one) => one.broker_id === id);
  if (!b) return element("h1", null, `The cluster has no broker ${id}.`);
  const node = state.nodes.find((n) => n.id === id);
  return [
    element("div", { class: "title" }, element("h1", null, "Broker ", String(id)), condition(b),
      b.state !== "ACTIVE" && button("Activate", "activate", { id }), b.role === "LEARNER" && button("Promote to voter", "promote", { id }),
      button("Replace", "replaceBroker", { id }),
      b.controller && button("Transfer the controller role", "transfer", { id })),
    node && !node.answers && element("p", { class: "card warning" }, `It does not answer at ${node.address}.`),
    node && node.waits_for && node.waits_for.length > 0 && element("p", { class: "card warning" }, "It is not ready: ", node.waits_for.join("; ")),
    element("dl", { class: "card" }, Object.entries({ "Kafka listener": b.endpoints.kafka, "admin API": b.endpoints.admin, role: role(b), rack: b.rack || "none", version: b.version,
      leaders: number(b.leaders), replicas: number(b.replicas), "log size": bytes(b.bytes), "disk free": room(node) }).map(([name, value]) => [element("dt", null, name), element("dd", null, value)])),
    removal(b, data),
  ];
}

// removal is the list that ends with "safe to remove". Each line is read from the cluster, none is remembered here.
function removal(b, { certificate: c, removal: r }) {
  const step = (isDone, text) => element("li", { class: isDone ? "done" : "" }, text);
  const found = [...(r.blockers || [])];
  const cordoned = found.find((f) => f.next?.action === "UNCORDON")?.next.on;
  return element("section", { class: "card", id: "removal" },
    element("h2", null, "Decommission this broker"),
    element("ol", { class: "steps" },
      step(c.leaders === 0, c.leaders === 0 ? "It leads no partition." : `It leads ${number(c.leaders)} partitions, whose leadership has to move.`),
      step(c.empty, c.empty ? "It holds no replica." : `It holds ${number(c.replicas)} replicas, ${number(c.movable)} of which other brokers can take.`),
      step(c.moves + c.retiring === 0, c.moves + c.retiring === 0 ? "No reassignment involves it." : `${number(c.moves + c.retiring)} reassignments are in progress.`),
      c.store && step(c.store.verdict === "COMPLETE", c.store.verdict === "COMPLETE" ? `The remote store has all ${bytes(c.store.bytes)} of its partitions.`
        : `The remote store is ${word(c.store.verdict)}: ${c.store.message}.`),
      step(r.safe_to_remove, r.safe_to_remove ? "It is safe to remove: nothing is lost without it." : "It is not safe to remove yet.")),
    connections(r.clients, c.leaders === 0),
    !r.safe_to_remove && found.length > 0 && blockers(found),
    !r.safe_to_remove && found.length === 0 && r.refused && refusal(r.refused),
    element("div", { class: "buttons" }, cordoned && offers.UNCORDON(cordoned), button("Drain", "drain", { id: b.broker_id }, c.empty ? "" : "main"),
      element("button", { type: "button", class: "danger", "data-do": "remove", "data-id": b.broker_id, disabled: !r.safe_to_remove }, "Remove permanently")));
}

// connections says how many clients a broker has, and who they are once they have no more reason to be there.
function connections(clients, isListed) {
  if (!clients) return element("p", { class: "dim" }, "Its client connections are unknown.");
  const caption = `It has ${plural(clients.count, "client connection")}. They do not block its removal.`;
  if (!isListed || clients.count === 0) return element("p", { class: "dim" }, clients.count ? caption : "No client is connected.");
  return table(caption, ["address", "listener", "client ID", "principal", "#idle"],
    clients.connections.map((c) => [c.address, c.listener, c.client_id, c.principal, `${(Number(c.idle_ms) / 1000).toFixed(1)} s`]));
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

// admission is what `brokers add` and `brokers replace` do, as steps. After the first one the controller goes on without
// this page.
function admission(address, replaces) {
  const request = { node_addr: address.trim(), serve: true };
  let id = 0;
  let isOlder = false;
  const admit = async () => {
    try {
      id = (await call("Cluster", "AddNode", { ...request, replaces })).node_id;
    } catch (error) {
      // A controller of the first release does not know the field, and leaves the check and the last step to this page.
      if (!replaces || error.code !== "invalid_argument") throw error;
      isOlder = true;
      if ((await call("Cluster", "AddNode", { ...request, dry_run: true })).node_id === replaces) {
        throw new Refused(`the broker at ${address} is broker ${replaces} itself`,
          { reason: "INVALID_ARGUMENT", advice: "start another one with --join" });
      }
      id = (await call("Cluster", "AddNode", request)).node_id;
    }
  };
  const leave = () => isOlder && call("Cluster", "Decommission", { node_ids: [replaces], reason: `replaced by broker ${id}` });
  const checkActive = async () => {
    const { members } = await call("Cluster", "ListMembers");
    if (members.some((m) => m.node_id === id && m.state === "ACTIVE" && !m.fenced)) return;
    throw new Refused(`broker ${id} is not active yet`,
      { reason: "NODE_NOT_READY", advice: `\`ister admin cluster preflight join ${id}\` says what it waits for` });
  };
  const checkShare = async () => {
    const { plan } = await call("Scaling", "GetOnboarding", { node_id: id, max_moves: 1 });
    const isOutage = (f) => ["MIN_ISR_AT_RISK", "NOT_IN_SYNC"].includes(f.code);
    const isOwn = (f) => ["DISK_FULL", "BELOW_SHARE"].includes(f.code) && f.about?.broker_id === id;
    const obstacle = plan?.findings.find((f) => isOwn(f) || isOutage(f));
    if (!obstacle) return;
    throw new Refused(`broker ${id} is in service with less than its share: ${obstacle.message}`,
      { reason: obstacle.code, advice: obstacle.remedy });
  };
  return [{ text: `Admit the broker at ${address}`, run: admit }, { text: "Let it catch up", run: checkActive },
    replaces ? { text: `Decommission broker ${replaces}`, run: leave } : { text: "Plan its share", run: checkShare }];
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
      steps(title, list, refusal(error), element("p", null, "What was done stays. Ask again to go on from there."),
        element("form", { method: "dialog", class: "buttons" }, element("button", null, "Close")));
      return false;
    }
    step.state = "done";
  }
  closeSteps();
  return true;
}

const newBroker = (value) => [
  element("p", null, "Start the new broker on its machine first. It waits until it is added:"),
  element("pre", null, "ister broker --join --admin-addr HOST:50051 …"),
  field("address", "Its admin address", { required: true, placeholder: "10.0.0.4:50051", value, autocomplete: "off" }),
];

// forecast draws what adding a broker that waits would make of the load. It fills itself in, so that the dialog does not
// wait for a plan.
function forecast(address, replaces) {
  if (!address) return null;
  const place = element("div");
  const unknown = () => place.append(element("p", { class: "dim" }, "The load afterwards is unknown."));
  const draw = (f) => place.append(
    element("p", null, `With the broker at ${address}, about ${bytes(f.bytes_moved)} move:`), loads.view(f.before, f.after),
    ...(f.warnings || []).map((w) => element("p", null, pill("warning", "warn"), ` ${w.message}; ${w.remedy}.`)));
  call("Cluster", "AddNode", { node_addr: address, serve: true, replaces, dry_run: true })
    .then((answer) => (answer.forecast ? draw(answer.forecast) : unknown()), unknown);
  return place;
}

// goOnWithout opens a page. A removed broker ends, so when it is the one that served this page, another has to go on.
function goOnWithout(id, state, page) {
  const other = state.brokers.find((b) => !b.fenced && b.broker_id !== Number(id));
  if (state.self === Number(id) && other) location.href = `//${other.endpoints.admin}/ui/${page}`;
  else location.hash = page;
}

export const actions = {
  async addBroker({ address }, state) {
    const given = await confirm({ title: "Add a broker", goOn: "Add it",
      content: [newBroker(address || waiting(state)[0]),
        element("p", null, "Partitions are reassigned to it, and it becomes a voter if the quorum needs one."),
        forecast(address || waiting(state)[0])],
      command: (form) => `brokers add ${shellWord(form.address || "ADDRESS")}` });
    if (given && await carryOut("Adding a broker", admission(given.address))) location.hash = "#/operations";
  },

  async replaceBroker({ id }, state) {
    const given = await confirm({ title: `Replace broker ${id}`, goOn: "Replace it", danger: true,
      content: [newBroker(waiting(state)[0]),
        element("p", null, `All replicas of broker ${id} are reassigned to other brokers. Then it is removed permanently.`),
        forecast(waiting(state)[0], Number(id))],
      command: (form) => `brokers replace ${id} --with ${shellWord(form.address || "ADDRESS")}` });
    if (!given) return;
    if (await carryOut(`Replacing broker ${id}`, admission(given.address, Number(id)))) goOnWithout(id, state, "#/operations");
  },

  async balance() {
    const operation = await propose({ title: "Rebalance leaders and replicas", service: "Brokers", method: "Rebalance", request: {}, command: "brokers rebalance --wait" });
    if (operation) location.hash = "#/operations/" + operation.operation_id;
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
