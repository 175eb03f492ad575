// Package kafkaops rebalances a cluster of Apache Kafka and decommissions its brokers, over the Kafka protocol. The
// CLI, the MCP server and the setup kafka share it. Plans are those of Ister's planner.
//
// Kafka has no operations, so the calling process drives the moves, and it may be killed at any moment. It works in
// rounds: gather the facts, decide by a pure function, take one step. What holds:
//
//   - Nothing in the cluster is changed before the journal, a topic of that cluster, says what it was before.
//   - One call at a time writes the journal. A call whose write does not land where it expects changes nothing more.
//   - A reassignment that the journal does not list is another tool's, and is never touched.
//   - A copy starts only when a read shows its throttle, and a log directory with room. Each round checks both again.
//     Moves are cancelled before their throttles are lifted.
//   - A step that Kafka refuses ends the moves that need it, and no others. It does not stay in the journal.
//   - What is unknown blocks a copy and a removal. View.Removal alone says safe_to_remove.
//
// Errors that a person can act on are *client.Refusal. Voters and continuous balancing are out of scope.
//
// File map:
//
//	cluster.go       Cluster, and findings
//	view.go          what one look at the cluster shows
//	plan.go          Plan: what a goal would move, and what stands in its way
//	plan_goal.go     Goal
//	plan_scope.go    the topics and brokers that a plan may touch
//	plan_traffic.go  what producers write to each partition
//	plan_records.go  the size of their latest records
//	plan_brokers.go  bytes, disk use and traffic of each broker, before and after
//	plan_file.go     a saved plan, and what is left of it
//	checks.go        what a plan has to say of disks and versions
//	run.go           Run: plans, until one is empty
//	hold.go          from the claim of the journal to its release, and Cancel
//	window.go        which moves run next, and how long all take
//	loop.go          a round: the facts that it gathers, and the requests of its step
//	decide.go        the decision of a round
//	dirs.go          log directories, and which one takes a copy
//	reconcile.go     the configs that a round has to write
//	configure.go     writing them, and what becomes of a refusal
//	settings.go      a changed config, and how it is put back
//	cordon.go        cordons
//	emptied.go       emptied brokers that Kafka does not cordon, which the journal remembers
//	pace.go          the rate of the throttle while clients suffer
//	progress.go      the progress line, and the cause of a stall
//	proof.go         the topics of a proof, and those that it compares
//	proof_parts.go   the proofs of the calls of one operation, and their ledger
//	verdict.go       the verdict of a proof, which lasts
//	removal.go       safe_to_remove, and the unregistration
//	lost.go          the advice for partitions without a leader
//	journal.go       the state of an operation, and its lease
//	status.go        Status, and a new rate for the call that runs
//	call.go          the flags of a call, for whoever repeats it
//	outcome.go       how a call has ended, for the process that started it
//	survey.go        Survey: the size and the traffic of any cluster, for a scenario like it
//	survey_logs.go   how its logs grow during a sample
//	survey_groups.go its consumer groups
//	causes.go        errors, and the advice for each
//	wire*.go         the requests over franz-go
package kafkaops
