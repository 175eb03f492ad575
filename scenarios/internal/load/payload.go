package load

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/internal/schema"
)

// payload is what one record holds: its uid, a newline, and filler that depends
// on the uid, so that a mixed-up record has another checksum. The filler looks random:
// what compresses well would never fill a disk.
type payload struct {
	uid, key string
	value    []byte
	crc      uint32
}

// largeSize is the size of the records that give a topic something to move.
const largeSize = 64 << 10

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func newPayload(c Config, topic string, keys []string, seq int64, size int) payload {
	p := payload{uid: fmt.Sprintf("%s/%s/%d", c.ID, topic, seq), key: keys[seq%int64(len(keys))]}
	if seq < c.Large {
		size = largeSize
	}
	size = max(size, len(p.uid)+1)
	p.value = append(append(make([]byte, 0, size+8), p.uid...), '\n')
	for state := uint64(crc32.Checksum(p.value, castagnoli)) | 1; len(p.value) < size; {
		state ^= state << 13 // xorshift64
		state ^= state >> 7
		state ^= state << 17
		p.value = binary.LittleEndian.AppendUint64(p.value, state)
	}
	p.value = p.value[:size]
	if c.Compression != "" && c.Compression != "none" {
		clear(p.value[max(size/2, len(p.uid)+1):]) // A client sends a batch as it is unless compression shrinks it.
	}
	if c.Frame != nil {
		p.value = c.Frame(topic, p.value)
	}
	p.crc = crc32.Checksum(p.value, castagnoli)
	return p
}

// coveringKeys are so many keys, and one more for each partition that none of them goes to. A partition without
// records could stand still or be emptied unseen.
func coveringKeys(prefix string, least, partitions int) []string {
	var keys []string
	partitioner, covered := byKey().ForTopic(""), map[int]bool{}
	for i := 0; i < least || len(covered) < partitions; i++ {
		key := fmt.Sprintf("%sk%d", prefix, i)
		if p := partitioner.Partition(&kgo.Record{Key: []byte(key)}, partitions); i < least || !covered[p] {
			keys, covered[p] = append(keys, key), true
		}
	}
	return keys
}

// byKey is the partitioner of a load.
func byKey() kgo.Partitioner { return kgo.StickyKeyPartitioner(nil) }

// uidOf reads the uid of a record; of a foreign one it is a short excerpt.
func uidOf(value []byte) string {
	if _, body, isFramed := schema.Split(value); isFramed {
		_, n := binary.Varint(body)
		value = body[max(n, 0):]
	}
	uid, _, _ := bytes.Cut(value, []byte{'\n'})
	return string(uid[:min(len(uid), 120)])
}

// UID is the identity that a load gave to the record with this value.
func UID(value []byte) string { return uidOf(value) }
