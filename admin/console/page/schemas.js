// The schema registry: subjects, their versions, and their compatibility levels.
import { get, post } from "./api.js";
import { may } from "./access.js";
import { choice, commandLine, confirm, field, textArea } from "./dialog.js";
import { button, element, link, named, number, pill, searchForm, table, visible } from "./dom.js";

export const title = "Schemas";

const levels = ["BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE", "NONE"];
const keptFor = 10_000; // milliseconds; a list costs the registry two requests for each subject
let search = "";
let latest = null; // {key, at, data}

export function forget() {
  search = "";
  latest = null;
}

export async function load(state, subject, query) {
  const parameters = subject ? { subject, version: query.get("version") || "" } : { search };
  const key = JSON.stringify(parameters);
  if (latest?.key !== key || Date.now() - latest.at > keptFor) latest = { key, at: Date.now(), data: get("/ui/schemas", parameters) };
  return latest.data;
}

const path = (subject, version) => "schemas/" + encodeURIComponent(subject) + (version ? "?version=" + version : "");

export function view(state, data, subject) {
  if (subject) return detail(data);
  return [
    element("div", { class: "title" }, element("h1", null, "Schemas"),
      state.access?.may_write !== false && button("Register a schema", "registerSchema", {}, "main"),
      may(state.access, "setDefaultCompatibility") && button("Set default compatibility", "setCompatibility", { level: data.compatibility })),
    element("p", { class: "dim" }, `The default compatibility is ${data.compatibility}, and the mode is ${data.mode}.`,
      state.access?.enabled && " Only the subjects of topics that you may describe are listed."),
    data.address === "" && element("p", { class: "card" }, "This broker's schema registry port is off; ", element("code", null, "--schema-registry-addr"),
      " opens it. Serializers can also use ", element("code", null, location.origin + "/schema-registry"), "."),
    searchForm("Subject contains", "searchSubjects"),
    element("div", { class: "card" }, table("", ["subject", "type", "#latest version", "#schema ID", "compatibility"],
      data.subjects.map((s) => [link(path(s.subject), named(s.subject)), s.type, String(s.version), String(s.id), s.compatibility]),
      search ? "No subject matches." : "There are no subjects.")),
    data.matches > data.subjects.length && element("p", { class: "dim" }, `${number(data.matches - data.subjects.length)} more subjects are not shown. Search for a part of a name to find them.`),
  ];
}

function detail(s) {
  const subject = s.subject;
  return [
    element("div", { class: "title" }, element("h1", null, named(subject)), pill(s.type),
      s.may.write && button("Register a new version", "registerSchema", { subject }),
      s.may["alter-configs"] && button("Set compatibility", "setCompatibility", { subject, level: s.compatibility }),
      s.may.delete && button("Delete subject", "deleteSchema", { subject })),
    element("p", { class: "dim" }, `Compatibility is ${s.compatibility}, and the mode is ${s.mode}.`),
    element("nav", { class: "versions", "aria-label": "Versions" }, element("span", { class: "dim" }, "Versions"),
      s.versions.map((v) => element("a", { href: "#/" + path(subject, v), "aria-current": v === s.version && "true" }, String(v)))),
    element("section", { class: "card" },
      element("div", { class: "title" }, element("h3", null, `Version ${s.version}${s.version === s.versions.at(-1) ? " (latest)" : ""}, schema ID ${s.id}`),
        s.may.delete && s.versions.length > 1 && button("Delete version", "deleteSchema", { subject, version: s.version })),
      element("pre", { id: "schema" }, visible(s.text))),
    s.references.length > 0 && element("div", { class: "card" }, table("References", ["name", "subject", "#version"],
      s.references.map((r) => [named(r.name), link(path(r.subject, r.version), named(r.subject)), String(r.version)]))),
  ];
}

async function change(request) {
  try {
    return await post("/ui/schemas", request);
  } finally {
    latest = null;
  }
}

export const actions = {
  async searchSubjects(given) {
    search = given.search.trim();
  },

  // A new version begins as a copy of the one that is shown, and keeps its references.
  async registerSchema({ subject }, state) {
    const { type = "AVRO", text = "", references = [] } = subject ? await load(state, subject, new URLSearchParams(location.hash.split("?")[1])) : {};
    await confirm({ title: subject ? ["Register a new version of ", named(subject)] : "Register a schema", goOn: "Register",
      command: (form) => commandLine("schemas register", [subject || form.subject || "SUBJECT", "FILE"],
        ["--type", form.type.toLowerCase(), ...references.flatMap((r) => ["--reference", `${r.name}=${r.subject}:${r.version}`])]),
      content: [!subject && field("subject", "Subject", { required: true, placeholder: "orders-value", autocomplete: "off" }),
        choice("type", "Type", ["AVRO", "PROTOBUF", "JSON"], type), textArea("text", "Schema", { rows: 14, required: true }, text)],
      async send(form) {
        const name = subject || form.subject;
        const { version } = await change({ action: "register", subject: name, type: form.type, text: form.text, references });
        location.hash = "#/" + path(name, version);
      } });
  },

  async setCompatibility({ subject = "", level }) {
    await confirm({ title: subject ? ["Set the compatibility of ", named(subject)] : "Set the default compatibility", goOn: "Set it",
      command: (form) => commandLine("schemas config", subject ? [subject] : [], form.level ? ["--set", form.level] : ["--unset"]),
      content: choice("level", "Compatibility level", [...levels, ["", subject ? "the registry's default" : "the default, BACKWARD"]], level),
      send: (form) => change({ action: "compatibility", subject, compatibility: form.level }) });
  },

  async deleteSchema({ subject, version }) {
    const agreed = await confirm({ title: [version ? `Delete version ${version} of ` : "Delete the subject ", named(subject), "?"], goOn: "Delete it", danger: true,
      command: commandLine("schemas delete", [subject], version ? ["--version", version] : []),
      content: element("p", null, "This is a soft delete: records that carry the schema ID can still be read and written.") });
    if (!agreed) return;
    await change({ action: "delete", subject, version: Number(version || 0) });
    location.hash = "#/" + (version ? path(subject) : "schemas");
  },
};
