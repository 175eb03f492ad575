// Operations: what moves in the cluster, how far it is, and what it waits for.
import { call } from "./api.js";
import { confirm, field } from "./dialog.js";
import { ago, button, bytes, duration, element, idIn, isKnown, link, number, pill, table, word } from "./dom.js";

export const title = "Operations";

const tones = { RUNNING: "good", SUCCEEDED: "good", BLOCKED: "bad", FAILED: "bad", CANCELLING: "warn", CANCELLED: "warn" };
export const isLive = (o) => ["RUNNING", "BLOCKED", "CANCELLING"].includes(o.state);

export async function load(state, id) {
  if (id) return call("Operations", "GetOperation", { operation_id: idIn(id, "operation", "op-") });
  return { throttle: await readThrottle().catch(() => null) }; // The list says why.
}

const readThrottle = async () => (await call("Operations", "ListMoves")).throttle;
const mebibyte = 2 ** 20;
const perBroker = (rate) => `${bytes(rate)}/s per broker`;

function throttleLine(throttle) {
  const modes = { AUTO: "automatic: moves get what clients leave", OFF: "off", FIXED: perBroker(throttle?.bytes_per_second) };
  return element("p", { class: "dim" }, `The replication throttle is ${modes[throttle?.mode] || "unknown"}.`);
}

export function view(state, { operation, throttle }) {
  if (operation) return detail(operation, state);
  return [element("div", { class: "title" }, element("h1", null, "Operations"), button("Set throttle", "throttle")), throttleLine(throttle),
    element("div", { class: "card" }, table("", ["operation", "kind", "state", "moves", "requested by", "started"],
      (state.operations || []).map((o) => [link("operations/" + o.operation_id, "op-" + o.operation_id), name(o), pill(word(o.state), tones[o.state]),
        `${o.moves_done} of ${o.moves_total}`, o.actor, ago(o.started_at)]), state.operations ? "There are no operations." : "Unknown: the controller does not answer."))];
}

const name = (o) => `${word(o.kind)} ${o.subject || ""}`;

// moveBytes is about how much is copied in the time that the move of an empty replica takes.
const moveBytes = 256 * 1024;

// partDone counts moves as well as bytes, unless what is left is mostly copying.
function partDone(o) {
  const ended = o.moves_done + o.moves_failed;
  const isMostlyCopying = Number(o.bytes_total) - Number(o.bytes_done) > (o.moves_total - ended) * moveBytes;
  const weight = isMostlyCopying ? 0 : moveBytes;
  return (Number(o.bytes_done) + ended * weight) / Math.max(Number(o.bytes_total) + o.moves_total * weight, 1);
}

// isDecommissioned reports a broker that the controller is taking away, as after Replace.
export const isDecommissioned = (state, id) => Boolean(state.members?.some((m) => m.node_id === id && m.goal === "leave"));

// cancelButton ends an operation. The controller would start the unload of a decommission again, so that is cancelled instead.
function cancelButton(o, state) {
  if (o.kind === "UNLOAD" && isDecommissioned(state, o.node_id)) return button("Cancel", "cancelDecommission", { id: o.node_id });
  return button("Cancel", "cancelOperation", { id: o.operation_id });
}

// progress is one operation in a few lines, for every page.
export function progress(o, state) {
  const figures = [`${o.moves_done} of ${o.moves_total} moves`, o.moves_failed > 0 && `${number(o.moves_failed)} failed`,
    `${bytes(o.bytes_done)} of ${bytes(o.bytes_total)}`,
    isKnown(o.bytes_per_second) && `${bytes(o.bytes_per_second)}/s`,
    isKnown(o.seconds_left) && `about ${duration(Number(o.seconds_left))} left`,
    isKnown(o.throttle_bytes_per_second) && `throttled to ${perBroker(o.throttle_bytes_per_second)}`];
  return element("div", { class: "card" + (tones[o.state] === "bad" ? " error" : ""), "data-key": o.operation_id },
    element("div", { class: "title" }, element("h3", null, link("operations/" + o.operation_id, name(o))), pill(word(o.state), tones[o.state]),
      isLive(o) && button("Set throttle", "throttle"),
      isLive(o) && o.state !== "CANCELLING" && cancelButton(o, state)),
    element("progress", { value: partDone(o).toFixed(3), max: 1, "aria-label": "progress of " + name(o) }),
    element("p", { class: "dim" }, figures.filter(Boolean).join(", ")),
    o.reason && element("p", null, `${isLive(o) ? "Waiting" : "Why"}: ${o.message || word(o.reason)}`));
}

function detail(o, state) {
  return [element("h1", null, `op-${o.operation_id}: ${name(o)}`), progress(o, state),
    element("div", { class: "card" }, table("Reassignments", ["partition", "original replicas", "target replicas", "state", "#copied"],
      (o.moves || []).slice(0, 500).map((m) => [`${m.topic}-${m.partition}`, m.from.join(", "), m.to.join(", "), m.reason ? `${word(m.state)}: ${m.reason}` : word(m.state),
        m.replicas_change ? `${bytes(m.bytes_done)} of ${bytes(m.bytes_total)}` : "leader change only"])))];
}

const speedMax = 1e6; // MiB/s
const isRate = (speed) => /^\d/.test(speed);

async function setThrottle({ speed }) {
  if (speed > speedMax) throw new Error(`The throttle is ${speed} MiB/s, expected at most ${number(speedMax)}. For no limit, type off.`);
  const fixed = { mode: "FIXED", bytes_per_second: Math.round(speed * mebibyte) };
  await call("Operations", "ThrottleMoves", isRate(speed) ? fixed : { mode: speed.toUpperCase() });
}

export const actions = {
  async throttle() {
    const now = await readThrottle();
    const value = now.mode === "FIXED" ? Number((now.bytes_per_second / mebibyte).toPrecision(5)) : word(now.mode); // It was rounded to bytes.
    await confirm({ title: "Set the replication throttle", goOn: "Set it", send: setThrottle,
      command: ({ speed }) => `cluster moves throttle ${speed}${isRate(speed) ? "MiB" : ""}`,
      content: field("speed", "MiB/s per broker; auto takes what clients leave, and off is no limit",
        { value, required: true, pattern: "auto|off|\\d+(\\.\\d+)?", autocomplete: "off" }) });
  },

  async cancelOperation({ id }) {
    const agreed = await confirm({ title: `Cancel op-${id}?`, goOn: "Cancel the operation", command: `cluster operations cancel op-${id}`,
      content: element("p", null, "Completed reassignments stay; those in progress are rolled back. No record is lost.") });
    if (agreed) await call("Operations", "CancelOperation", { operation_id: id });
  },

  async cancelDecommission({ id }) {
    const agreed = await confirm({ title: `Cancel the decommission of broker ${id}?`, goOn: "Keep the broker", command: `cluster decommission ${id} --cancel`,
      content: element("p", null, `Broker ${id} stays, and takes partitions again. A broker that was to replace it stays too. No record is lost.`) });
    if (agreed) await call("Cluster", "Decommission", { node_ids: [Number(id)], cancel: true });
  },
};
