// Package mqtt takes messages from MQTT 3.1.1 and 5 publishers and writes them to topics, through package gateway.
//
// Invariants:
//
//   - A PUBACK of success follows the commit of the record or of dead letters with its whole topic name and payload.
//     PUBACKs are in order of arrival.
//   - A message that can never be written is answered anyway: with a refusal, or after its dead letter. Only when
//     neither is possible does the connection end without a PUBACK.
//   - Nothing of a client's older connection, its will included, is written after a message of a newer connection. The
//     exceptions are leaders that do not fence; see fence.go and decision 57.
//   - A client within its keep-alive is not disconnected for silence, or to make room.
//   - A packet's length is checked before memory is taken, and all that a client makes the node hold is in its account.
//
// Not here: subscriptions and retained messages.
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
//	cluster.go   Cluster: the calls to other nodes for that
//	fence.go     nodes that have missed such a call
//	presence.go  sessions that outlive their connection
//	session.go   the life of a connection
//	read.go      reading its packets, also those that are too large
//	publish.go   from a message to a record
//	qos2.go      messages that wait for their PUBREL
//	dead.go      dead letters
//	will.go      wills, and what else remains of a connection
//	acks.go      the messages in flight, and the writer that acknowledges them
package mqtt
