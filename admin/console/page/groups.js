// Consumer groups: their members, committed offsets and lag.
import { call, get } from "./api.js";
import { rightsOn } from "./access.js";
import { choice, commandLine, confirm, field } from "./dialog.js";
import { ago, button, element, isKnown, link, named, number, pill, shown, table } from "./dom.js";

export const title = "Groups";

const describedMax = 100; // groups of the list; each takes a request at every refresh
const describe = async (id) => (await call("Groups", "DescribeGroup", { group_id: id })).group;

// The list has no members, lag or coordinator. They stay unknown for a group that cannot be described.
export async function load({ access }, id) {
  if (id) {
    const [group, may] = await Promise.all([describe(id), rightsOn(access, "group:" + id, ["read", "delete"])]);
    return { group, may };
  }
  const { groups } = await call("Groups", "ListGroups", {});
  return Promise.all(groups.map((g, i) => (i < describedMax ? describe(g.group_id).catch(() => g) : g)));
}

export function view(state, data, id) {
  if (id) return detail(data);
  const worstFirst = [...data].sort((a, b) => Number(b.lag || 0) - Number(a.lag || 0));
  return [element("h1", null, "Consumer groups"),
    element("div", { class: "card" }, table("", ["group", "type", "state", "#members", "#lag", "coordinator"],
      worstFirst.map((g) => [link("groups/" + encodeURIComponent(g.group_id), named(g.group_id)), g.type, condition(g), number(g.coordinator ? g.members.length : null), number(g.lag), g.coordinator ? "broker " + g.coordinator : "unknown"]), "There are no groups."))];
}

const condition = (g) => pill(g.state, /^stable$/i.test(g.state) ? "good" : /^(empty|dead)$/i.test(g.state) ? "" : "warn");

// whyNoReset is empty for a group whose offsets can be reset.
function whyNoReset(g, may) {
  if (!may.read) return "To reset its offsets, you need read on the group and on its topics.";
  return g.members.length > 0 ? "To reset its offsets or to delete it, stop its members first." : "";
}

function detail({ group: g, may }) {
  const topics = JSON.stringify([...new Set(g.positions.map((p) => p.topic))]);
  const obstacle = whyNoReset(g, may);
  return [
    element("div", { class: "title" }, element("h1", null, named(g.group_id)), condition(g),
      !obstacle && g.positions.length > 0 && button("Reset offsets", "resetOffsets", { group: g.group_id, topics }),
      may.delete && g.members.length === 0 && button("Delete", "deleteGroup", { group: g.group_id })),
    element("p", { class: "dim" }, `Total lag: ${number(g.lag)}. Coordinator: broker ${g.coordinator}. Type: ${g.type}. ${obstacle}`),
    element("div", { class: "card" }, table("Offsets", ["topic", "#partition", "#committed offset", "#log end offset", "#lag", "last commit", "member ID"],
      g.positions.map((p) => [link("topics/" + p.topic, p.topic), String(p.partition), isKnown(p.committed) ? number(p.committed) : "none", number(p.log_end), number(p.lag), p.committed_at ? ago(p.committed_at) : "", named(p.member_id)]), "The group has no committed offsets.")),
    element("div", { class: "card" }, table("Members", ["member ID", "client ID", "host"], g.members.map((m) => [m.member_id, m.client_id, m.client_host].map(named)), "The group has no members.")),
  ];
}

// scope is the topics of a reset, in the form of the admin API and the CLI: none for all, TOPIC, or TOPIC:0,2.
function scope({ topic, partitions }) {
  const list = partitions.replaceAll(" ", "");
  return topic ? [list ? `${topic}:${list}` : topic] : [];
}

// The CLI reads a group id in the form in which it is shown.
const resetCommand = (group, form, ...more) =>
  commandLine("groups reset-offsets", [shown(group)], ["--to", form.to.trim(), ...scope(form).flatMap((topic) => ["--topic", topic]), ...more]);

// preview has the broker read what a person typed, as the CLI does, and makes a dry run of the reset.
async function preview(group, form) {
  if (form.partitions.trim() && !form.topic) throw new Error("Choose the topic that these partitions belong to.");
  const zone = { zone: Intl.DateTimeFormat().resolvedOptions().timeZone, utc_offset: -60 * new Date().getTimezoneOffset() };
  const target = await get("/ui/reset-target", { to: form.to.trim(), ...zone });
  const request = { ...target, group_id: group, topics: scope(form) };
  const { positions } = await call("Groups", "ResetOffsets", { ...request, dry_run: true });
  return { form, request, positions };
}

export const actions = {
  async resetOffsets({ group, topics }) {
    const given = await confirm({ title: ["Reset the offsets of ", named(group)], goOn: "Preview",
      command: (form) => resetCommand(group, form, "--dry-run"),
      content: [field("to", "Reset to: earliest, latest, an offset, +N or -N, an age such as 15m, or a time such as 2026-01-31T12:00:00Z", { required: true, value: "earliest" }),
        choice("topic", "Topic", [["", "all"], ...JSON.parse(topics)]), field("partitions", "Partitions of that topic", { placeholder: "all; or such as 0,2", autocomplete: "off" })],
      send: (form) => preview(group, form) });
    if (!given) return;
    const { form, request, positions } = given;
    await confirm({ title: "The new offsets", goOn: "Reset them", command: resetCommand(group, form),
      content: table("", ["topic", "#partition", "#old offset", "#new offset"],
        positions.map((p) => [p.topic, String(p.partition), isKnown(p.from) ? number(p.from) : "none", number(p.to)]), "The group has no committed offsets."),
      send: () => call("Groups", "ResetOffsets", { ...request, previewed: positions }) });
  },

  async deleteGroup({ group }) {
    const agreed = await confirm({ title: ["Delete the group ", named(group), "?"], goOn: "Delete it", danger: true,
      command: commandLine("groups delete", [shown(group)]),
      content: element("p", null, "Its committed offsets are deleted. A consumer that uses the group ID again starts at its auto.offset.reset.") });
    if (!agreed) return;
    await call("Groups", "DeleteGroup", { group_id: group });
    location.hash = "#/groups";
  },
};
