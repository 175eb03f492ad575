// Package client speaks the admin API to a running cluster.
//
// It takes several endpoints and stays with one that works. It repeats a call that was never sent, or that the node
// refused without doing it (no controller, or a node that is no member). It also repeats a call whose answer was lost:
// every change carries a request id, under which the cluster keeps its result, so it happens once. Below format
// level 6 only methods that are free of side effects or idempotent are repeated then. OUTCOME_UNKNOWN is the error of
// a change that could not be repeated, or whose time ran out.
//
// Errors are a *Refusal (the cluster works and says no), an *Unreachable (no
// endpoint answered), a *NotAdmin (something else answered), or a context error.
//
// It holds no state of the cluster, and does not look for the controller: every
// node forwards.
//
// File map:
//
//	client.go  Options, Client, New, plain HTTP calls
//	cleartext.go  which calls carry a credential, and where one may go without TLS
//	contexts.go, private_unix.go, private_other.go  clusters and logins that a person has stored
//	environment.go  the endpoints that the environment names
//	errors.go  Refusal, Unreachable, NotAdmin and how answers become them
//	failure.go  which of several failed attempts the caller hears of
//	repeat.go  request ids, and changes whose outcome is unknown
//	result.go  whether work is done, partly done or unknown, and the error for each
//	retry.go   endpoints and what is tried again
//	schemas.go  the calls of a schema registry
//	schemas_transport.go  how they reach this cluster's registry or another one, and their errors
//	schemas_causes.go  why a schema is incompatible, in words
//	schemas_export.go  export and import of a whole registry
//	token.go   tokens that are replaced in their file, and how Kafka clients present a token
//	verify.go  comparing replicas, part by part
//	wait.go    waiting for operations and drains, with progress
//	operation_poll.go what one poll of that wait asks for
package client
