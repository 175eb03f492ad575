// Users, their SCRAM credentials, and their roles.
import { call } from "./api.js";
import { authorizationNote, changeUser, may } from "./access.js";
import { aclsOf, aclTable } from "./acls.js";
import { commandLine, confirm, field, tell } from "./dialog.js";
import { ago, button, element, matches, named, number, searchForm, table } from "./dom.js";

export const title = "Users";

const listedMax = 500;
let search = "";

export function forget() {
  search = "";
}

export async function load({ access }) {
  if (access && !may(access, "listUsers")) return {};
  const [{ users }, { roles }] = await Promise.all([call("Access", "ListUsers"), call("Access", "ListRoles")]);
  return { users, roles };
}

const names = (list) => (list.length === 0 ? "none" : list.map((name, i) => [i > 0 && ", ", named(name)]));

export function view({ access }, { users, roles }) {
  const me = access?.enabled ? access.principal.replace("User:", "") : null;
  const heading = [element("div", { class: "title" }, element("h1", null, "Users"), me && button("Change your password", "changePassword", { name: me }),
    button("Create a user", "createUser", {}, "main")),
    access?.enabled && element("p", { class: "dim" }, "You are ", named(access.principal), ". Your roles: ", names(access.roles), ".")];
  if (!users) return [...heading, element("p", { class: "dim" }, "To see other users, you need describe on cluster.access.")];
  const found = users.filter((u) => matches(u.name, search));
  return [
    ...heading,
    authorizationNote(access),
    searchForm("Name contains", "searchUsers"),
    element("div", { class: "card" }, table("", ["user", "roles", "SASL mechanisms", "created", ""],
      found.slice(0, listedMax).map(({ name, roles: held, mechanisms, created_at: created }) => [named(name), element("div", { class: "roles" }, names(held)), mechanisms.join(", ") || "no password", ago(created),
        element("div", { class: "actions" }, aclsOf("User:" + name, "ACLs"), button("Roles", "changeRoles", { name }),
          name !== me && button("New password", "newPassword", { name }), button("Delete", "deleteUser", { name }))]),
      search ? "No user matches." : "There are no users.")),
    found.length > listedMax && element("p", { class: "dim" }, `${number(found.length - listedMax)} more users are not shown. Search to find them.`),
    element("h2", null, "Roles"),
    roles.slice(0, listedMax).map((role) => element("details", { class: "card", "data-key": role.name },
      element("summary", null, element("b", null, named(role.name)), role.summary && " " + role.summary),
      element("p", null, "Users: ", names(role.users)), aclTable(role.rules, false, "It has no ACLs."))),
  ];
}

// The boxes are named by their index, since a role can have the name of another field.
const roleBoxes = (roles, held) => element("fieldset", null, element("legend", null, "Roles"),
  roles.map((role, i) => element("label", null, element("input", { type: "checkbox", name: "role" + i, value: role.name, checked: held.includes(role.name) }), " ", named(role.name))));
const ticked = (form) => Object.entries(form).filter(([key]) => /^role\d+$/.test(key)).map(([, role]) => role);
const flags = (flag, values) => values.flatMap((value) => [flag, value]);

const passwordField = () => field("password", "Password", { type: "password", minlength: 8, autocomplete: "new-password", placeholder: "leave it empty to have one generated" });

// showPassword shows a password that the cluster has generated.
async function showPassword(answer) {
  if (!answer?.password) return;
  await tell(["The password of ", named(answer.user.name)], element("p", null, "Copy it now. The cluster does not store it, and cannot show it again."),
    element("pre", { id: "password" }, answer.password));
}

export const actions = {
  async searchUsers(given) {
    search = given.search.trim();
  },

  async createUser() {
    const { roles } = await call("Access", "ListRoles");
    await showPassword(await confirm({ title: "Create a user", goOn: "Create it",
      command: (form) => commandLine("users create", [form.name || "NAME"], [...flags("--role", ticked(form)), ...(form.password ? ["--password-file", "FILE"] : [])]),
      content: [field("name", "Name", { required: true, autocomplete: "off" }), passwordField(), roleBoxes(roles, [])],
      send: (form) => call("Access", "CreateUser", { name: form.name, password: form.password, roles: ticked(form) }) }));
  },

  async changeRoles({ name }) {
    const { roles } = await call("Access", "ListRoles");
    const held = roles.filter((role) => role.users.includes(name)).map((role) => role.name);
    const change = (form) => ({ grant: ticked(form).filter((role) => !held.includes(role)), revoke: held.filter((role) => !ticked(form).includes(role)) });
    await confirm({ title: ["The roles of ", named(name)], goOn: "Change them", content: roleBoxes(roles, held),
      command: (form) => commandLine("users alter", [name], [...flags("--grant", change(form).grant), ...flags("--revoke", change(form).revoke)]),
      send: (form) => call("Access", "AlterUser", { name, ...change(form) }) });
  },

  async newPassword({ name }) {
    await showPassword(await confirm({ title: ["A new password for ", named(name)], goOn: "Change it", danger: true,
      command: (form) => commandLine("users alter", [name], form.password ? ["--password-file", "FILE"] : ["--new-password"]),
      content: [element("p", null, "Clients can no longer authenticate with the old password."), passwordField()],
      send: ({ password }) => call("Access", "AlterUser", { name, password, new_password: !password }) }));
  },

  changePassword: ({ name }) => confirm({ title: "Change your password", goOn: "Change it", command: commandLine("users alter", [name], ["--password-file", "FILE"]),
    content: [element("p", null, "Your sessions and tokens end, and you log in again."),
      field("password", "Your present password", { type: "password", required: true, autocomplete: "current-password" }),
      field("next", "Your new password", { type: "password", required: true, minlength: 8, autocomplete: "new-password" })],
    send: ({ password, next }) => changeUser("/ui/password", { user: name, password, next }, "your password may have been changed", "try to log in with the new one") }),

  async deleteUser({ name }) {
    const agreed = await confirm({ title: ["Delete the user ", named(name), "?"], goOn: "Delete it", danger: true,
      command: commandLine("users delete", [name]), content: element("p", null, "Its password, roles, tokens and the ACLs that allow it something are deleted with it.") });
    if (agreed) await call("Access", "DeleteUser", { name });
  },
};
