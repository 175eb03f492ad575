// Throughput and produce latency, from the change of each broker's counters between two samples.
import { bytes, clock, duration, element, isKnown, number } from "./dom.js";
import { rateScale } from "./load.js";

const kept = 300; // samples
const keptFor = 600_000; // milliseconds
const sampleMax = 8; // seconds; an average over a longer time could hide a gap
// A sample is {at, seconds, hasRequests, requests, bytesIn, bytesOut, p99}. The rates are null unless every broker that
// serves was measured.
const samples = [];
let last = null; // {at, nodes: id -> counters, serving: ids or null}

export function note(state) {
  const at = Date.parse(state.health.checked_at);
  if (last && at <= last.at) return;
  const nodes = new Map(state.nodes.filter((n) => n.traffic).map((n) => [n.id, n.traffic]));
  const serving = state.brokers?.filter((b) => !b.fenced && b.replicas > 0).map((b) => b.broker_id);
  const now = { at, nodes, serving };
  if (last) samples.push(sample(last, now));
  while (samples.length > kept || at - samples[0]?.at > keptFor) samples.shift();
  last = now;
}

// sample sums up over the brokers. One that has restarted counts from zero again, and so is not measured once.
function sample(before, now) {
  const seconds = (now.at - before.at) / 1000;
  const sum = { requests: 0, bytesIn: 0, bytesOut: 0 };
  const latency = new Map();
  const measured = [];
  for (const [id, counters] of now.nodes) {
    const old = before.nodes.get(id);
    if (!old || counters.writes < old.writes || counters.read_bytes < old.read_bytes) continue;
    measured.push(id);
    sum.requests += counters.writes - old.writes;
    sum.bytesIn += counters.written_bytes - old.written_bytes;
    sum.bytesOut += counters.read_bytes - old.read_bytes;
    for (const [bound, count] of Object.entries(counters.latency)) {
      latency.set(bound, (latency.get(bound) || 0) + count - (old.latency[bound] || 0));
    }
  }
  const isShort = seconds <= sampleMax;
  const isWhole = isShort && measured.length > 0 && Boolean(now.serving?.every((id) => measured.includes(id)));
  const rate = (total) => (isWhole ? total / seconds : null);
  const bucket = [...latency].sort((a, b) => a[0] - b[0]).find(([, count]) => count >= 0.99 * sum.requests);
  const p99 = bucket ? Number(bucket[0]) : Infinity;
  return { at: now.at, seconds, hasRequests: isShort && sum.requests > 0, requests: rate(sum.requests),
    bytesIn: rate(sum.bytesIn), bytesOut: rate(sum.bytesOut), p99: isWhole && sum.requests > 0 ? p99 : null };
}

// longestGap is the longest time after a sample with produce requests in which none was seen, as {seconds, isMeasured}.
// A measured gap counts once it has ended, since producers may simply be done.
function longestGap() {
  let longest = { seconds: 0, isMeasured: true };
  let gap = null;
  for (const s of samples) {
    if (gap && !s.hasRequests) gap = { seconds: gap.seconds + s.seconds, isMeasured: gap.isMeasured && isKnown(s.requests) };
    const counts = s.hasRequests || !isKnown(s.requests);
    if (counts && gap?.seconds > longest.seconds) longest = gap;
    if (s.hasRequests) gap = { seconds: 0, isMeasured: true };
  }
  return longest;
}

function gapTile(now, isIdle) {
  const label = "Longest produce gap";
  const { seconds, isMeasured } = longestGap();
  if (!isMeasured) return tile(label, "unknown", `${duration(seconds)} were not fully measured`);
  return tile(label, isIdle ? p99(now) : seconds === 0 ? "none" : duration(seconds), "in the charts, in steps of 2 s");
}

const lastBucket = 10; // seconds, of the brokers' latency histogram
const perSecond = (value) => (isKnown(value) ? bytes(value) + "/s" : "unknown");
const latency = (seconds) => (seconds < 1 ? `${seconds * 1000} ms` : `${seconds} s`);

function p99(s) {
  if (s.p99 === null) return isKnown(s.requests) ? "idle" : "unknown";
  return s.p99 > lastBucket ? "> " + latency(lastBucket) : "≤ " + latency(s.p99);
}

export function view({ operations, oldSince }) {
  const now = samples.at(-1);
  if (!now) return element("p", { class: "dim" }, "Rates need a second sample, which comes in two seconds.");
  const isIdle = samples.every((s) => !s.requests && !s.hasRequests);
  const quiet = isIdle && (isKnown(now.requests) ? "Idle: no produce requests" : "Unknown: not every broker could be measured");
  const ending = oldSince ? clock(oldSince) : "now";
  return [
    element("div", { class: "tiles" },
      tile("From producers", perSecond(now.bytesIn), isKnown(now.requests) && number(now.requests) + " batches/s"),
      tile("To consumers", perSecond(now.bytesOut), "without replication"),
      tile("p99 produce latency", p99(now)),
      gapTile(now, isIdle)),
    element("div", { class: "pairs" },
      chart({ title: "From producers", values: samples.map((s) => s.bytesIn), scale: rateScale, write: perSecond, quiet, operations, ending }),
      chart({ title: "p99 produce latency", values: samples.map((s) => s.p99 && Math.min(s.p99, lastBucket)), scale: (peak) => Math.max(peak, 0.01), write: latency, quiet, operations, ending })),
  ];
}

const tile = (label, value, note) => element("div", { class: "card" }, element("span", { class: "dim" }, label), element("b", null, value), note && element("span", { class: "dim" }, note));

const spanMin = 60_000; // milliseconds that a chart covers at least

// chart draws values over time. scale gives the top of the axis for their peak. With quiet, it has that
// text in place of a line and a scale. Dashed lines mark where an operation began.
function chart({ title, values, scale, write, quiet, operations, ending }) {
  const peak = Math.max(...values.filter(isKnown), 0);
  const top = scale(peak);
  const ticks = quiet ? [] : [write(top), write(top / 2), "0"];
  const end = samples.at(-1).at;
  const span = Math.max(end - samples[0].at, spanMin);
  const x = (at) => (995 - ((end - at) / span) * 990).toFixed(1);
  const y = (value) => (98 - (value / top) * 94).toFixed(1);
  // A point without a neighbour is a line of no length, which its round ends make a dot.
  const line = values.map((v, i) => (!isKnown(v) ? "" : `${isKnown(values[i - 1]) ? "L" : "M"}${x(samples[i].at)} ${y(v)}h0`)).join("");
  const marks = (operations || []).map((o) => Date.parse(o.started_at)).filter((at) => at >= end - span && at <= end);
  const caption = quiet ? title : `${title}, peak ${write(peak)}`;
  return element("figure", { class: "card" },
    element("figcaption", null, caption, marks.length > 0 && ". Dashed: an operation began"),
    element("div", { class: "scaled" },
      element("div", { class: "ticks upright" }, ticks.map((tick) => element("span", null, tick))),
      element("div", { class: "plot" },
        element("svg", { class: "chart", viewBox: "0 0 1000 100", preserveAspectRatio: "none", role: "img", "aria-label": quiet || caption },
          element("path", { class: "axis", d: quiet ? "M0 98H1000" : "M0 4H1000M0 51H1000M0 98H1000", fill: "none" }),
          marks.map((at) => element("path", { class: "mark", d: `M${x(at)} 0V98`, fill: "none" })),
          !quiet && element("path", { class: "line", d: line })),
        quiet && element("span", { class: "quiet" }, quiet)),
      element("div", { class: "ticks" }, element("span", null, duration(span / 1000) + " earlier"), element("span", null, ending))));
}
