// Throughput and produce latency, from the change of each broker's counters between two samples.
import { bytes, duration, element, isKnown, number } from "./dom.js";
import { rateScale } from "./load.js";

const kept = 300; // samples, ten minutes
const samples = []; // {at, seconds, requests, bytesIn, bytesOut, p99}; the rates are null where no broker was measured
let last = null; // {at, nodes: id -> counters}

export function note(state) {
  const at = Date.parse(state.health.checked_at);
  if (last && at <= last.at) return;
  const nodes = new Map(state.nodes.filter((n) => n.traffic).map((n) => [n.id, n.traffic]));
  if (last) samples.push(sample(last, { at, nodes }));
  if (samples.length > kept) samples.shift();
  last = { at, nodes };
}

// sample sums up over the brokers. One that has restarted counts from zero again and is left out once.
function sample(before, now) {
  const seconds = (now.at - before.at) / 1000;
  const sum = { brokers: 0, requests: 0, bytesIn: 0, bytesOut: 0 };
  const latency = new Map();
  for (const [id, counters] of now.nodes) {
    const old = before.nodes.get(id);
    if (!old || counters.writes < old.writes || counters.read_bytes < old.read_bytes) continue;
    sum.brokers++;
    sum.requests += counters.writes - old.writes;
    sum.bytesIn += counters.written_bytes - old.written_bytes;
    sum.bytesOut += counters.read_bytes - old.read_bytes;
    for (const [bound, count] of Object.entries(counters.latency)) {
      latency.set(bound, (latency.get(bound) || 0) + count - (old.latency[bound] || 0));
    }
  }
  const rate = (total) => (sum.brokers > 0 ? total / seconds : null);
  const bucket = [...latency].sort((a, b) => a[0] - b[0]).find(([, count]) => count >= 0.99 * sum.requests);
  const p99 = bucket ? Number(bucket[0]) : Infinity;
  return { at: now.at, seconds, requests: rate(sum.requests), bytesIn: rate(sum.bytesIn), bytesOut: rate(sum.bytesOut), p99: sum.requests > 0 ? p99 : null };
}

// longestGap is the longest time between two samples with produce requests, in which no request came.
function longestGap() {
  let longest = 0;
  let since = null;
  for (const s of samples) {
    if (s.requests > 0) {
      if (since !== null) longest = Math.max(longest, s.at - s.seconds * 1000 - since);
      since = s.at;
    }
  }
  return longest / 1000;
}

const lastBucket = 10; // seconds, of the brokers' latency histogram
const perSecond = (value) => (isKnown(value) ? bytes(value) + "/s" : "unknown");
const latency = (seconds) => (seconds < 1 ? `${seconds * 1000} ms` : `${seconds} s`);

function p99(s) {
  if (s.p99 === null) return isKnown(s.requests) ? "idle" : "unknown";
  return s.p99 > lastBucket ? "> " + latency(lastBucket) : "≤ " + latency(s.p99);
}

export function view(operations) {
  const now = samples.at(-1);
  if (!now) return element("p", { class: "dim" }, "Rates need a second sample, which comes in two seconds.");
  const longest = longestGap();
  const isIdle = samples.every((s) => !s.requests);
  const quiet = isIdle && (isKnown(now.requests) ? "Idle: no produce requests" : "Unknown: the brokers' metrics cannot be read");
  return [
    element("div", { class: "tiles" },
      tile("From producers", perSecond(now.bytesIn), isKnown(now.requests) && number(now.requests) + " batches/s"),
      tile("To consumers", perSecond(now.bytesOut), "without replication"),
      tile("p99 produce latency", p99(now)),
      tile("Longest produce gap", isIdle ? p99(now) : longest === 0 ? "none" : duration(longest), "in the charts, in steps of 2 s")),
    element("div", { class: "pairs" },
      chart({ title: "From producers", values: samples.map((s) => s.bytesIn), scale: rateScale, write: perSecond, quiet, operations }),
      chart({ title: "p99 produce latency", values: samples.map((s) => s.p99 && Math.min(s.p99, lastBucket)), scale: (peak) => Math.max(peak, 0.01), write: latency, quiet, operations })),
  ];
}

const tile = (label, value, note) => element("div", { class: "card" }, element("span", { class: "dim" }, label), element("b", null, value), note && element("span", { class: "dim" }, note));

const spanMin = 60_000; // milliseconds that a chart covers at least

// chart draws values over time. scale gives the top of the axis for their peak. With quiet, it has that
// text in place of a line and a scale. Dashed lines mark where an operation began.
function chart({ title, values, scale, write, quiet, operations }) {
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
      element("div", { class: "ticks" }, element("span", null, duration(span / 1000) + " ago"), element("span", null, "now"))));
}
