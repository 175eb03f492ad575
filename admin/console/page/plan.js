// Plans: what an operation would do is shown first, and started only as shown.
import { call, Refused } from "./api.js";
import { confirm, tell } from "./dialog.js";
import { bytes, element, withCommands, isKnown, number, plural, table } from "./dom.js";
import * as loads from "./load.js";

const shownMoves = 50;

// propose asks for a plan, shows it, and starts the operation when the person agrees. The plan's revision goes with it,
// so that the broker refuses when the cluster has changed since. It returns the plan and the operation, or null.
// With needsMoves, a plan without moves is not started.
export async function propose({ title, service, method, request, command, goOn, needsMoves }) {
  const { plan } = await call(service, method, { ...request, dry_run: true });
  if (plan.moves.length === 0 && needsMoves) {
    requireWhole(plan);
    await tell(title, element("p", null, "There is nothing to move."), findings(plan));
    return null;
  }
  const fenced = `${command} --placement-revision ${plan.placement_revision}`;
  if (!(await confirm({ title, content: view(plan), command: fenced, goOn: goOn || "Start" }))) return null;
  const { operation } = await call(service, method, { ...request, placement_revision: plan.placement_revision });
  return { plan, operation };
}

// requireWhole throws for a rebalance that leaves partitions out, as RebalanceResult of Go's package ops does.
export function requireWhole(plan) {
  const skipped = plan.findings?.find((f) => ["MIN_ISR_AT_RISK", "NOT_IN_SYNC"].includes(f.code));
  if (!skipped) return;
  throw new Refused(`the rebalance leaves partitions out: in ${skipped.object}, ${skipped.message}`,
    { extent: "partly", reason: "REBALANCE_INCOMPLETE", advice: skipped.remedy, steps: skipped.steps });
}

export function view(plan) {
  return [
    element("p", null, `Replica reassignments: ${number(plan.replica_moves)} (${bytes(plan.bytes_moved)}). ` +
      (plan.bytes_stored ? `${bytes(plan.bytes_stored)} stay in the remote store. ` : "") +
      `Leader changes: ${number(plan.leader_moves)}. Partitions stay available meanwhile.`),
    findings(plan),
    loads.view(plan.before?.brokers || [], plan.after?.brokers || []),
    balances(plan.before, plan.after),
    element("details", null, element("summary", null, plural(plan.moves.length, "move")),
      table("", ["partition", "current replicas", "target replicas"], plan.moves.slice(0, shownMoves).map((m) => [`${m.topic}-${m.partition}`, m.from.join(", "), m.to.join(", ")])),
      plan.moves.length > shownMoves && element("p", { class: "dim" }, `and ${number(plan.moves.length - shownMoves)} more`)),
  ];
}

function findings(plan) {
  const found = plan.findings || [];
  return found.length > 0 && table("Findings", ["object", "reason", "what to do"], found.map((f) => [f.object, f.message, element("span", null, withCommands(f.remedy, f.steps))]));
}

function balances(before, after) {
  const then = new Map((after?.brokers || []).map((b) => [b.broker_id, b]));
  const ids = [...new Set([...(before?.brokers || []).map((b) => b.broker_id), ...then.keys()])].sort((a, b) => a - b);
  const now = new Map((before?.brokers || []).map((b) => [b.broker_id, b]));
  const change = (a, b) => `${isKnown(a) ? a : "none"} → ${isKnown(b) ? b : "none"}`;
  return table("Leaders and replicas per broker, before and after", ["broker", "#leaders", "#replicas"],
    ids.map((id) => [String(id), change(now.get(id)?.leaders, then.get(id)?.leaders), change(now.get(id)?.replicas, then.get(id)?.replicas)]));
}
