// ACLs: which principal may do what, and which ACL decides a request.
import { call } from "./api.js";
import { authorizationNote, may } from "./access.js";
import { choice, commandLine, confirm, field, tell } from "./dialog.js";
import { button, element, link, matches, named, number, pill, searchForm, table, withCommands } from "./dom.js";

export const title = "ACLs";

const listedMax = 500;
const operations = ["read", "write", "create", "delete", "alter", "describe", "alter-configs", "describe-configs", "idempotent-write", "cluster-action", "all"];
const resourceTypes = ["topic", "group", "transactional-id", "cluster", "cluster.node", "cluster.controller", "cluster.placement", "cluster.access"];
let search = "";

export function forget() {
  search = "";
}

// The argument is a principal, whose ACLs are then the only ones. Who may not list ACLs can still check their own access.
export const load = ({ access }, principal) => (access && !may(access, "listAcls") ? {} : call("Access", "ListRules", { principal }));

export const aclsOf = (principal, text) => link("acls/" + encodeURIComponent(principal), text);

export function view(state, { rules }, principal) {
  const heading = element("div", { class: "title" }, element("h1", null, "ACLs", principal && [" of ", named(principal)]),
    button("Add an ACL", "addAcl", { principal }, "main"), button("Check access", "checkAccess", { principal }));
  if (!rules) return [heading, element("p", { class: "dim" }, "To see ACLs, you need describe on cluster.access.")];
  const found = rules.filter((r) => [r.principal, r.effect, r.action, r.resource, r.host].some((text) => matches(text, search)));
  return [
    heading,
    authorizationNote(state.access),
    element("p", { class: "dim" }, "A deny wins over every allow. The ACLs of the built-in roles are under ", link("users", "Users"), ".",
      principal && [" Those for ", element("code", null, "User:*"), " and for a user's roles apply too: ", link("acls", "show all"), "."]),
    searchForm("A field contains", "searchAcls"),
    element("div", { class: "card" }, aclTable(found.slice(0, listedMax), may(state.access, "removeAcl"), search ? "No ACL matches." : "There are no ACLs.")),
    found.length > listedMax && element("p", { class: "dim" }, `${number(found.length - listedMax)} more ACLs are not shown. Search to find them.`),
  ];
}

// pattern splits the resource of the admin API, such as topic:orders-*, into Kafka's three parts.
function pattern({ resource, literal }) {
  const [type, ...rest] = resource.split(":");
  const name = rest.join(":");
  const isPrefixed = !literal && name.length > 1 && name.endsWith("*");
  return [type, named(isPrefixed ? name.slice(0, -1) : name), isPrefixed ? "prefixed" : "literal"];
}

export const aclTable = (rules, isRemovable, empty) =>
  table("", ["principal", "permission", "operation", "resource type", "resource name", "pattern type", "host", ...(isRemovable ? [""] : [])],
    rules.map((r) => [named(r.principal), pill(r.effect, r.effect === "deny" ? "bad" : "good"), r.action, ...pattern(r), r.host || "*",
      ...(isRemovable ? [button("Remove", "removeAcl", { rule: JSON.stringify(r) })] : [])]), empty);

const requestFields = (principal, nameLabel) => [
  field("principal", "Principal", { required: true, value: principal, placeholder: "User:anna, Role:payments or User:*", autocomplete: "off" }),
  choice("action", "Operation", operations), choice("type", "Resource type", resourceTypes),
  field("name", nameLabel, { placeholder: "orders; none for the cluster", autocomplete: "off" }),
];

const ruleOf = ({ principal, action, type, name, host }) =>
  ({ principal, action, resource: type.startsWith("cluster") && !name ? type : `${type}:${name}`, host: host.trim() });
const words = (r) => [r.principal || "PRINCIPAL", r.action, r.resource];
const hostFlag = (r) => (r.host ? ["--from", r.host] : []);

export const actions = {
  async searchAcls(given) {
    search = given.search.trim();
  },

  async addAcl({ principal }) {
    const added = await confirm({ title: "Add an ACL", goOn: "Add it",
      command: (form) => commandLine("acls " + form.effect, words(ruleOf(form)), hostFlag(ruleOf(form))),
      content: [choice("effect", "Permission", ["allow", "deny"]), requestFields(principal, "Resource name: orders-* is a prefix, and * is all"),
        field("host", "Host", { placeholder: "any; or an IP address, or a range such as 10.0.0.0/8", autocomplete: "off" })],
      send: (form) => call("Access", "ChangeRules", { add: [{ effect: form.effect, ...ruleOf(form) }], is_typed: true }) });
    if (!added?.warnings?.length) return;
    await tell("The ACL was added, with a warning", added.warnings.map((f) => element("p", null, withCommands(`${f.message}; ${f.remedy}.`))));
  },

  // Without is_typed the names count letter by letter, so that no ACL but the listed one is removed.
  async removeAcl({ rule: listed }) {
    const rule = JSON.parse(listed);
    const agreed = await confirm({ title: "Remove this ACL?", goOn: "Remove it", danger: true, content: aclTable([rule], false),
      command: commandLine("acls remove", [rule.effect, ...words(rule)], [...hostFlag(rule), ...(rule.literal ? ["--literal"] : [])]) });
    if (agreed) await call("Access", "ChangeRules", { remove: [rule] });
  },

  async checkAccess({ principal }, { access }) {
    const decision = await confirm({ title: "Check access", goOn: "Check",
      command: (form) => commandLine("access explain", words(ruleOf(form)), hostFlag(ruleOf(form))),
      content: [requestFields(principal || (access?.enabled ? access.principal : ""), "Resource name"),
        field("host", "Host", { placeholder: "any; or an IP address", autocomplete: "off" })],
      send: (form) => call("Access", "Explain", ruleOf(form)) });
    if (!decision) return;
    await tell(decision.allowed ? "Allowed" : "Denied",
      decision.rule ? [element("p", null, "This ACL decides:"), aclTable([decision.rule], false)] : element("p", null, "No ACL allows it."),
      authorizationNote(decision));
  },
};
