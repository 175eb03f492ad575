// Topics: their records, partitions and configs.
import { call, get, newID, post } from "./api.js";
import { rightsOn } from "./access.js";
import { choice, commandLine, confirm, field, shellWord, tell, textArea } from "./dialog.js";
import { button, bytes, clock, element, exact, isKnown, link, named, number, pill, plural, searchForm, table } from "./dom.js";

export const title = "Topics";

const listedMax = 500;
const mappedMax = 200; // partitions in the map of replicas
const countMax = 2 ** 31 - 1; // of the admin API's fields; the cluster has lower limits of its own
const internalTopics = ["__consumer_offsets", "__transaction_state", "__ister_schemas"];
let sought = ""; // what names have to contain
let browsed = null; // records looked at: {query, page, readAt, scanned, written}, or {query, error}; only {query} while they are read
let browsedID = ""; // of their topic; one that is deleted and created again has another

export function forget() {
  sought = "";
  browsed = null;
  browsedID = "";
}

export async function load({ access }, name) {
  if (!name) return (await call("Topics", "ListTopics", {})).topics;
  const address = location.hash;
  const { topic } = await call("Topics", "DescribeTopic", { name });
  const may = await rightsOn(access, "topic:" + topic.kafka_name, ["read", "write", "alter", "alter-configs", "delete"]);
  if (may.read && browsedID !== topic.topic_id && location.hash === address) {
    browsedID = topic.topic_id;
    readNewest(topic.kafka_name);
  }
  return { topic, may };
}

// readNewest reads in the background, since an offline partition must not hold up the page that shows it.
async function readNewest(topic) {
  const mine = { query: { topic, partition: "all", from: "latest", search: "" } };
  browsed = mine;
  try {
    mine.page = await get("/ui/records", mine.query);
    mine.readAt = Date.now();
  } catch (error) {
    mine.error = error;
  }
  if (browsed === mine) window.dispatchEvent(new Event("loaded"));
}

export function view(state, data, name) {
  if (name) return detail(state, data);
  const found = data.filter((t) => t.name.includes(sought) || t.kafka_name.includes(sought));
  return [
    element("div", { class: "title" }, element("h1", null, "Topics"), button("Create a topic", "createTopic", {}, "main")),
    searchForm("Name contains", "seekTopics"),
    element("div", { class: "card" }, table("", ["topic", "Kafka name", "#partitions", "#replication factor", "state"],
      found.slice(0, listedMax).map((t) => [link("topics/" + t.name, t.name), t.kafka_name, number(t.partition_count), number(t.replication_factor), condition(t)]),
      sought ? "No topic matches." : "There are no topics.")),
    found.length > listedMax && element("p", { class: "dim" }, `${number(found.length - listedMax)} more topics are not shown. Search for a part of a name to find them.`),
  ];
}

function condition(t) {
  if (t.offline_partitions > 0) return pill(plural(t.offline_partitions, "offline partition"), "bad");
  if (t.under_replicated_partitions > 0) return pill(plural(t.under_replicated_partitions, "under-replicated partition"), "warn");
  return pill("in sync", "good");
}

function detail(state, { topic: t, may }) {
  const isInternal = internalTopics.includes(t.kafka_name);
  const isOwn = !t.follows && !isInternal; // The cluster writes a standby and an internal topic.
  const isTiered = t.partitions.every((p) => p.stored);
  const size = t.partitions.reduce((sum, p) => (isKnown(sum) && isKnown(p.bytes) ? sum + Number(p.bytes) : null), 0);
  return [
    element("div", { class: "title" }, element("h1", null, t.name), condition(t),
      may.alter && isOwn && button("Add partitions", "addPartitions", { topic: t.name, now: t.partition_count }),
      may["alter-configs"] && !isInternal && button("Edit a config", "alterTopic", { topic: t.name }),
      may.delete && !isInternal && button("Delete", "deleteTopic", { topic: t.name })),
    element("p", { class: "dim" }, `Kafka name ${t.kafka_name}, ${plural(t.partition_count, "partition")}, replication factor ${t.replication_factor}, ` +
      `min.insync.replicas ${t.min_insync_replicas || 'not shown without describe-configs'}, ` +
      `log size ${bytes(size)}` +
      (isTiered ? ` local, ${bytes(t.partitions.reduce((sum, p) => sum + Number(p.stored.bytes), 0))} in the remote store.` : ".")),
    records(t, may.read, may.write && isOwn),
    element("div", { class: "card" }, element("h2", null, "Partitions"), replicas(state, t),
      t.partitions.length > mappedMax && element("p", { class: "dim" }, `The first ${mappedMax} are shown. `, element("code", null, "ister admin topics describe"), " lists all.")),
    isTiered && element("div", { class: "card" }, stored(t)),
    element("details", { class: "card" }, element("summary", null, "Configs"), table("", ["config", "value"], Object.entries(t.config).sort().map(([k, v]) => [k, named(v)]), "The topic overrides no default.")),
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

function records(t, mayRead, mayWrite) {
  const mine = browsed && browsed.query.topic === t.kafka_name ? browsed : null;
  const fields = [["", "all fields"], ["key", "the key"], ["value", "the value"], ["headers", "the headers"]];
  const heading = element("div", { class: "title" }, element("h2", null, "Records"),
    mayWrite && button("Produce a record", "produce", { topic: t.kafka_name, partitions: t.partition_count }));
  if (!mayRead) return element("section", { class: "card" }, heading, element("p", { class: "dim" }, "You may not read the records of this topic."));
  return element("section", { class: "card", "data-key": t.topic_id },
    heading,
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
  const none = !page.whole ? "No record was found in what could be read."
    : query.search ? "No record matches." : isNewest ? "There are no records." : "There are no records from that position on.";
  const isCut = (r) => [r.key, r.value, ...r.headers.map((h) => h.value)].some((c) => c && shownBytes(c) < c.bytes);
  const whole = (r) => isCut(r) && [" ", button("Show all", "showRecord", { topic: query.topic, partition: r.partition, offset: r.offset })];
  const row = (r) => [String(r.partition), String(r.offset), timestamp(r), content(r.key), [content(r.value), whole(r)], headerList(r)];
  return [
    element("p", { class: "dim", role: "status" }, !page.whole && [pill("incomplete", "warn"), " "],
      isNewest && page.records.length > 1 && "Newest first. ", extent(mine), ` Read at ${clock(mine.readAt)}.`),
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
    query.search && `Searched ${plural(scanned, "record")} from ${page.from}${page.next || !page.whole ? "" : " to the end"}.`,
    page.next && `Stopped at partition ${partition}, offset ${offset}, with ${page.unknown ? "at least " : ""}${plural(page.remaining, "offset")} to go.`,
    !page.next && page.remaining > 0 && `There was no time for all partitions: ${plural(page.remaining, "offset")} were left out. Choose one partition.`,
    page.unstable > 0 && `${plural(page.unstable, "offset")} beyond the last stable offset are hidden by an open transaction.`,
  ].filter(Boolean).join(" ");
}

async function browse(query, scanned = 0, next = "") {
  const page = await get("/ui/records", { ...query, next, relative: "true" });
  browsed = { query, page, readAt: Date.now(), scanned: scanned + page.scanned };
}

const headerLines = (text) => text.split("\n").filter((line) => line.trim());

function produce(topic, form) {
  const wrong = headerLines(form.headers).find((line) => line.indexOf("=") < 1);
  if (wrong) throw new Error(`Headers: got "${wrong}", expected name=value. Nothing was written.`);
  return post("/ui/records", { id: newID(), topic, ...recordOf(form) }, "the record may have been written", "read the topic before you produce it again");
}

// recordOf is what the dialog holds, as the record to write.
function recordOf({ partition, key, value, tombstone, headers, schema, message }) {
  const header = (line) => (line.includes("=") ? { name: line.slice(0, line.indexOf("=")), value: line.slice(line.indexOf("=") + 1) } : { name: line, value: "" });
  return {
    partition: partition === "" ? null : Number(partition), key: key || null, value: tombstone ? null : value,
    headers: headerLines(headers).map(header), schema: schema.trim() || (message.trim() && "latest"), message: message.trim(),
  };
}

function produceCommand(topic, { partition, key, value, headers, schema, message }) {
  // By default a line is a record, and a blank one is skipped. With the format %v all of the input is the value.
  const isWhole = Boolean(value) && (value.includes("\n") || !value.trim());
  const flags = [isWhole ? ["--format", "%v"] : [], value === null ? "--tombstone" : [], value === "" ? "--raw" : [], isKnown(key) ? ["--key", key] : [],
    schema ? ["--value-schema", schema] : [], message ? ["--value-message", message] : [],
    isKnown(partition) ? ["--partition", String(partition)] : [], headers.flatMap((h) => ["--header", `${h.name}=${h.value}`])].flat();
  return `printf ${isWhole ? "%s" : "'%s\\n'"} ${shellWord(value ?? "")} | ${commandLine("ister produce", [topic], flags)}`;
}

const shownBytes = (c) => (c.hex ? c.text.length / 2 : new TextEncoder().encode(c.text).length);

function content(c) {
  if (!c || c.bytes === 0) return element("i", { class: "dim" }, c ? "empty" : "null");
  const notes = [c.hex && "(hexadecimal)", shownBytes(c) < c.bytes && `… ${bytes(c.bytes)} in all`, c.schema && `(${c.schema})`, c.problem && `(not decoded: ${c.problem})`];
  return [element("code", null, exact(c.text)), notes.filter(Boolean).map((note) => element("span", { class: "dim" }, " ", note))];
}

const headerList = (r) => r.headers.map((h) => element("div", null, exact(h.name), "=", content(h.value)));
const timestamp = (r) => [element("span", { class: "whole" }, r.time || "unknown"), r.time_note && element("div", { class: "remark" }, r.time_note)];

export const actions = {
  async seekTopics(given) {
    sought = given.search.trim();
  },

  browse: ({ topic, partition, from, search, in: where }) => browse({ topic, partition: partition || "all", from: from.trim(), search, in: where }),

  browseOn: () => browse(browsed.query, browsed.scanned, browsed.page.next),

  async showRecord({ topic, partition, offset }) {
    const { records: [r] } = await get("/ui/records", { topic, partition, from: offset, limit: 1, whole: true });
    if (r?.offset !== Number(offset)) throw new Error("This record has been deleted since it was read.");
    const parts = { key: content(r.key), value: content(r.value), headers: headerList(r) };
    await tell(`Partition ${partition}, offset ${offset}`, element("dl", null, Object.entries(parts).map(([name, part]) => [element("dt", null, name), element("dd", null, part)])));
  },

  async produce({ topic, partitions }) {
    const written = await confirm({ title: "Produce a record to " + topic, goOn: "Produce it", prefix: "",
      command: (form) => produceCommand(topic, recordOf(form)), send: (form) => produce(topic, form),
      content: [field("key", "Key; leave it empty for null", { autocomplete: "off" }), textArea("value", "Value", { rows: 4 }), field("tombstone", "A null value (tombstone) ", { type: "checkbox" }),
        field("schema", "Schema to encode a JSON value by", { autocomplete: "off", placeholder: "latest, an id or a subject" }),
        field("message", "Protobuf message type", { autocomplete: "off", placeholder: "the schema's first" }),
        textArea("headers", "Headers, one name=value a line", { rows: 2 }), field("partition", "Partition", { type: "number", min: 0, max: partitions - 1, placeholder: "by the key" })] });
    if (!written) return;
    try {
      await browse({ topic, partition: String(written.partition), from: String(written.offset), search: "" });
      browsed.written = written;
    } catch { // The record is written, also for a user who may not read it.
      await tell("The record was written", element("p", null, `It is in partition ${written.partition} at offset ${written.offset}.`));
    }
  },

  async createTopic() {
    const created = await confirm({ title: "Create a topic", goOn: "Create it",
      command: ({ name, partitions, copies }) =>
        commandLine("topics create", [name.trim() || "NAME"], ["--partitions", partitions, ...(copies ? ["--replication-factor", copies] : [])]),
      content: [field("name", "Name", { required: true, placeholder: "orders", autocomplete: "off" }), field("partitions", "Partitions", { type: "number", min: 1, max: countMax, value: 12, required: true }),
        field("copies", "Replication factor", { type: "number", min: 1, max: countMax, placeholder: "the cluster's default" })],
      send: ({ name, partitions, copies }) => call("Topics", "CreateTopic", { name: name.trim(), partitions: Number(partitions), replication_factor: Number(copies) }) });
    if (created) location.hash = "#/topics/" + created.topic.name;
  },

  addPartitions: ({ topic, now }) => confirm({ title: "Add partitions to " + topic, goOn: "Add them",
    command: ({ partitions }) => commandLine("topics add-partitions", [topic], ["--partitions", partitions]),
    content: [element("p", null, "The partition count cannot be decreased, and keys map to other partitions from now on."),
      field("partitions", "New partition count", { type: "number", min: Number(now) + 1, max: countMax, value: Number(now) * 2, required: true })],
    send: ({ partitions }) => call("Topics", "AddPartitions", { name: topic, partitions: Number(partitions) }) }),

  alterTopic({ topic }) {
    const change = (form) => [form.setting.trim(), form.value.trim()];
    const flags = ([setting, value]) => (value ? ["--config", `${setting}=${value}`] : ["--delete-config", setting || "CONFIG"]);
    const request = ([setting, value]) => (value ? { config: { [setting]: value } } : { delete_config: [setting] });
    return confirm({ title: "Edit a config of " + topic, goOn: "Change it",
      command: (form) => commandLine("topics alter", [topic], flags(change(form))),
      content: [field("setting", "Config", { required: true, placeholder: "retention.ms", autocomplete: "off" }), field("value", "Value; leave it empty for the default", { autocomplete: "off" })],
      send: (form) => call("Topics", "AlterTopic", { name: topic, ...request(change(form)) }) });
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
