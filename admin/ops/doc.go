// Package ops is the table of admin operations. An operation is one [Op]: its names, inputs, risk, plan, request, wait
// and result. The CLI, the MCP server and the scenario verbs derive their commands, tools and verbs from [Table], and
// keep only their rendering. CONTRIBUTING.md says how to add one.
//
// Invariants:
//
//   - A request that changes a cluster is built here and nowhere else, so that no front end sends, waits or judges in a
//     way of its own. A test in cmd/internal/archtest enforces it.
//   - Nothing is checked here that the controller checks, since curl and the console would lack such a check.
//   - A wait that ends with its context changes nothing: the controller goes on.
//
// File map:
//
//	operation.go   Op, the table, and Run
//	input.go       the inputs of an operation, read from the tags of a struct
//	plan.go        what an operation would do now
//	cluster.go     a cluster with those who follow it; waiting and retrying
//	moves.go       what operations that move partitions have in common
//	in_service.go  waiting until a new broker serves
//	results.go     whether a new broker has its share
//	findings.go    findings in sentences and in refusals
//	loads.go       what each broker carries before and after a change
//	wanted.go      the number of brokers that the controller wants, in words
//	verify.go      the result of a comparison of replicas
//
// An operation is in a file that is named for its command, and needs no entry here: brokers*.go, cluster_*.go,
// topics*.go, groups*.go, namespaces*.go, transactions*.go, users*.go, tokens*.go or access*.go.
package ops
