// Consumer groups: how far they are behind, and where they go on.
import { call } from "./api.js";
import { confirm, field, shellWord } from "./dialog.js";
import { ago, button, element, isKnown, link, number, pill, shown, table, word } from "./dom.js";

export const title = "Groups";

const describedMax = 100; // groups of the list; each takes a request at every refresh
const describe = async (id) => (await call("Groups", "DescribeGroup", { group_id: id })).group;

// The list has no members, lag or coordinator. They stay unknown for a group that cannot be described.
export async function load(id) {
  if (id) return describe(id);
  const { groups } = await call("Groups", "ListGroups", {});
  return Promise.all(groups.map((g, i) => (i < describedMax ? describe(g.group_id).catch(() => g) : g)));
}

export function view(state, data, id) {
  if (id) return detail(data);
  const worstFirst = [...data].sort((a, b) => Number(b.lag || 0) - Number(a.lag || 0));
  return [element("h1", null, "Consumer groups"),
    element("div", { class: "card" }, table("", ["group", "state", "#members", "#still to read", "coordinator"],
      worstFirst.map((g) => [link("groups/" + encodeURIComponent(g.group_id), shown(g.group_id)), condition(g), number(g.coordinator ? g.members.length : null), number(g.lag), g.coordinator ? "broker " + g.coordinator : "not known"]), "No client has used a group yet."))];
}

const condition = (g) => pill(word(g.state), /^stable$/i.test(g.state) ? "good" : /^(empty|dead)$/i.test(g.state) ? "" : "warn");

function detail(g) {
  const isEmpty = g.members.length === 0;
  return [
    element("div", { class: "title" }, element("h1", null, shown(g.group_id)), condition(g), button("Reset offsets", "resetOffsets", { group: g.group_id }), isEmpty && button("Delete", "deleteGroup", { group: g.group_id })),
    element("p", { class: "dim" }, `${number(g.lag)} records are still to read. Broker ${g.coordinator} coordinates the group.`),
    element("div", { class: "card" }, table("What it has read", ["partition", "#committed", "#end", "#still to read", "committed at", "read by"],
      g.positions.map((p) => [`${p.topic} ${p.partition}`, isKnown(p.committed) ? number(p.committed) : "nothing", number(p.log_end), number(p.lag), p.committed_at ? ago(p.committed_at) : "", shown(p.member_id)]))),
    element("div", { class: "card" }, table("Members", ["member", "client", "host"], g.members.map((m) => [m.member_id, m.client_id, m.client_host].map(shown)), "It has no members now.")),
  ];
}

// target turns what a person typed into a field of ResetOffsetsRequest.
function target(typed) {
  const text = /^[+-]?\d{1,3}(,\d{3})+$/.test(typed) ? typed.replaceAll(",", "") : typed; // as the page prints offsets
  if (text === "earliest") return { to_earliest: true };
  if (text === "latest") return { to_latest: true };
  if (/^[+-]\d+$/.test(text)) return { shift_by: text.replace("+", "") };
  return /^\d+$/.test(text) ? { to_offset: text } : { to_time: text };
}

export const actions = {
  async resetOffsets({ group }) {
    const given = await confirm({ title: `Reset the offsets of ${shown(group)}`, goOn: "Show what changes",
      command: ({ to }) => `groups reset-offsets ${shellWord(shown(group))} --to ${to} --dry-run`,
      content: field("to", "earliest, latest, an offset, a time such as 2026-01-31T12:00:00Z, +N or -N", { required: true, value: "earliest" }) });
    if (!given) return;
    const request = { group_id: group, ...target(given.to.trim()) };
    const { positions } = await call("Groups", "ResetOffsets", { ...request, dry_run: true });
    const agreed = await confirm({ title: "This is what changes", goOn: "Change it",
      command: `groups reset-offsets ${shellWord(shown(group))} --to ${given.to.trim()}`,
      content: table("", ["partition", "#from", "#to"], positions.map((p) => [`${p.topic} ${p.partition}`, isKnown(p.from) ? number(p.from) : "nothing", number(p.to)])) });
    if (agreed) await call("Groups", "ResetOffsets", request);
  },

  async deleteGroup({ group }) {
    const agreed = await confirm({ title: `Delete the group ${shown(group)}?`, goOn: "Delete it", danger: true,
      command: `groups delete ${shellWord(shown(group))}`,
      content: element("p", null, "What it has read is forgotten. A client that uses the name again begins anew.") });
    if (!agreed) return;
    await call("Groups", "DeleteGroup", { group_id: group });
    location.hash = "#/groups";
  },
};
