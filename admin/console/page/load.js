// What each broker carries, as bars over a scale: now, or before and after a plan.
import { bytes, element, isKnown, word } from "./dom.js";

const perSecond = (value) => bytes(value) + "/s";
const percent = (value) => `${Math.round(value)} %`;
const clientLoad = (b) => (isKnown(b.client_load_ratio) ? 100 * b.client_load_ratio : null);
const diskUse = (b) => (isKnown(b.disk_total_bytes) ? (100 * b.disk_used_bytes) / b.disk_total_bytes : null);

// rateScale is the end of a scale for rates. It is a power of two, so that its half is a round figure too, and at least
// 2 KiB/s, so that a trickle does not fill it.
export const rateScale = (most) => 2 ** Math.ceil(Math.log2(Math.max(most, 2048)));

// present is the view of a state. The cluster tells the load of active brokers only, so the others have their disk and,
// in place of the other figures, their state.
export function present({ balance, brokers, nodes, wanted }) {
  if (!balance || !brokers) return null;
  const inactive = (b) => {
    const node = nodes.find((n) => n.id === b.broker_id);
    const disk = isKnown(node?.disk_size) && { disk_total_bytes: node.disk_size, disk_used_bytes: node.disk_size - node.disk_free };
    return { broker_id: b.broker_id, state: word(b.state), ...disk };
  };
  const loads = brokers.map((b) => balance.brokers.find((load) => load.broker_id === b.broker_id) || inactive(b));
  return [wantedCard(wanted), view(loads)];
}

const sentence = (clause) => clause.replace(/^./, (c) => c.toUpperCase()) + ".";

// wantedCard has the number of brokers that the controller wants. The words are those of the CLI.
function wantedCard({ count, why, change, lead_time: leadTime }) {
  return element("section", { class: "card", id: "wanted" },
    element("p", null, element("strong", null, sentence(count)), change && " " + sentence(change)),
    element("p", { class: "dim" }, sentence(why), ` Lead time of a new broker: ${leadTime}.`));
}

// unknownLoads says why client loads are unknown, each reason once.
function unknownLoads(loads) {
  const reasons = Map.groupBy(loads.filter((b) => b.client_load_unknown_reason), (b) => b.client_load_unknown_reason);
  return [...reasons].map(([reason, of]) => element("p", { class: "dim" }, `Unknown for broker ${of.map((b) => b.broker_id).join(", ")}: ${reason}`));
}

const resource = (b) => (b.client_load_resource ? ` (${word(b.client_load_resource)})` : "");

// view takes the loads of the brokers at one time, or at two. Both directions of traffic have one scale.
export function view(...times) {
  const rates = times.flat().flatMap((b) => [b.in_bytes_per_second, b.out_bytes_per_second]).filter(isKnown);
  const top = rateScale(Math.max(...rates, 0));
  const isPlan = times.length > 1;
  return element("div", { class: "loads" },
    !isPlan && chart(times, { title: "Client load, as a share of capacity", of: clientLoad, top: 100, write: percent, detail: resource, notes: unknownLoads(times[0]) }),
    chart(times, { title: "Traffic in, with replication", of: (b) => b.in_bytes_per_second, top, write: perSecond }),
    chart(times, { title: "Traffic out, with replication", of: (b) => b.out_bytes_per_second, top, write: perSecond }),
    chart(times, { title: "Disk use", of: diskUse, top: 100, write: percent }));
}

function chart(times, gauge) {
  const ids = [...new Set(times.flat().map((b) => b.broker_id))].sort((a, b) => a - b);
  const ticks = ["0", gauge.write(gauge.top / 2), gauge.write(gauge.top)];
  return element("figure", { class: "card" },
    element("figcaption", null, gauge.title, times.length > 1 && ": before (grey) and after"),
    element("div", { class: "bars" },
      ids.map((id) => row(id, times.map((loads) => loads.find((b) => b.broker_id === id)), gauge)),
      element("span"),
      element("div", { class: "ticks" }, ticks.map((tick) => element("span", null, tick)))),
    gauge.notes);
}

// row has a bar for each time at which the broker is active and its figure is known.
function row(id, loads, { of, top, write, detail = () => "" }) {
  const figure = (b) => (isKnown(of(b)) ? write(of(b)) + detail(b) : b.state || "unknown");
  const height = 10 / loads.length;
  const bar = (b, i) => b && isKnown(of(b)) && element("path", {
    class: i < loads.length - 1 ? "before" : "now",
    d: `M0 ${1 + i * height}h${(100 * Math.min(of(b) / top, 1)).toFixed(2)}v${height}H0z`,
  });
  return [
    element("span", null, "broker " + id),
    element("svg", { class: "chart", viewBox: "0 0 100 12", preserveAspectRatio: "none", "aria-hidden": "true" },
      element("path", { class: "axis", d: "M0 0V12M50 0V12M100 0V12" }), loads.map(bar)),
    element("span", { class: "num" }, loads.map((b) => (b ? figure(b) : "inactive")).join(" → ")),
  ];
}
