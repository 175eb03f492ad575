// Who is logged in, and what they may do.
import { element, named, withCommands } from "./dom.js";
import { get, post } from "./api.js";
import { field } from "./dialog.js";

// methods are those of the admin API that each action calls. Buttons for what somebody may not do are left out.
const methods = {
  balance: "Brokers/Rebalance", drain: "Brokers/Unload", activate: "Brokers/Activate", uncordon: "Brokers/Uncordon",
  addBroker: "Cluster/AddNode", promote: "Cluster/PromoteNode", transfer: "Cluster/TransferLeadership", remove: "Cluster/RemoveNode",
  createTopic: "Topics/CreateTopic", addPartitions: "Topics/AddPartitions", alterTopic: "Topics/AlterTopic", deleteTopic: "Topics/DeleteTopic",
  resetOffsets: "Groups/ResetOffsets", deleteGroup: "Groups/DeleteGroup", cancelOperation: "Operations/CancelOperation",
  replaceBroker: "Cluster/Decommission", cancelDecommission: "Cluster/Decommission", throttle: "Operations/ThrottleMoves", keepVoters: "Cluster/SetVoters",
  listAcls: "Access/ListRules", listUsers: "Access/ListUsers", changePassword: "Access/AlterUser", showRecord: "Access/GetAccess",
  addAcl: "Access/ChangeRules", removeAcl: "Access/ChangeRules", checkAccess: "Access/Explain",
  createUser: "Access/CreateUser", deleteUser: "Access/DeleteUser",
  changeRoles: "Access/CreateUser", newPassword: "Access/CreateUser", // Everybody may call AlterUser, but only for their own password.
  setDefaultCompatibility: "BrokerConfig/AlterBrokerConfig", // which needs the same right
  // rightsOn decides these for each topic.
  produce: "Access/Explain", registerSchema: "Access/Explain", setCompatibility: "Access/Explain", deleteSchema: "Access/Explain",
};

// may takes the access of the state, which is null while there is no controller to make a change.
export function may(access, action) {
  if (!methods[action]) return true;
  if (!access) return methods[action].startsWith("Groups/"); // Their coordinators make these.
  return access.may.includes("/ister.admin.v1." + methods[action].replace("/", "Service/"));
}

// rightsOn says for each of some operations of ACLs whether the user may do it with a resource such as topic:orders.
export async function rightsOn(access, resource, operations) {
  if (!access?.enabled) return Object.fromEntries(operations.map((operation) => [operation, true]));
  return get("/ui/rights", [["resource", resource], ...operations.map((operation) => ["action", operation])]);
}

// A channel delivers to every other object of its name, so each tab of this console hears the sender, its own too.
const channelName = "user";
const announcer = new BroadcastChannel(channelName);
const listener = new BroadcastChannel(channelName);
export const onChangeOfUser = (handle) => listener.addEventListener("message", handle);

// changeUser posts something that begins or ends a session.
export async function changeUser(path, content, ...ifLost) {
  await post(path, content, ...ifLost);
  announcer.postMessage(null);
}

export const loginForm = (error) => [
  element("h1", null, "Log in"),
  // The form keeps its place when this comes or goes. Otherwise it would be made anew, without what was typed.
  element("p", null, error.reason !== "LOGIN_REQUIRED" && "Your session has ended: it has expired, or your user or its password has changed."),
  element("form", { class: "line", "data-do": "login" },
    field("user", "User", { required: true, autocomplete: "username" }),
    field("password", "Password", { required: true, type: "password", autocomplete: "current-password" }),
    element("button", { class: "main" }, "Log in")),
];

// who shows the user, with a way out.
export const who = (access) =>
  access && access.enabled && [element("span", { class: "dim who" }, named(access.principal.replace("User:", ""))), " ", element("button", { type: "button", "data-do": "logout" }, "Log out")];

export const authorizationNote = (access) => access && !access.enabled && element("p", { class: "card warning" },
  "Authorization is off, so ACLs are not enforced. An admin who has logged in turns it on with ", withCommands("`ister admin access enable`"), ".");

export const actions = {
  login: ({ user, password }) => changeUser("/ui/login", { user, password }, "you may not be logged in", "try again"),
  logout: () => changeUser("/ui/logout", {}, "you may still be logged in", "try again"),
};
