// Package mcp serves scenarios and the admin API to AI agents over the Model
// Context Protocol: `ister mcp` and `scenario mcp`, on stdio or HTTP.
//
// One table says everything about a tool: name, words, arguments, risk, result
// and handler. Annotations, filters, plan_id, paging, validation, the audit log
// and the goldens follow from it.
//
// Invariants: a result has at most ResultMax bytes, and a call that is no task
// returns within CallMax. A change that can disturb or destroy something in a
// cluster is carried out only with the plan_id of a plan that still holds. The
// fixed list of tools never changes. No shell runs what a client says,
// unless who started the server allows it. A run that a tool started does not
// depend on the client nor on this process. Standard output carries JSON-RPC and
// nothing else.
//
// It reaches a cluster through admin/client, and scenarios through their runner
// and the files that a run leaves, so that an agent sees what a person sees. It
// does not: store sessions of clients, or join a consumer group.
//
// File map:
//
//	command.go        flags
//	stdio.go          one client on a pair of streams; answers after the end of the input
//	stdio_questions.go  elicitation for a client with a handshake
//	http.go           Host, Origin, bounds of HTTP
//	sessions.go       telling HTTP clients apart
//	inflight.go       cancellation
//	progress.go       progress notifications
//	callers.go        bearer tokens: the one of the server, or those of the cluster
//	server.go         Config, New, what happens around every call
//	requests.go       what is refused before a tool is called
//	batch.go          JSON-RPC batches, for the one revision that has them
//	table.go          the type of a row of the table, risks, filters
//	operation.go      the rows that follow from the operations of admin/ops
//	toolsets.go       toolsets, and switching them on
//	listing.go        the fixed list; what each revision's clients see and are sent to
//	catalog.go        tools_find and tools_call
//	catalog_commands.go  the commands for tasks that have no tool
//	catalog_load.go   questions about load and size
//	annotations.go    the worst that a tool can do on this server
//	task.go           calls as tasks
//	task_status.go    the states of a task that the library lacks
//	confirm.go        asking the user before a plan is carried out
//	forms.go          arguments in the forms that agents send
//	arguments.go      arguments: schema, validation, suggestions
//	schema.go         output schemas of Go types and protobuf messages
//	result.go         results: JSON, paging, bound on size
//	pages.go          cursors, and the lists that they belong to
//	errors.go         refusals and faults as tool errors with a fix
//	advice.go         commands in advice as tools; names of clients in quotes
//	foresight.go      suggested calls are tried first
//	plans.go          plan_id
//	reference.go      docs/reference/tools.md
//	audit.go          one line per call
//	scenario.go       scenario tools that read
//	search.go         finding scenarios by words
//	verbs.go          scenario_verbs: the format, an example, the verbs
//	writing.go        scenario_write
//	explore.go        scenario_explore, and following it
//	program.go        program_test
//	starting.go       scenario_start
//	suite.go          several scenarios or setups under one run_id
//	running.go        scenario tools about runs: wait, status, report, logs, stop
//	commands.go       runs in which a shell runs what a client says
//	attach.go         runs on the server's own cluster
//	proof.go          a change under a proof
//	proof_command.go  the process that makes that change
//	steps.go          step tools, scenario_step, scenario_resume
//	standing.go       where a run stands: paused, under way, ended; what comes next
//	runner.go         finding runs; the runner as a process of its own
//	cluster.go        cluster and operations tools
//	adding.go         cluster_add_node
//	brokers.go        broker tools
//	wanted.go         the calls that lead to the wanted number of brokers
//	topics.go         topic and namespace tools
//	groups.go         consumer group tools
//	schemas.go        the schema registry
//	lag.go            groups_lag; lag_reasons.go says why a group lags
//	records.go        reading and writing records
//	records_schemas.go  records as JSON, by their schemas
//	target.go         which cluster an admin tool talks to
//	failover.go       other brokers of that cluster, when the given ones are gone
//	scaling.go        brokers that join and leave by themselves, and upgrades
//	stages.go         brokers that a person brings in and out by stages
//	moves.go          how fast replicas are moved, and whether they agree
//	topics_change.go  tools that change topics which are used
//	kafka.go          rebalance and decommission on Apache Kafka
//	kafka_plan.go     their scope, and saved plans
//	diagnose.go       health summary, what blocks a removal, what this machine lacks
//	resources.go      scenario://, run://, skill://
//	prompts.go        a prompt per scenario; completions
package mcp
