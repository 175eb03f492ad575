// The first page: how the cluster is, what to do about it, and what it does right now.
import { condition, offers } from "./brokers.js";
import { button, clock, element, isKnown, link, number, pill, plural, table, withCommands, word } from "./dom.js";
import * as loads from "./load.js";
import * as operations from "./operations.js";
import * as traffic from "./traffic.js";

export const title = "Overview";

const tones = { error: "bad", warning: "warn", unknown: "warn", info: "" };

export function view(state) {
  const h = state.health;
  const live = (state.operations || []).filter(operations.isLive);
  return [
    element("h1", null, state.oldSince ? `The health is unknown. At ${clock(state.oldSince)} it was: ${h.status}.` : summary(h)),
    element("p", { class: "dim" }, [known(h.brokers_alive, h.brokers, "brokers online"), known(h.voters_alive, h.voters, "voters online"),
      ...partitions(h)].join(" · ")),
    h.findings.filter((f) => !f.cause).map((f) => finding(f, h.findings)),
    live.length > 0 && element("h2", null, "Running operations"),
    live.map((o) => operations.progress(o, state)),
    element("h2", null, "Traffic"),
    traffic.view(state),
    element("h2", null, "Balance"),
    loads.present(state),
    balance(state),
    element("details", { class: "card" }, element("summary", null, "Health checks"),
      table("", ["check", "status", "result"], h.checks.map((c) => [c.name, pill(c.status, c.status === "ok" ? "good" : tones[c.status]), c.says]))),
  ];
}

const known = (alive, all, what) => (isKnown(alive) ? `${alive} of ${all} ${what}` : what + ": unknown");

const partitions = (h) => (!isKnown(h.topics) ? ["topics: unknown"] : [`${plural(h.topics, "topic")} with ${plural(h.partitions, "partition")}`,
  `${number(h.under_replicated_partitions)} under-replicated`, `${number(h.offline_partitions)} offline`]);

function summary(h) {
  const worst = h.findings.find((f) => f.severity === "error" || f.severity === "warning");
  switch (h.status) {
    case "healthy": return h.findings.length ? "The cluster is healthy, with notes." : "The cluster is healthy.";
    case "unknown": return "The health is unknown: not every check could be made.";
    default: return worst.message.charAt(0).toUpperCase() + worst.message.slice(1) + ".";
  }
}

const listedMax = 5;

// finding shows one with a button for each object, and with the findings that it explains.
function finding(f, all) {
  const offer = offers[f.next] || (({ topic }) => topic && link("topics/" + topic, "Show " + topic));
  const objects = f.objects || [f.object];
  return element("section", { class: "card " + f.severity, "data-key": f.code + f.object },
    element("div", { class: "title" }, element("h3", null, word(f.code).replace(/^./, (c) => c.toUpperCase()), objects.length > 1 && ` (${objects.length})`), pill(f.severity, tones[f.severity])),
    element("p", null, f.message.replace(/^./, (c) => c.toUpperCase()) + ". ",
      (f.subjects || [{}]).slice(0, listedMax).map((subject) => [offer(subject, f), " "])),
    all.filter((one) => objects.includes(one.cause)).map((one) => element("p", null, "Because of this: ", one.message + ".")),
    element("p", { class: "dim" }, "What to do: ", withCommands(f.remedy, f.steps), "."));
}

// balance has every broker, whatever its state, so that the figures add up to the partitions and their replicas.
function balance({ brokers }) {
  if (!brokers) return element("p", { class: "dim" }, "Unknown: the controller does not answer.");
  const most = Math.max(...brokers.map((b) => b.leaders), 1);
  const isServing = (b) => b.state === "ACTIVE" && !b.fenced;
  return element("div", { class: "card" },
    element("div", { class: "title" }, element("p", null, "Partition leaders per broker"), button("Rebalance", "balance")),
    element("div", { class: "bars", id: "leaders" }, brokers.map((b) => [
      element("span", null, link("brokers/" + b.broker_id, "broker " + b.broker_id), !isServing(b) && [" ", condition(b)]),
      element("meter", { value: b.leaders, min: 0, max: most, "aria-label": `broker ${b.broker_id} leads ${b.leaders}` }),
      element("span", null, `${plural(b.leaders, "leader")}, ${plural(b.replicas, "replica")}`)])));
}
