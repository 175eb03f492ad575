// Topics: where their copies are, what they hold, and their settings.
import { call, get, post } from "./api.js";
import { confirm, field, shellWord, tell } from "./dialog.js";
import { button, bytes, element, isKnown, link, number, pill, plural, table } from "./dom.js";

export const title = "Topics";

const listedMax = 500;
const mappedMax = 200; // partitions in the map of copies
let sought = ""; // what names have to contain
let browsed = null; // records looked at: {query, page, scanned, written}

export const load = async (name) =>
  name ? (await call("Topics", "DescribeTopic", { name })).topic : (await call("Topics", "ListTopics", {})).topics;

export function view(state, data, name) {
  if (name) return detail(state, data);
  const found = data.filter((t) => t.name.includes(sought));
  return [
    element("div", { class: "title" }, element("h1", null, "Topics"), button("Create a topic", "createTopic", {}, "main")),
    element("form", { class: "line", role: "search", "data-do": "seekTopics" }, field("sought", "Name has", { type: "search" }), element("button", null, "Find")),
    element("div", { class: "card" }, table("", ["topic", "#partitions", "#replication factor", "state"],
      found.slice(0, listedMax).map((t) => [link("topics/" + t.name, t.name), number(t.partition_count), number(t.replication_factor), condition(t)]), "There is no such topic.")),
    found.length > listedMax && element("p", { class: "dim" }, `and ${number(found.length - listedMax)} more; give a part of the name to find them`),
  ];
}

function condition(t) {
  if (t.offline_partitions > 0) return pill(plural(t.offline_partitions, "partition") + " without a leader", "bad");
  if (t.under_replicated_partitions > 0) return pill(plural(t.under_replicated_partitions, "partition") + " with a replica behind", "warn");
  return pill("in sync", "good");
}

function detail(state, t) {
  const isTiered = t.partitions.every((p) => p.stored);
  const size = t.partitions.reduce((sum, p) => (isKnown(sum) && isKnown(p.bytes) ? sum + Number(p.bytes) : null), 0);
  return [
    element("div", { class: "title" }, element("h1", null, t.name), condition(t), button("Add partitions", "addPartitions", { topic: t.name, now: t.partition_count }),
      button("Change a setting", "alterTopic", { topic: t.name }), button("Delete", "deleteTopic", { topic: t.name })),
    element("p", { class: "dim" }, `Clients call it ${t.kafka_name}. ${plural(t.partition_count, "partition")}, ${t.replication_factor} replicas of each, ${bytes(size)}` +
      (isTiered ? ` local, ${bytes(t.partitions.reduce((sum, p) => sum + Number(p.stored.bytes), 0))} in the remote store.` : ".")),
    element("div", { class: "card" }, copies(state, t)),
    isTiered && element("div", { class: "card" }, stored(t)),
    element("details", { class: "card" }, element("summary", null, "Settings"), table("", ["setting", "value"], Object.entries(t.config).sort().map(([k, v]) => [k, v]), "All are as the broker sets them.")),
    records(t),
  ];
}

// copies is a map: a line for each partition, a column for each broker.
function copies(state, t) {
  const ids = [...new Set([...(state.brokers || []).map((b) => b.broker_id), ...t.partitions.flatMap((p) => p.replicas)])].sort((a, b) => a - b);
  const cell = (p, id) => {
    if (!p.replicas.includes(id)) return "";
    if (p.leader === id) return element("span", { class: "copy leads", title: "leads" }, "L");
    return p.isr.includes(id) ? element("span", { class: "copy", title: "in sync" }, "·") : element("span", { class: "copy behind", title: "behind" }, "!");
  };
  return element("table", { class: "map" }, element("caption", null, "Where the replicas are: L leads, · is in sync, ! is behind"),
    element("thead", null, element("tr", null, element("th", { scope: "col" }, "partition"), ids.map((id) => element("th", { scope: "col" }, "broker " + id)), element("th", { scope: "col" }, "next offset"), element("th", { scope: "col" }, "size"))),
    element("tbody", null, t.partitions.slice(0, mappedMax).map((p) => element("tr", null, element("th", { scope: "row" }, String(p.index), p.offline_reason && ": " + p.offline_reason),
      ids.map((id) => element("td", null, cell(p, id))), element("td", null, number(p.log_end_offset)), element("td", null, bytes(p.bytes))))));
}

// stored shows where the records of a tiered topic lie.
function stored(t) {
  const offsets = (s) => (s.start_offset === s.end_offset ? "none" : `${number(s.start_offset)} to ${number(s.end_offset - 1)}`);
  return table("In the remote store, and on the leader's disk", ["partition", "#stored offsets", "#stored", "#local start", "#local", "#to upload"],
    t.partitions.slice(0, mappedMax).map(({ index, bytes: local, stored: s }) =>
      [String(index), offsets(s), bytes(s.bytes), number(s.local_start_offset), bytes(local), bytes(s.pending_bytes)]));
}

function records(t) {
  const mine = browsed && browsed.query.topic === t.kafka_name ? browsed : null;
  const fields = [["", "all fields"], ["key", "the key"], ["value", "the value"], ["headers", "the headers"]];
  return element("section", { class: "card", "data-key": t.name },
    element("div", { class: "title" }, element("h2", null, "Records"), button("Produce a record", "produce", { topic: t.kafka_name, partitions: t.partition_count })),
    element("form", { class: "line", "data-do": "browse", "data-topic": t.kafka_name },
      field("partition", "Partition", { type: "number", min: 0, max: t.partition_count - 1, placeholder: "all", class: "short" }),
      field("from", "From: latest, earliest, an offset, an age or a time", { value: "latest", required: true }),
      field("search", "Contains", { type: "search", autocomplete: "off" }),
      element("label", null, "in", element("select", { name: "in" }, fields.map(([value, text]) => element("option", { value }, text)))),
      element("button", null, "Show")),
    mine && element("p", { class: "dim", role: "status" }, extent(mine)),
    mine && table("", ["partition", "offset", "time", "key", "value", "headers"], mine.page.records.map((r) => [String(r.partition), String(r.offset), r.time,
      content(r.key), content(r.value), r.headers.map((h) => element("div", null, h.name, "=", content(h.value)))]), mine.query.search ? "No record matches." : "There is no record from there on."),
    mine?.page.next && element("form", { "data-do": "browseOn" }, element("button", null, mine.query.search ? "Search on" : "Next page")));
}

// extent says what was read, and what was not.
function extent({ query, page, scanned, written }) {
  const [partition, offset] = (page.next || "").split(":");
  const holds = query.partition === "all" ? `All partitions hold ${plural(page.offsets, "offset")}.`
    : page.offsets === 0 ? `Partition ${query.partition} is empty.` : `Partition ${query.partition} holds offsets ${number(page.start)} to ${number(page.end - 1)}.`;
  return [
    written && `Written to partition ${written.partition} at offset ${written.offset}.`,
    holds,
    query.search && `Searched ${plural(scanned, "record")} from ${page.from}${page.next ? "" : " to the end"}.`,
    page.next && `Stopped at partition ${partition}, offset ${offset}, with ${plural(page.remaining, "offset")} to go.`,
    !page.next && page.remaining > 0 && `There was no time for all partitions: ${plural(page.remaining, "offset")} were left out. Choose one partition.`,
    page.unstable > 0 && `An open transaction hides ${plural(page.unstable, "offset")}.`,
  ].filter(Boolean).join(" ");
}

async function browse(query, scanned = 0, next = "") {
  const page = await get("/ui/records", { ...query, next });
  browsed = { query, page, scanned: scanned + page.scanned };
}

// recordOf is what the dialog holds, as the record to write.
function recordOf({ partition, key, value, tombstone, headers, schema, message }) {
  const header = (line) => (line.includes("=") ? { name: line.slice(0, line.indexOf("=")), value: line.slice(line.indexOf("=") + 1) } : { name: line, value: "" });
  return {
    partition: partition === "" ? null : Number(partition), key: key || null, value: tombstone ? null : value,
    headers: headers.split("\n").filter((line) => line.trim()).map(header), schema: schema.trim() || (message.trim() && "latest"), message: message.trim(),
  };
}

function produceCommand(topic, { partition, key, value, headers, schema, message }) {
  // By default a line is a record, and a blank one is skipped. With the format %v all of the input is the value.
  const isWhole = Boolean(value) && (value.includes("\n") || !value.trim());
  const flags = [isWhole ? ["--format", "%v"] : [], value === null ? "--tombstone" : [], value === "" ? "--raw" : [], isKnown(key) ? ["--key", key] : [],
    schema ? ["--value-schema", schema] : [], message ? ["--value-message", message] : [],
    isKnown(partition) ? ["--partition", String(partition)] : [], headers.flatMap((h) => ["--header", `${h.name}=${h.value}`])].flat();
  return `printf ${isWhole ? "%s" : "'%s\\n'"} ${shellWord(value ?? "")} | ister produce ${[topic, ...flags].map(shellWord).join(" ")}`;
}

function content(c) {
  if (!c) return element("span", { class: "dim" }, "none");
  const shown = c.hex ? c.text.length / 2 : new TextEncoder().encode(c.text).length;
  return [element("code", null, c.text), c.hex && element("span", { class: "dim" }, " (hexadecimal)"), shown < c.bytes && element("span", { class: "dim" }, ` … ${bytes(c.bytes)} in all`),
    (c.schema || c.problem) && element("span", { class: "dim" }, ` (${c.schema || "not decoded: " + c.problem})`)];
}

export const actions = {
  async seekTopics(given) {
    sought = given.sought.trim();
  },

  browse: ({ topic, partition, from, search, in: where }) => browse({ topic, partition: partition || "all", from: from.trim(), search, in: where }),

  browseOn: () => browse(browsed.query, browsed.scanned, browsed.page.next),

  async produce({ topic, partitions }) {
    const area = (name, label, rows) => element("label", null, label, element("textarea", { name, rows, spellcheck: "false" }));
    const given = await confirm({ title: "Produce a record to " + topic, goOn: "Produce it", prefix: "",
      command: (form) => produceCommand(topic, recordOf(form)),
      content: [field("key", "Key; leave it empty for none", { autocomplete: "off" }), area("value", "Value", 4), field("tombstone", "A null value (tombstone) ", { type: "checkbox" }),
        field("schema", "Schema to encode a JSON value by", { autocomplete: "off", placeholder: "latest, an id or a subject" }),
        field("message", "Protobuf message type", { autocomplete: "off", placeholder: "the schema's first" }),
        area("headers", "Headers, one name=value a line", 2), field("partition", "Partition", { type: "number", min: 0, max: partitions - 1, placeholder: "by the key" })] });
    if (!given) return;
    const written = await post("/ui/records", { topic, ...recordOf(given) });
    try {
      await browse({ topic, partition: String(written.partition), from: String(written.offset), search: "" });
      browsed.written = written;
    } catch { // The record is written, also for a user who may not read it.
      await tell("The record was written", element("p", null, `It is in partition ${written.partition} at offset ${written.offset}.`));
    }
  },

  async createTopic() {
    const given = await confirm({ title: "Create a topic", goOn: "Create it",
      command: ({ name, partitions, copies }) =>
        `topics create ${name || "NAME"} --partitions ${partitions}${copies && " --replication-factor " + copies}`,
      content: [field("name", "Name", { required: true, placeholder: "orders", autocomplete: "off" }), field("partitions", "Partitions", { type: "number", min: 1, value: 12, required: true }),
        field("copies", "Replication factor", { type: "number", min: 1, placeholder: "as the cluster sets it" })] });
    if (!given) return;
    const { topic } = await call("Topics", "CreateTopic", { name: given.name.trim(), partitions: Number(given.partitions), replication_factor: Number(given.copies) });
    location.hash = "#/topics/" + topic.name;
  },

  async addPartitions({ topic, now }) {
    const given = await confirm({ title: "Add partitions to " + topic, goOn: "Add them",
      command: ({ partitions }) => `topics add-partitions ${topic} --partitions ${partitions}`,
      content: [element("p", null, "Partitions cannot be taken away again, and keys go to other partitions from now on."), field("partitions", "How many in all", { type: "number", min: Number(now) + 1, value: Number(now) * 2, required: true })] });
    if (given) await call("Topics", "AddPartitions", { name: topic, partitions: Number(given.partitions) });
  },

  async alterTopic({ topic }) {
    const given = await confirm({ title: "Change a setting of " + topic, goOn: "Change it",
      command: ({ setting, value }) =>
        `topics alter ${topic} ${value ? `--config ${setting}=${value}` : `--delete-config ${setting || "SETTING"}`}`,
      content: [field("setting", "Setting", { required: true, placeholder: "retention.ms", autocomplete: "off" }), field("value", "Value; leave it empty for the default", { autocomplete: "off" })] });
    if (!given) return;
    const [setting, value] = [given.setting.trim(), given.value.trim()];
    await call("Topics", "AlterTopic", value === "" ? { name: topic, delete_config: [setting] } : { name: topic, config: { [setting]: value } });
  },

  async deleteTopic({ topic }) {
    const given = await confirm({ title: `Delete ${topic}?`, goOn: "Delete it", danger: true, command: "topics delete " + topic,
      content: [element("p", null, "All its records are gone then, on every broker. This cannot be undone."), field("name", "Type its name to agree", { required: true, pattern: topic.replace(/[.*+?^${}()|[\]\\/-]/g, "\\$&"), autocomplete: "off" })] });
    if (!given) return;
    await call("Topics", "DeleteTopic", { name: topic });
    location.hash = "#/topics";
  },
};
