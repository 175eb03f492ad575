// Calls of this broker: the admin API, which sends changes on to the controller, and the console's own paths.

// Refused is an answer that says no. It keeps the reason, what to do about it, and all that stands in the way.
export class Refused extends Error {
  constructor(message, refusal) {
    super(message);
    this.reason = refusal.reason || "";
    this.advice = refusal.advice || "";
    this.steps = refusal.steps || [];
    this.blockers = refusal.blockers || [];
    // extent is "partly" or "unknown" for work that may not be whole, as in client.Result of Go. Without one, nothing was done.
    this.extent = refusal.extent || (this.reason === "OUTCOME_UNKNOWN" ? "unknown" : "");
  }
}

// The headers by which a change happens once; the Go client's repeat.go does the same.
const idHeader = "Ister-Request-Id";
const ageHeader = "Ister-Request-Age";
const repeatFor = 30_000; // milliseconds

// The deadlines of one request, in milliseconds. The broker gives a read, and its own paths, 10 s.
const readDeadline = 15_000;
const changeDeadline = 30_000;

// The API's methods without side effects begin with one of these words.
const isRead = (method) => /^(Get|List|Describe|Explain|Preflight|Check|Probe|Read|Verify)/.test(method);

export const pause = (milliseconds) => new Promise((done) => setTimeout(done, milliseconds));

export const newID = () => Array.from(crypto.getRandomValues(new Uint8Array(16)), (b) => b.toString(16).padStart(2, "0")).join("");

// inDoubt is the error of a change that was sent, and whose answer is missing.
const inDoubt = (error, what, advice) => (error.extent ? error
  : new Refused(`${what}: ${error.message}`, { reason: "OUTCOME_UNKNOWN", advice }));
const lookFirst = "look at the present state before you repeat it";

// call("Brokers", "Rebalance", {dry_run: true}) calls a method of the admin API. A change whose answer is lost is
// repeated with its request id, if the cluster keeps results.
export async function call(service, method, request) {
  const deadline = isRead(method) ? readDeadline : changeDeadline;
  const send = (headers) => attempt(`/ister.admin.v1.${service}Service/${method}`, request, headers, deadline);
  if (isRead(method) || request?.dry_run) return result(await send({}));
  const began = performance.now();
  const id = newID();
  const first = await send({ [idHeader]: id });
  if (first.receipt === "unavailable") return outcome(await send({})); // The method works without a controller.
  if (!first.isInDoubt || first.receipt) return outcome(first);
  while (performance.now() - began < repeatFor) {
    await pause(250);
    const receipts = await fetch("/healthz", { signal: AbortSignal.timeout(2000) }).then((r) => r.headers.get("Ister-Receipts"), () => "unknown");
    if (receipts === "unknown") continue;
    if (receipts !== "on") break;
    const again = await send({ [idHeader]: id, [ageHeader]: Math.round(performance.now() - began) });
    if (!again.isPassing || ["kept", "lost"].includes(again.receipt)) return outcome(again);
  }
  return outcome(first);
}

function result({ body, error }) {
  if (error) throw error;
  return body;
}

function outcome(tried) {
  if (tried.isInDoubt) throw inDoubt(tried.error, "the change may have been made", lookFirst);
  return result(tried);
}

// attempt gives the body or the error of one request. isInDoubt: it may have been carried out. isPassing: the error
// says to try again.
async function attempt(path, request, headers, deadline) {
  let answer;
  try {
    answer = await ask(path, deadline, {
      method: "POST",
      headers: { "Content-Type": "application/json", "Ister-Actor": "ui", ...headers },
      body: JSON.stringify(request || {}),
    });
  } catch (error) {
    return { error, isInDoubt: true, isPassing: true };
  }
  if (answer.ok) return { body: answer.body };
  const refusal = (answer.body.details || []).map((d) => d.debug).find((d) => d && d.reason) || {};
  const isPassing = [429, 502, 503, 504].includes(answer.status);
  return {
    error: new Refused(refusal.message || answer.body.message || `the broker answered with status ${answer.status}`, refusal),
    isInDoubt: refusal.reason === "OUTCOME_UNKNOWN" || (isPassing && !refusal.reason),
    isPassing,
    receipt: answer.headers.get("Ister-Receipt"),
  };
}

// get reads a path below /ui/.
export async function get(path, parameters) {
  const answer = await ask(path + (parameters ? "?" + new URLSearchParams(parameters) : ""), readDeadline);
  if (answer.ok) return answer.body;
  throw refusalOf(answer);
}

// post sends something to a path below /ui/. what and advice are for an answer that is lost.
export async function post(path, content, what = "the change may have been made", advice = lookFirst) {
  const options = { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(content) };
  const answer = await ask(path, readDeadline, options).catch((error) => { throw inDoubt(error, what, advice); });
  if (answer.ok) return answer.body;
  const isOfProxy = answer.status >= 500 && !answer.body.message;
  throw isOfProxy ? inDoubt(refusalOf(answer), what, advice) : refusalOf(answer);
}

const refusalOf = (answer) => new Refused(answer.body.message || `the broker answered with status ${answer.status}`, answer.body);

// ask makes one request. It throws if there is no whole answer by the deadline.
async function ask(path, deadline, options) {
  try {
    const response = await fetch(path, { ...options, signal: AbortSignal.timeout(deadline) });
    const body = await response.json().catch((error) => {
      if (response.ok) throw error;
      return {}; // A proxy has error pages of its own.
    });
    return { ok: response.ok, status: response.status, headers: response.headers, body };
  } catch (error) {
    const message = error.name === "TimeoutError" ? `this broker did not answer within ${deadline / 1000} s` : "this broker does not answer";
    throw new Refused(message, { advice: "open the console of another broker, or start this one again" });
  }
}
