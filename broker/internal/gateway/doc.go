// Package gateway has what the ports for protocols other than Kafka's share: authentication, ACLs, memory, and a route
// to every partition and coordinator of the cluster.
//
// That route is the Kafka protocol on a relay stream of the node-to-node port, or on a pipe for this node. So a record
// passes the same checks at its leader as a Kafka client's record, whatever listeners, TLS and ACLs the cluster has.
//
// Invariants:
//
//   - A relay applies no ACL and no quota. Whoever uses Dial calls Authorize first; a Writer does so itself.
//   - A write is confirmed only after the commit, and is appended once, even if leaders change meanwhile.
//   - A partition has one batch in flight, so the records of a Writer keep their order in the partition.
//   - Callers share batches, but not failures: a record that its topic refuses fails alone.
//   - Errors are refusals, or a context's errors.
//
// Files:
//
//	gateway.go    Gateway: configuration and stop
//	topics.go     finding and creating topics
//	read.go       Intake: what a client sends, in memory of the budget
//	caller.go     Caller: authentication and ACLs
//	watch.go      ending idle callers whose credentials are withdrawn
//	passwords.go  passwords that were checked before
//	http.go       Exchange: one HTTP request, its memory and its deadlines
//	conn.go       Conn: Kafka requests to a node
//	writer.go     Writer: the records of one client, and their partitions
//	partition.go  the queue of a partition: batches, sequences and retries
package gateway
