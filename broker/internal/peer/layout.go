package peer

// This file describes the bytes of the node-to-node port. Every connection opens with one message each way, and then
// the protocol of its stream follows.
//
//	 0      4        5       6         8
//	 +------+--------+-------+---------+----------------------+
//	 | magic| version| kind  | length  | body (length bytes)  |
//	 | ISTP | u8 = 1 | u8    | u16     | JSON, at most 8 KiB  |
//	 +------+--------+-------+---------+----------------------+
//
// In a call, kind is the stream: 1 raft, 2 control, 3 fetch, 4 relay. The body has the caller (`cluster`, `node`,
// `incarnation`, `epoch`, `lineage`, and `process`, which is random at each start) and whom it means (`to_node`,
// `to_incarnation`). Back comes kind 0 (welcome) or 1 (refused) with who answers and the refusal: `WRONG_INCARNATION`
// (another node answers at this address, or the caller's disk is not the one known), `WRONG_CLUSTER`, `NODE_REMOVED`,
// `STALE_NODE_EPOCH` (the caller has restarted since), `CLUSTER_RECOVERED` (one of the two follows the metadata from
// before a recovery; the earlier one goes over). A control connection is welcomed with a refusal when it may use only
// the methods for anyone: forming, admission, removal, introduction.
//
// In a secure cluster this goes over TLS 1.3, and the caller's `cluster`, `node` and `incarnation` are those of its
// certificate, whatever it says. A caller without one is welcomed with `CERTIFICATE_REFUSED` and may only ask to join,
// or for a new certificate of a member.
//
// # Control
//
// Each request and response is a u32 length (at most 16 MiB) and JSON; one request at a time per connection. A
// response with `early` was refused before its handler saw the request.
//
// # Introduction
//
// The control method `introduce` carries the same JSON both ways: the sender's identity and raft address,
// whether it takes part in raft and whether it was restored, how far its raft log reaches, the controller that it sees,
// and the address and latest node epoch of each member. See decision 18.
//
// # Fetch
//
// See the head of fetchwire.go.
