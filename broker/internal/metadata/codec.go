package metadata

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// The framing of everything this package writes: magic (4 bytes), version (2),
// reserved (2), length of the body (4), CRC32C of the body (4), body (JSON).
// See docs/formats/metadata.md.
const (
	frameHeader   = 16
	formatVersion = 1
	batchMagic    = "ISMB"
	imageMagic    = "ISMI"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func frame(magic string, body []byte) []byte {
	out := make([]byte, frameHeader, frameHeader+len(body))
	copy(out, magic)
	binary.BigEndian.PutUint16(out[4:], formatVersion)
	binary.BigEndian.PutUint32(out[8:], uint32(len(body)))
	binary.BigEndian.PutUint32(out[12:], crc32.Checksum(body, castagnoli))
	return append(out, body...)
}

func unframe(magic, what string, b []byte) ([]byte, error) {
	switch {
	case len(b) < frameHeader:
		return nil, fmt.Errorf("%s: %d bytes, expected at least %d", what, len(b), frameHeader)
	case string(b[:4]) != magic:
		return nil, fmt.Errorf("%s: magic %q, expected %q", what, b[:4], magic)
	}
	if v := binary.BigEndian.Uint16(b[4:]); v != formatVersion {
		return nil, fmt.Errorf("%s: format version %d, this build reads version %d; run a newer build", what, v, formatVersion)
	}
	body := b[frameHeader:]
	if n := binary.BigEndian.Uint32(b[8:]); uint64(n) != uint64(len(body)) {
		return nil, fmt.Errorf("%s: length %d, got %d bytes", what, n, len(body))
	}
	if got, want := crc32.Checksum(body, castagnoli), binary.BigEndian.Uint32(b[12:]); got != want {
		return nil, fmt.Errorf("%s: checksum %08x, expected %08x", what, got, want)
	}
	return body, nil
}

// typed is a value with its stable type name.
type typed struct {
	Type string          `json:"t"`
	Data json.RawMessage `json:"d"`
}

// EncodeCommand gives the command's bytes for another node.
func EncodeCommand(c Command) ([]byte, error) {
	t, err := commands.encode(c)
	if err != nil {
		return nil, err
	}
	return json.Marshal(t)
}

// DecodeCommand reads what EncodeCommand wrote.
func DecodeCommand(b []byte) (Command, error) {
	var t typed
	if err := json.Unmarshal(b, &t); err != nil {
		return nil, fmt.Errorf("decode command: %w", err)
	}
	v, err := commands.decode(t)
	if err != nil {
		return nil, err
	}
	return v.(Command), nil
}

// EncodeResult gives the bytes of a Decision's result; nil is a result too.
func EncodeResult(v any) ([]byte, error) {
	if v == nil {
		return []byte("null"), nil
	}
	t, err := results.encode(v)
	if err != nil {
		return nil, err
	}
	return json.Marshal(t)
}

// DecodeResult reads what EncodeResult wrote.
func DecodeResult(b []byte) (any, error) {
	if string(b) == "null" {
		return nil, nil
	}
	var t typed
	if err := json.Unmarshal(b, &t); err != nil {
		return nil, fmt.Errorf("decode result: %w", err)
	}
	return results.decode(t)
}

type wireBatch struct {
	Base    model.Revision `json:"base"`
	Records []typed        `json:"records"`
}

// EncodeBatches gives the bytes of one metadata log entry, which holds one batch
// or several that build on each other.
func EncodeBatches(batches []Batch) ([]byte, error) {
	wire := make([]wireBatch, len(batches))
	for i, b := range batches {
		packed := b.Records
		if !b.AvoidsColumns {
			packed = pack(b.Records)
		}
		wire[i] = wireBatch{Base: b.Base, Records: make([]typed, len(packed))}
		for j, r := range packed {
			t, err := records.encode(r)
			if err != nil {
				return nil, err
			}
			wire[i].Records[j] = t
		}
	}
	body, err := json.Marshal(wire)
	if err != nil {
		return nil, fmt.Errorf("encode batches: %w", err)
	}
	return frame(batchMagic, body), nil
}

// DecodeBatches reads what EncodeBatches wrote.
func DecodeBatches(b []byte) ([]Batch, error) {
	body, err := unframe(batchMagic, "metadata batch", b)
	if err != nil {
		return nil, err
	}
	var wire []wireBatch
	if err := json.Unmarshal(body, &wire); err != nil {
		return nil, fmt.Errorf("metadata batch: %w", err)
	}
	out := make([]Batch, len(wire))
	for i, w := range wire {
		out[i] = Batch{Base: w.Base, Records: make([]Record, 0, len(w.Records))}
		for _, t := range w.Records {
			v, err := records.decode(t)
			if err != nil {
				return nil, err
			}
			unpacked, err := unpack(v.(Record))
			if err != nil {
				return nil, err
			}
			out[i].Records = append(out[i].Records, unpacked...)
		}
	}
	return out, nil
}

// Encode gives the bytes of the image for a snapshot.
func (im *Image) Encode() ([]byte, error) {
	body, err := json.Marshal(im)
	if err != nil {
		return nil, fmt.Errorf("encode metadata image: %w", err)
	}
	return frame(imageMagic, body), nil
}

// DecodeImage reads what Encode wrote.
func DecodeImage(b []byte) (*Image, error) {
	body, err := unframe(imageMagic, "metadata image", b)
	if err != nil {
		return nil, err
	}
	im := Empty()
	if err := json.Unmarshal(body, im); err != nil {
		return nil, fmt.Errorf("metadata image: %w", err)
	}
	if err := im.complete(); err != nil {
		return nil, fmt.Errorf("metadata image: %w", err)
	}
	if im.Cluster != "" {
		im.Level = max(im.Level, Level1)
	}
	for _, config := range im.BrokerConfig {
		for name, value := range config {
			if k, known := LookupBrokerKey(name); known && k.Check(value) != nil {
				return nil, fmt.Errorf("metadata image: settings of brokers: %w", k.Check(value))
			}
		}
	}
	im.defaults = im.makeTopicDefaults()
	for _, t := range im.Topics.All() {
		for name, value := range t.Config {
			if k, known := LookupConfig(name); known && k.Check(value) != nil {
				return nil, fmt.Errorf("metadata image: topic %s: %w", t.Name, k.Check(value))
			}
		}
		t.derive(im.defaults)
		im.index(t)
		im.indexUntiered(t.ID)
		im.partitions += len(t.Partitions)
		count(im.loads, t.Partitions, 1)
		hold(im.held, t.Partitions, 1)
	}
	for id, stored := range im.Tier.topics().All() {
		im.Tier.byPrefix = im.Tier.byPrefix.With(stored.prefix(id), id)
	}
	return im, nil
}

// complete checks that nothing which the rest of this package follows is null. JSON from
// another node may say so anywhere.
func (im *Image) complete() error {
	for _, missing := range []struct {
		what string
		is   bool
	}{
		{"nodes", im.Nodes == nil || hasNil(im.Nodes)},
		{"tombstones", im.Tombstones == nil || hasNil(im.Tombstones)},
		{"namespaces", im.Namespaces == nil || hasNil(im.Namespaces)},
		{"topics", slices.Contains(slices.Collect(im.Topics.Values()), nil)},
		{"operations", im.Operations == nil || hasNil(im.Operations)},
		{"join tokens", im.JoinTokens == nil || hasNil(im.JoinTokens)},
		{"receipts", slices.Contains(im.Receipts.Kept, nil)},
		{"access", im.Access == nil},
		{"tiered topics", im.Tier != nil && slices.Contains(slices.Collect(im.Tier.Topics.Values()), nil)},
	} {
		if missing.is {
			return fmt.Errorf("%s: null where a value is expected", missing.what)
		}
	}
	for _, t := range im.Topics.All() {
		if slices.Contains(t.Partitions, nil) {
			return fmt.Errorf("topic %s: null where a partition is expected", t.Name)
		}
	}
	return nil
}

func hasNil[K comparable, V any](m map[K]*V) bool {
	return xslices.Any(maps.Values(m), func(v *V) bool { return v == nil })
}
