// Package peer carries all traffic between nodes over one listener: raft
// streams, control calls, replication fetch sessions, relay streams and padding streams.
//
// Every connection opens with a handshake that names the cluster, the node, its
// incarnation and its epoch, and whom it is meant for. A connection that reached
// the wrong cluster, another incarnation, a removed node or comes from a node
// that has restarted since is refused with a typed refusal before anything else
// is read.
//
// What holds:
//   - Frames have a bound that is checked before memory is taken.
//   - A call that fails says whether the request can have been carried out
//     (Unsent).
//   - A fetch request and response cost as much as the partitions they name.
//   - The deadline of a call, a probe or a dial is for a fast link. It is extended where the link is slow.
//   - A fetch, a call or a message of raft is timed out only when it stands still.
//   - Every goroutine ends before Close returns.
//
// In a secure cluster every connection is TLS 1.3, and who calls is read from its
// certificate. Without one a caller may only ask to join.
//
// What it does not do: it does not know raft, metadata or logs; it does not
// retry calls.
//
// Files:
//
//	endpoint.go      Endpoint: listener, accepting, closing
//	identity.go      Identity, Target
//	handshake.go     the opening of a connection, its bytes and its refusals
//	secure.go        the TLS below the handshake
//	prompt.go        the socket below that
//	steady.go        deadlines that progress renews
//	queue_linux.go   the length of a socket's send queue, and its TCP statistics
//	queue_other.go   the same where it is not known
//	dial.go          outgoing connections, back-off, Probe, Unsent
//	lifeline.go      an idle connection that tells when a process exits
//	roundtrip.go     pings, and the round trips by which timeouts grow on slow links
//	quality.go       packet loss and queues on a link, for health
//	control.go       control calls: frames, connection reuse, dispatch
//	streams.go       raft streams, handed on as plain connections
//	relay.go         relay streams: requests that a node makes for its clients
//	padding.go       padding streams, by which a node measures its link
//	fetch.go         the types of a fetch session
//	fetchwire.go     the bytes of a fetch session
//	fetchsession.go  the follower's end of a fetch session
//	fetchserve.go    the leader's end
package peer
