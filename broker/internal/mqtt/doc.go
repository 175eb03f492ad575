// Package mqtt takes messages from MQTT 3.1.1 and 5 publishers and writes them to topics, through package gateway.
//
// Invariants:
//
//   - A PUBACK of success follows the commit, of the record or of its dead letter. PUBACKs are in order of arrival.
//   - Where a refusal cannot be told and is not kept as a dead letter, the connection ends without a PUBACK.
//   - A connection ends only when all its messages and its will have their result, so a client that connects again
//     does not overtake them.
//   - A packet's length is checked before memory is taken, and all that a client makes the node hold is in its account.
//
// Not here: subscriptions, retained messages, QoS 2 and sessions that outlive their connection.
//
// The packets are decoded here since no maintained library reads both versions; tests compare with Eclipse Paho's.
//
// Files:
//
//	rules.go     Rules: which MQTT topics go to which topic
//	wire.go      packet types, reason codes, and the fields of packets
//	decode.go    CONNECT, PUBLISH and the other packets of clients
//	encode.go    the packets of the server
//	server.go    Server: configuration, accepting, stop
//	connect.go   the beginning of a connection
//	takeover.go  one connection for each client id in the cluster
//	session.go   the reader of a connection
//	publish.go   from a message to a record, and dead letters
//	acks.go      the messages in flight, and the writer that acknowledges them
package mqtt
