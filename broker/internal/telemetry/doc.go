// Package telemetry turns what happened into logs and metrics.
//
// The planes hand it typed events (events.go) and count into typed metrics
// (metrics.go). Every metric is a row of one table (table.go): name, kind,
// unit, labels, help. A golden lists the table, so that a name changes only on
// purpose.
//
// Invariants: every name starts with ister_; labels are bounded sets, never
// client ids, keys or error text, and the name of a group or topic becomes one
// only through label; log messages are constant and their data is in keys.
//
// It does not keep history, trace requests, or decide anything.
//
// Files:
//
//	doc.go      this page
//	table.go    the table of metrics and its text form
//	metrics.go  Metrics: one field per row, and the HTTP handler
//	guard.go    Guard: a fault of metrics is counted and logged, and the node goes on
//	visible.go  the metrics without the topics and groups that a caller may not see
//	denials.go  Denials: who was denied what, at a bounded rate
//	groups.go   the limits of groups, and the dead letters of share groups
//	client_load.go the client load, the use of each resource, and why the load is unknown
//	saturation.go what a saturated node is short of, and who uses most
//	tier.go     the counters and events of the remote store
//	events.go   Event, the event types, and Log, which writes them
package telemetry
