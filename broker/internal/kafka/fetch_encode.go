package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// Versions of Fetch that change the answer.
const (
	fetchLogStart      = 5
	fetchSessions      = 7
	fetchReadReplica   = 11
	fetchFlexible      = 12 // also diverging epoch and current leader
	fetchTopicIDs      = 13
	fetchReplicaState  = 15
	fetchNodeEndpoints = 16
)

// encode writes the answer's body by hand, so that records go to the connection
// from where they are. A test compares it with kmsg's encoding in each version.
func (f *fetchCall) encode(o *output, version int16, backend Backend, pauseMillis int32) {
	flexible := version >= fetchFlexible
	hints := hints{backend: backend}
	session := int32(0)
	if f.session != nil {
		session = f.session.id
		f.session.note(f)
	}
	o.encoded = appendInt32(o.encoded, pauseMillis)
	if version >= fetchSessions {
		o.encoded = appendInt16(o.encoded, f.code)
		o.encoded = appendInt32(o.encoded, session)
	}
	o.encoded = appendLength(o.encoded, f.topicsToSend(), flexible)
	parts := f.parts
	for i := range f.wire.Topics {
		t := &f.wire.Topics[i]
		count := toSend(parts[:len(t.Partitions)])
		if count == 0 {
			parts = parts[len(t.Partitions):]
			continue
		}
		if version >= fetchTopicIDs {
			o.encoded = append(o.encoded, t.TopicID[:]...)
		} else {
			o.encoded = appendString(o.encoded, t.Topic, flexible)
		}
		o.encoded = appendLength(o.encoded, count, flexible)
		for j := range t.Partitions {
			if parts[j].silent {
				continue
			}
			f.encodePartition(o, version, t.Partitions[j].Partition, parts[j], &hints)
		}
		parts = parts[len(t.Partitions):]
		o.encoded = appendNoTags(o.encoded, flexible)
	}
	if flexible {
		if version < fetchNodeEndpoints {
			hints.nodes = nil
		}
		o.encoded = hints.appendNodes(o.encoded)
	}
}

// size is how many bytes of records the answer has.
func (f *fetchCall) size() int {
	n := 0
	for i := range f.resp.Partitions {
		n += len(f.resp.Partitions[i].Records)
	}
	return n
}

// topicsToSend counts the topics in the answer.
func (f *fetchCall) topicsToSend() int {
	n, parts := 0, f.parts
	for i := range f.wire.Topics {
		of := len(f.wire.Topics[i].Partitions)
		if toSend(parts[:of]) > 0 {
			n++
		}
		parts = parts[of:]
	}
	return n
}

func toSend(parts []fetchPart) int {
	n := 0
	for i := range parts {
		if !parts[i].silent {
			n++
		}
	}
	return n
}

// encodePartition writes one partition's part of the answer. Records are never
// null, since librdkafka takes null for a broken answer.
func (f *fetchCall) encodePartition(o *output, version int16, index int32, part fetchPart, hints *hints) {
	r := dataapi.FetchResult{HighWatermark: -1, LastStable: -1, LogStart: -1}
	code := part.code
	var hint *leaderHint
	if part.slot >= 0 {
		r = f.resp.Partitions[part.slot]
		code = dataCodeOf(r.Err)
		if isStaleLeader(code) {
			id := f.req.Partitions[part.slot].ID
			if hint = hints.add(id); hints.view.Image.Partition(id) == nil { // It was deleted during the poll.
				code = kerr.UnknownTopicOrPartition.Code
			}
		}
		if version < fetchReadReplica && len(r.Records) > 0 { // Clients as old as that may not know markers.
			r.Records = record.HideEndOfGap(r.Records, f.req.Partitions[part.slot].Offset)
		}
		if code != 0 {
			r.Records, r.Aborted = nil, nil
			if code != kerr.OffsetOutOfRange.Code {
				r.HighWatermark, r.LastStable, r.LogStart = -1, -1, -1
			}
		}
	}
	flexible := version >= fetchFlexible
	b := appendInt32(o.encoded, index)
	b = appendInt16(b, code)
	b = appendInt64(b, int64(r.HighWatermark))
	b = appendInt64(b, int64(r.LastStable))
	if version >= fetchLogStart {
		b = appendInt64(b, int64(r.LogStart))
	}
	b = f.appendAborted(b, r.Aborted, flexible)
	if version >= fetchReadReplica {
		b = appendInt32(b, preferredReplica(r.ReadFrom))
	}
	o.encoded = appendLength(b, len(r.Records), flexible)
	o.insert(r.Records)
	if flexible {
		o.encoded = appendPartitionTags(o.encoded, r.Diverging, hint)
	}
}

// preferredReplica is how an answer names the follower that a client should read from.
func preferredReplica(id model.NodeID) int32 {
	if id == model.NoNode {
		return -1
	}
	return int32(id)
}

// appendAborted writes the list of transactions that do not count, which is null for those who read everything.
func (f *fetchCall) appendAborted(b []byte, all []dataapi.Aborted, flexible bool) []byte {
	if !f.req.Committed {
		return appendLength(b, -1, flexible)
	}
	b = appendLength(b, len(all), flexible)
	for _, a := range all {
		b = appendInt64(b, int64(a.Producer))
		b = appendInt64(b, int64(a.First))
		b = appendNoTags(b, flexible)
	}
	return b
}

// isStaleLeader reports an error that a leader hint helps with (KIP-951).
func isStaleLeader(code int16) bool {
	return code == kerr.NotLeaderForPartition.Code || code == kerr.FencedLeaderEpoch.Code
}

// divergenceBytes is the encoded size of a divergence with its own empty tags.
const divergenceBytes = 4 + 8 + 1

// appendPartitionTags writes a partition's tag section: the divergence as tag 0,
// the leader hint as tag 1.
func appendPartitionTags(b []byte, d *dataapi.Divergence, hint *leaderHint) []byte {
	if d == nil {
		return hint.appendTag(b, 1)
	}
	// A partition that diverges is led here, so that there is no hint with it.
	b = append(b, 1, 0, divergenceBytes)
	b = appendInt32(b, int32(d.Epoch))
	b = appendInt64(b, int64(d.End))
	return append(b, 0)
}
