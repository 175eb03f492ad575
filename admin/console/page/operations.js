// Operations: what moves in the cluster, how far it is, and what it waits for.
import { call } from "./api.js";
import { confirm, field } from "./dialog.js";
import { ago, button, bytes, duration, element, link, pill, table, word } from "./dom.js";

export const title = "Operations";

const tones = { RUNNING: "good", SUCCEEDED: "good", BLOCKED: "bad", FAILED: "bad", CANCELLING: "warn", CANCELLED: "warn" };
export const isLive = (o) => ["RUNNING", "BLOCKED", "CANCELLING"].includes(o.state);

export const load = async (id) => (id ? (await call("Operations", "GetOperation", { operation_id: id })).operation : null);

export function view(state, operation) {
  if (operation) return detail(operation);
  return [element("div", { class: "title" }, element("h1", null, "Operations"), button("Set throttle", "throttle")),
    element("div", { class: "card" }, table("", ["operation", "kind", "state", "moves", "requested by", "started"],
      (state.operations || []).map((o) => [link("operations/" + o.operation_id, "op-" + o.operation_id), name(o), pill(word(o.state), tones[o.state]),
        `${o.moves_done} of ${o.moves_total}`, o.actor, ago(o.started_at)]), state.operations ? "There are no operations." : "Unknown: the controller does not answer."))];
}

const name = (o) => `${word(o.kind)} ${o.subject || ""}`;

// moveBytes is about how much is copied in the time that the move of an empty replica takes.
const moveBytes = 256 * 1024;

// partDone counts moves as well as bytes, unless what is left is mostly copying. Go's package timeleft has the same rule.
function partDone(o) {
  const ended = o.moves_done + o.moves_failed;
  const isMostlyCopying = Number(o.bytes_total) - Number(o.bytes_done) > (o.moves_total - ended) * moveBytes;
  const weight = isMostlyCopying ? 0 : moveBytes;
  return (Number(o.bytes_done) + ended * weight) / Math.max(Number(o.bytes_total) + o.moves_total * weight, 1);
}

// progress is one operation in a few lines, for every page.
export function progress(o) {
  const done = partDone(o);
  const spent = (Date.now() - Date.parse(o.started_at)) / 1000;
  return element("div", { class: "card" + (o.state === "BLOCKED" ? " error" : ""), "data-key": o.operation_id },
    element("div", { class: "title" }, element("h3", null, link("operations/" + o.operation_id, name(o))), pill(word(o.state), tones[o.state]),
      isLive(o) && button("Set throttle", "throttle"),
      isLive(o) && o.state !== "CANCELLING" && button("Cancel", "cancelOperation", { id: o.operation_id })),
    element("progress", { value: done.toFixed(3), max: 1, "aria-label": "progress of " + name(o) }),
    element("p", { class: "dim" }, `${o.moves_done} of ${o.moves_total} moves, ${bytes(o.bytes_done)} of ${bytes(o.bytes_total)}`,
      isLive(o) && spent > 0 && `, ${bytes(Number(o.bytes_done) / spent)}/s`,
      isLive(o) && done > 0.05 && done < 1 && `, about ${duration((spent / done) * (1 - done))} left`),
    o.reason && element("p", null, `Waiting: ${o.message || word(o.reason)}`));
}

function detail(o) {
  return [element("h1", null, `op-${o.operation_id}: ${name(o)}`), progress(o),
    element("div", { class: "card" }, table("Reassignments", ["partition", "original replicas", "target replicas", "state", "#copied"],
      (o.moves || []).slice(0, 500).map((m) => [`${m.topic}-${m.partition}`, m.from.join(", "), m.to.join(", "), m.reason ? `${word(m.state)}: ${m.reason}` : word(m.state),
        m.replicas_change ? `${bytes(m.bytes_done)} of ${bytes(m.bytes_total)}` : "leader change only"])))];
}

const mebibyte = 2 ** 20;
const isRate = (speed) => /^\d/.test(speed);

// throttling is the latest change of the throttle. The next dialog waits for it, or it would show the value before.
let throttling = Promise.resolve();

async function setThrottle() {
  const { throttle: now } = await call("Operations", "ListMoves");
  const value = now.mode === "FIXED" ? Number(now.bytes_per_second) / mebibyte : word(now.mode);
  const given = await confirm({ title: "Set the replication throttle", goOn: "Set it",
    command: ({ speed }) => `cluster moves throttle ${speed}${isRate(speed) ? "MiB" : ""}`,
    content: field("speed", "MiB/s per broker; auto takes what clients leave, and off is no limit",
      { value, required: true, pattern: "auto|off|\\d+(\\.\\d+)?", autocomplete: "off" }) });
  if (!given) return;
  const fixed = { mode: "FIXED", bytes_per_second: Math.round(given.speed * mebibyte) };
  await call("Operations", "ThrottleMoves", isRate(given.speed) ? fixed : { mode: given.speed.toUpperCase() });
}

export const actions = {
  throttle() {
    throttling = throttling.catch(() => {}).then(setThrottle);
    return throttling;
  },

  async cancelOperation({ id }) {
    const agreed = await confirm({ title: `Cancel op-${id}?`, goOn: "Cancel the operation", command: `cluster operations cancel op-${id}`,
      content: element("p", null, "Completed reassignments stay; those in progress are rolled back. No record is lost.") });
    if (agreed) await call("Operations", "CancelOperation", { operation_id: id });
  },
};
