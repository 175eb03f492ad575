// Topics: their records, partitions and configs.
import { call, get, post } from "./api.js";
import { choice, confirm, field, shellWord, tell, textArea } from "./dialog.js";
import { button, bytes, element, isKnown, link, number, pill, plural, searchForm, table } from "./dom.js";

export const title = "Topics";

const listedMax = 500;
const mappedMax = 200; // partitions in the map of replicas
let sought = ""; // what names have to contain
let browsed = null; // records looked at: {query, page, scanned, written}, or {query, error}; only {query} while they are read

export function forget() {
  sought = "";
  browsed = null;
}

export async function load(name) {
  if (!name) return (await call("Topics", "ListTopics", {})).topics;
  const { topic } = await call("Topics", "DescribeTopic", { name });
  if (browsed?.query.topic !== topic.kafka_name) readNewest(topic.kafka_name);
  return topic;
}

// readNewest reads in the background, since an offline partition must not hold up the page that shows it.
async function readNewest(topic) {
  const mine = { query: { topic, partition: "all", from: "latest", search: "" } };
  browsed = mine;
  try {
    mine.page = await get("/ui/records", mine.query);
  } catch (error) {
    mine.error = error;
  }
  if (browsed === mine) window.dispatchEvent(new Event("loaded"));
}

export function view(state, data, name) {
  if (name) return detail(state, data);
  const found = data.filter((t) => t.name.includes(sought));
  return [
    element("div", { class: "title" }, element("h1", null, "Topics"), button("Create a topic", "createTopic", {}, "main")),
    searchForm("Name contains", "seekTopics"),
    element("div", { class: "card" }, table("", ["topic", "#partitions", "#replication factor", "state"],
      found.slice(0, listedMax).map((t) => [link("topics/" + t.name, t.name), number(t.partition_count), number(t.replication_factor), condition(t)]),
      sought ? "No topic matches." : "There are no topics.")),
    found.length > listedMax && element("p", { class: "dim" }, `${number(found.length - listedMax)} more topics are not shown. Search for a part of a name to find them.`),
  ];
}

function condition(t) {
  if (t.offline_partitions > 0) return pill(plural(t.offline_partitions, "offline partition"), "bad");
  if (t.under_replicated_partitions > 0) return pill(plural(t.under_replicated_partitions, "under-replicated partition"), "warn");
  return pill("in sync", "good");
}

function detail(state, t) {
  const isTiered = t.partitions.every((p) => p.stored);
  const size = t.partitions.reduce((sum, p) => (isKnown(sum) && isKnown(p.bytes) ? sum + Number(p.bytes) : null), 0);
  return [
    element("div", { class: "title" }, element("h1", null, t.name), condition(t), button("Add partitions", "addPartitions", { topic: t.name, now: t.partition_count }),
      button("Edit a config", "alterTopic", { topic: t.name }), button("Delete", "deleteTopic", { topic: t.name })),
    element("p", { class: "dim" }, `Kafka name ${t.kafka_name}, ${plural(t.partition_count, "partition")}, replication factor ${t.replication_factor}, ` +
      `min.insync.replicas ${t.min_insync_replicas || 'not shown without describe-configs'}, ` +
      `log size ${bytes(size)}` +
      (isTiered ? ` local, ${bytes(t.partitions.reduce((sum, p) => sum + Number(p.stored.bytes), 0))} in the remote store.` : ".")),
    records(t),
    element("div", { class: "card" }, element("h2", null, "Partitions"), replicas(state, t),
      t.partitions.length > mappedMax && element("p", { class: "dim" }, `The first ${mappedMax} are shown. `, element("code", null, "ister admin topics describe"), " lists all.")),
    isTiered && element("div", { class: "card" }, stored(t)),
    element("details", { class: "card" }, element("summary", null, "Configs"), table("", ["config", "value"], Object.entries(t.config).sort().map(([k, v]) => [k, v]), "The topic overrides no default.")),
  ];
}

// replicas is a map: a line for each partition, a column for each broker.
function replicas(state, t) {
  const ids = [...new Set([...(state.brokers || []).map((b) => b.broker_id), ...t.partitions.flatMap((p) => p.replicas)])].sort((a, b) => a - b);
  const cell = (p, id) => {
    if (!p.replicas.includes(id)) return "";
    if (p.leader === id) return element("span", { class: "copy leads", title: "leader" }, "L");
    return p.isr.includes(id) ? element("span", { class: "copy", title: "follower in the ISR" }, "·") : element("span", { class: "copy behind", title: "out of sync" }, "!");
  };
  return element("table", { class: "map" }, element("caption", null, "L is the leader, · a follower in the ISR, and ! an out-of-sync replica"),
    element("thead", null, element("tr", null, element("th", { scope: "col" }, "partition"), ids.map((id) => element("th", { scope: "col" }, "broker " + id)), 
      ["ISR", "log end offset", "log size"].map((name) => element("th", { scope: "col" }, name)))),
    element("tbody", null, t.partitions.slice(0, mappedMax).map((p) => element("tr", null, element("th", { scope: "row" }, String(p.index), p.offline_reason && ": " + p.offline_reason),
      ids.map((id) => element("td", null, cell(p, id))), element("td", null, p.isr.join(", ")), element("td", null, number(p.log_end_offset)), element("td", null, bytes(p.bytes))))));
}

// stored shows where the records of a tiered topic lie.
function stored(t) {
  const offsets = (s) => (s.start_offset === s.end_offset ? "none" : `${number(s.start_offset)} to ${number(s.end_offset - 1)}`);
  return table("Tiered storage", ["partition", "#remote offsets", "#remote size", "#local log start offset", "#local size", "#upload lag"],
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
      field("from", "From: latest, earliest, offset, -N, age or time", { value: "latest", required: true }),
      field("search", "Contains", { type: "search", autocomplete: "off" }),
      choice("in", "In", fields),
      element("button", null, "Show")),
    mine?.page ? recordList(mine) : element("p", { class: "dim", role: "status" }, mine?.error ? `The records could not be read: ${mine.error.message}.` : "Reading the newest records."));
}

function recordList(mine) {
  const { query, page } = mine;
  const isNewest = page.from.toLowerCase() === "latest";
  const none = page.unknown ? "No record was found in what is known to be committed."
    : query.search ? "No record matches." : isNewest ? "There are no records." : "There are no records from that position on.";
  const row = (r) => [String(r.partition), String(r.offset), element("span", { class: "whole" }, r.time), content(r.key), content(r.value),
    r.headers.map((h) => element("div", null, h.name, "=", content(h.value)))];
  return [
    element("p", { class: "dim", role: "status" }, isNewest && page.records.length > 1 && "Newest first. ", extent(mine)),
    element("div", { class: "records" }, table("", ["partition", "offset", "timestamp", "key", "value", "headers"], (isNewest ? [...page.records].reverse() : page.records).map(row), none)),
    page.next && element("form", { "data-do": "browseOn" }, element("button", null, query.search ? "Continue the search" : "Next page")),
  ];
}

// extent says what was read, and what was not.
function extent({ query, page, scanned, written }) {
  const [partition, offset] = (page.next || "").split(":");
  const holds = page.unknown ? `Records may be missing here: ${page.unknown}.`
    : query.partition === "all" ? `All partitions hold ${plural(page.offsets, "offset")}.`
    : page.offsets === 0 ? `Partition ${query.partition} is empty.` : `Partition ${query.partition} holds offsets ${number(page.start)} to ${number(page.end - 1)}.`;
  return [
    written && `Produced to partition ${written.partition} at offset ${written.offset}.`,
    holds,
    query.search && `Searched ${plural(scanned, "record")} from ${page.from}${page.next || page.unknown ? "" : " to the end"}.`,
    page.next && `Stopped at partition ${partition}, offset ${offset}, with ${page.unknown ? "at least " : ""}${plural(page.remaining, "offset")} to go.`,
    !page.next && page.remaining > 0 && `There was no time for all partitions: ${plural(page.remaining, "offset")} were left out. Choose one partition.`,
    page.unstable > 0 && `${plural(page.unstable, "offset")} beyond the last stable offset are hidden by an open transaction.`,
  ].filter(Boolean).join(" ");
}

async function browse(query, scanned = 0, next = "") {
  const page = await get("/ui/records", { ...query, next, relative: "true" });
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
  if (!c) return element("span", { class: "dim" }, "null");
  const shown = c.hex ? c.text.length / 2 : new TextEncoder().encode(c.text).length;
  return [element("code", null, c.text), c.hex && element("span", { class: "dim" }, " (hexadecimal)"), shown < c.bytes && element("span", { class: "dim" }, ` … ${bytes(c.bytes)} in all`),
    (c.schema || c.problem) && element("span", { class: "dim" }, ` (${c.schema || "not decoded: " + c.problem})`)];
}

export const actions = {
  async seekTopics(given) {
    sought = given.search.trim();
  },

  browse: ({ topic, partition, from, search, in: where }) => browse({ topic, partition: partition || "all", from: from.trim(), search, in: where }),

  browseOn: () => browse(browsed.query, browsed.scanned, browsed.page.next),

  async produce({ topic, partitions }) {
    const given = await confirm({ title: "Produce a record to " + topic, goOn: "Produce it", prefix: "",
      command: (form) => produceCommand(topic, recordOf(form)),
      content: [field("key", "Key; leave it empty for null", { autocomplete: "off" }), textArea("value", "Value", { rows: 4 }), field("tombstone", "A null value (tombstone) ", { type: "checkbox" }),
        field("schema", "Schema to encode a JSON value by", { autocomplete: "off", placeholder: "latest, an id or a subject" }),
        field("message", "Protobuf message type", { autocomplete: "off", placeholder: "the schema's first" }),
        textArea("headers", "Headers, one name=value a line", { rows: 2 }), field("partition", "Partition", { type: "number", min: 0, max: partitions - 1, placeholder: "by the key" })] });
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
        field("copies", "Replication factor", { type: "number", min: 1, placeholder: "the cluster's default" })] });
    if (!given) return;
    const { topic } = await call("Topics", "CreateTopic", { name: given.name.trim(), partitions: Number(given.partitions), replication_factor: Number(given.copies) });
    location.hash = "#/topics/" + topic.name;
  },

  async addPartitions({ topic, now }) {
    const given = await confirm({ title: "Add partitions to " + topic, goOn: "Add them",
      command: ({ partitions }) => `topics add-partitions ${topic} --partitions ${partitions}`,
      content: [element("p", null, "The partition count cannot be decreased, and keys map to other partitions from now on."), field("partitions", "New partition count", { type: "number", min: Number(now) + 1, value: Number(now) * 2, required: true })] });
    if (given) await call("Topics", "AddPartitions", { name: topic, partitions: Number(given.partitions) });
  },

  async alterTopic({ topic }) {
    const given = await confirm({ title: "Edit a config of " + topic, goOn: "Change it",
      command: ({ setting, value }) =>
        `topics alter ${topic} ${value ? `--config ${setting}=${value}` : `--delete-config ${setting || "CONFIG"}`}`,
      content: [field("setting", "Config", { required: true, placeholder: "retention.ms", autocomplete: "off" }), field("value", "Value; leave it empty for the default", { autocomplete: "off" })] });
    if (!given) return;
    const [setting, value] = [given.setting.trim(), given.value.trim()];
    await call("Topics", "AlterTopic", value === "" ? { name: topic, delete_config: [setting] } : { name: topic, config: { [setting]: value } });
  },

  async deleteTopic({ topic }) {
    const deleted = await confirm({ title: `Delete ${topic}?`, goOn: "Delete it", danger: true, command: "topics delete " + topic,
      content: [element("p", null, "All its records are deleted, on every broker. This cannot be undone."),
        field("name", `Type ${topic} to confirm`, { required: true, autocomplete: "off" })],
      // The name is compared here and not by a pattern, since a browser ignores a pattern that it cannot parse.
      send: ({ name }) => {
        if (name.trim() !== topic) throw new Error(`You typed "${name}", and this topic is ${topic}. Nothing was deleted.`);
        return call("Topics", "DeleteTopic", { name: topic });
      } });
    if (!deleted) return;
    location.hash = "#/topics";
  },
};
