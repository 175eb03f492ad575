// Package coordinator serves the consumer groups of this node: those whose partition of
// the internal topic it leads.
//
// Package group decides, and package statemachine runs it: it replays, appends and confirms. So groups move, fail over and
// survive crashes like every other partition.
//
// Invariants:
//
//   - No answer that could rest on a record is given before the record is committed.
//     Only heartbeats are answered at once: they tell nothing but what is in memory.
//   - Every open request is answered, at the latest when the node leads no longer.
//   - Callbacks of clients run under the partition's turn and only queue bytes.
//
// It decides nothing about groups, and knows no wire protocol.
//
// Files:
//
//	coordinator.go   Config, Coordinator: the groups coordinated here
//	partition.go     partition: the groups as a state machine, and who waits for them
//	requests.go      kafka.Groups
//	shares.go        what share groups know, for the leaders of partitions
//	share_start.go   where they begin in a topic
//	mqtt_sessions.go the sessions of MQTT clients
//	streams.go       kafka.StreamsGroups
//	transactions.go  offsets committed in transactions
//	cluster.go       groups of other nodes, for people: lists, lag, resets
//	newer_topics.go  the wait for topics that another node has heard of first
//	standby.go       the positions of all groups in one topic, read and written for standby topics
//	lag.go           the lag of the groups coordinated here, as metrics
//	limits.go        how much of their limits they use, as metrics and in the log
package coordinator
