package metadata

import (
	"cmp"
	"fmt"
	"math"
	"reflect"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/trie"
)

// DigestScheme numbers the way in which a Digest is computed. Digests of different schemes cannot be compared, so it
// has to be raised whenever the same image would get another digest.
const DigestScheme = 1

// Digest is a checksum of all that a snapshot of an image holds. It is the sum of one hash for each value, taken
// together with the value's path in the image. So it does not depend on how the image came about, and a change only
// replaces the terms of what it touched.
//
// Zero values add nothing. An empty list therefore equals an absent one, and a field that a later release adds counts
// only once it is used. The digest finds accidents, and is no defence against a forger.
type Digest uint64

// String gives 16 hexadecimal digits.
func (d Digest) String() string { return fmt.Sprintf("%016x", uint64(d)) }

// Digest visits the whole image.
func (im *Image) Digest() Digest { return im.DigestSince(nil, 0) }

// DigestSince is Digest, given that of any other image. It does not visit what the two share.
func (im *Image) DigestSince(old *Image, ofOld Digest) Digest {
	return ofOld + imageDelta(0, reflect.ValueOf(old), reflect.ValueOf(im))
}

// digestPath is the hash of the field names, keys and positions that lead to a value.
type digestPath uint64

// with extends the path. It mixes by the finalizer of SplitMix64, so that the terms of similar values do not cancel.
func (p digestPath) with(step uint64) digestPath {
	x := uint64(p) + (step+1)*0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return digestPath(x ^ x>>31)
}

// term is what a number at this path adds to the digest.
func (p digestPath) term(value uint64) Digest {
	if value == 0 {
		return 0
	}
	return Digest(p.with(value))
}

// presence is the delta of an entry that comes or goes. It tells an entry with a zero value from none.
func (p digestPath) presence(was, is bool) Digest {
	return Digest(p.with(math.MaxUint64)) * Digest(bit(is)-bit(was))
}

func bit(is bool) uint64 {
	if is {
		return 1
	}
	return 0
}

// hashText is zero for an empty text.
func hashText[T string | []byte](text T) uint64 {
	var hash digestPath
	for i := range len(text) {
		hash = hash.with(uint64(text[i]))
	}
	return uint64(hash)
}

// delta returns what is added to the digest when the value at a path is replaced. An absent value is given as zero.
type delta func(at digestPath, old, now reflect.Value) Digest

// imageDelta is derived from the types, so that no new field can be forgotten.
var imageDelta = deltaOf(reflect.TypeFor[*Image]())

// deltaOf has the types whose content is not in exported fields, and the lists that can be long.
func deltaOf(t reflect.Type) delta {
	switch reflect.Zero(t).Interface().(type) {
	case time.Time:
		return scalarDelta(hashTime)
	case []byte:
		return scalarDelta(func(v reflect.Value) uint64 { return hashText(v.Bytes()) })
	case model.TopicID:
		return scalarDelta(func(v reflect.Value) uint64 { return hashTopicID(valueAs[model.TopicID](v)) })
	case trie.Map[model.TopicID, *Topic]:
		return trieDelta[*Topic]()
	case trie.Map[model.TopicID, *StoredTopic]:
		return trieDelta[*StoredTopic]()
	case trie.Map[model.TopicID, []model.NodeID]:
		return trieDelta[[]model.NodeID]()
	case []*Partition:
		return typedDelta(pointersDelta[Partition]())
	case []*Head:
		return typedDelta(pointersDelta[Head]())
	case []*Receipt:
		return receiptsDelta()
	case MoveList:
		return movesDelta()
	case access.State:
		return accessDelta()
	}
	return deltaOfKind(t)
}

func deltaOfKind(t reflect.Type) delta {
	switch zero := reflect.Zero(t); {
	case zero.CanInt():
		return scalarDelta(func(v reflect.Value) uint64 { return uint64(v.Int()) })
	case zero.CanUint():
		return scalarDelta(reflect.Value.Uint)
	case zero.CanFloat():
		return scalarDelta(func(v reflect.Value) uint64 { return math.Float64bits(v.Float()) })
	case t.Kind() == reflect.Bool:
		return scalarDelta(func(v reflect.Value) uint64 { return bit(v.Bool()) })
	case t.Kind() == reflect.String:
		return scalarDelta(func(v reflect.Value) uint64 { return hashText(v.String()) })
	case t.Kind() == reflect.Pointer:
		return pointerDelta(t)
	case t.Kind() == reflect.Struct:
		return structDelta(t)
	case t.Kind() == reflect.Slice:
		return sliceDelta(t)
	case t.Kind() == reflect.Map:
		return mapDelta(t)
	}
	panic(fmt.Sprintf("metadata: digest: %v needs a case in deltaOf", t))
}

func valueAs[T any](v reflect.Value) T {
	value, _ := reflect.TypeAssert[T](v)
	return value
}

func hashTopicID(id model.TopicID) uint64 {
	if id == (model.TopicID{}) {
		return 0
	}
	return hashText(id[:])
}

// hashTime leaves the time zone out, since decoding picks it by that of the machine.
func hashTime(v reflect.Value) uint64 {
	t := valueAs[time.Time](v)
	if t.IsZero() {
		return 0
	}
	return uint64(digestPath(t.Unix()).with(uint64(t.Nanosecond())))
}

func scalarDelta(number func(reflect.Value) uint64) delta {
	return func(at digestPath, old, now reflect.Value) Digest {
		return at.term(number(now)) - at.term(number(old))
	}
}

func typedDelta[T any](of func(at digestPath, old, now T) Digest) delta {
	return func(at digestPath, old, now reflect.Value) Digest { return of(at, valueAs[T](old), valueAs[T](now)) }
}

// entryDelta is for what may be absent, which is given as the invalid Value.
func entryDelta(t reflect.Type) delta {
	content, zero := deltaOf(t), reflect.Zero(t)
	return func(at digestPath, old, now reflect.Value) Digest {
		sum := at.presence(old.IsValid(), now.IsValid())
		if !old.IsValid() {
			old = zero
		}
		if !now.IsValid() {
			now = zero
		}
		return sum + content(at, old, now)
	}
}

func pointerDelta(t reflect.Type) delta {
	target := entryDelta(t.Elem())
	return func(at digestPath, old, now reflect.Value) Digest {
		if old.UnsafePointer() == now.UnsafePointer() {
			return 0
		}
		return target(at, old.Elem(), now.Elem())
	}
}

// structDelta names fields as snapshots do. Unexported fields are derived from the others, and left out.
func structDelta(t reflect.Type) delta {
	type field struct {
		index int
		name  uint64
		delta delta
	}
	var fields []field
	for i := range t.NumField() {
		f := t.Field(i)
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); f.IsExported() && name != "-" {
			fields = append(fields, field{i, hashText(cmp.Or(name, f.Name)), deltaOf(f.Type)})
		}
	}
	if len(fields) == 0 {
		panic(fmt.Sprintf("metadata: digest: %v exports no field, and needs a case in deltaOf", t))
	}
	return func(at digestPath, old, now reflect.Value) (sum Digest) {
		for _, f := range fields {
			sum += f.delta(at.with(f.name), old.Field(f.index), now.Field(f.index))
		}
		return sum
	}
}

func sliceDelta(t reflect.Type) delta {
	entry := entryDelta(t.Elem())
	index := func(list reflect.Value, i int) reflect.Value {
		if i >= list.Len() {
			return reflect.Value{}
		}
		return list.Index(i)
	}
	return func(at digestPath, old, now reflect.Value) (sum Digest) {
		if old.Len() == now.Len() && old.UnsafePointer() == now.UnsafePointer() {
			return 0
		}
		for i := range max(old.Len(), now.Len()) {
			sum += entry(at.with(uint64(i)), index(old, i), index(now, i))
		}
		return sum
	}
}

// hasherOf hashes whole values, such as the keys of a map.
func hasherOf(t reflect.Type) func(reflect.Value) uint64 {
	entry := entryDelta(t)
	return func(v reflect.Value) uint64 { return uint64(entry(1, reflect.Value{}, v)) }
}

// mapDelta looks at each key of a map that has changed, as Apply did when it copied the map.
func mapDelta(t reflect.Type) delta {
	hash, entry := hasherOf(t.Key()), entryDelta(t.Elem())
	return func(at digestPath, old, now reflect.Value) (sum Digest) {
		if old.UnsafePointer() == now.UnsafePointer() {
			return 0
		}
		for key, value := range now.Seq2() {
			sum += entry(at.with(hash(key)), old.MapIndex(key), value)
		}
		for key, value := range old.Seq2() {
			if !now.MapIndex(key).IsValid() {
				sum += entry(at.with(hash(key)), value, reflect.Value{})
			}
		}
		return sum
	}
}

func trieDelta[V any]() delta {
	content := deltaOf(reflect.TypeFor[V]())
	return typedDelta(func(at digestPath, old, now trie.Map[model.TopicID, V]) (sum Digest) {
		for _, id := range now.ChangedSince(old) {
			before, was := old.Lookup(id)
			after, is := now.Lookup(id)
			entry := at.with(hashTopicID(id))
			sum += entry.presence(was, is) + content(entry, reflect.ValueOf(before), reflect.ValueOf(after))
		}
		return sum
	})
}

// pointersDelta passes over shared entries without reflection. A nil entry counts as none.
func pointersDelta[T any]() func(at digestPath, old, now []*T) Digest {
	entry := deltaOf(reflect.TypeFor[*T]())
	return func(at digestPath, old, now []*T) (sum Digest) {
		for i := range max(len(old), len(now)) {
			var before, after *T
			if i < len(old) {
				before = old[i]
			}
			if i < len(now) {
				after = now[i]
			}
			if before != after {
				sum += entry(at.with(uint64(i)), reflect.ValueOf(before), reflect.ValueOf(after))
			}
		}
		return sum
	}
}

func movesDelta() delta {
	one, all := deltaOf(reflect.TypeFor[*Move]()), pointersDelta[Move]()
	return typedDelta(func(at digestPath, old, now MoveList) (sum Digest) {
		positions, isSamePlan := now.ChangedSince(old)
		if !isSamePlan {
			return all(at, old.Slice(), now.Slice())
		}
		for _, i := range positions {
			sum += one(at.with(uint64(i)), reflect.ValueOf(old.At(i)), reflect.ValueOf(now.At(i)))
		}
		return sum
	})
}

// receiptsDelta takes receipts as a set, since all their positions change when the oldest is dropped.
func receiptsDelta() delta {
	hash := hasherOf(reflect.TypeFor[*Receipt]())
	return typedDelta(func(at digestPath, old, now []*Receipt) (sum Digest) {
		if len(old) == len(now) && (len(old) == 0 || &old[0] == &now[0]) {
			return 0
		}
		for _, r := range old {
			if len(now) > 0 && now[0] == r {
				now = now[1:]
				continue
			}
			sum -= at.term(hash(reflect.ValueOf(r)))
		}
		for _, r := range now {
			sum += at.term(hash(reflect.ValueOf(r)))
		}
		return sum
	})
}

// accessDelta adds the ACLs to the exported fields.
func accessDelta() delta {
	exported, hash := structDelta(reflect.TypeFor[access.State]()), hasherOf(reflect.TypeFor[access.Rule]())
	return func(at digestPath, old, now reflect.Value) Digest {
		sum := exported(at, old, now)
		before, after := valueAs[access.State](old), valueAs[access.State](now)
		for _, rule := range after.RulesNotIn(&before) {
			sum += at.term(hash(reflect.ValueOf(rule)))
		}
		for _, rule := range before.RulesNotIn(&after) {
			sum -= at.term(hash(reflect.ValueOf(rule)))
		}
		return sum
	}
}
