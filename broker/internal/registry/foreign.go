package registry

import (
	"slices"

	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/internal/schema"
)

// unpackedMax bounds a batch that is searched for schema ids, once it is decompressed.
const unpackedMax = 256 << 20

// EachMention calls look for each schema id that the records of whole batches seem to name.
func EachMention(batches []byte, look func(schema.Mention)) {
	for len(batches) > 0 {
		batch, rest, h, err := record.Next(batches)
		if err != nil || len(batch) == 0 {
			return
		}
		if batches = rest; h.IsControl() {
			continue
		}
		// The error is ignored, since no consumer finds an id in a batch that cannot be decompressed either.
		_ = record.EachStored(batch, unpackedMax, func(key, value []byte, headers record.Headers) bool {
			var keyHeader, valueHeader []byte
			if !headers.IsEmpty() {
				keyHeader, valueHeader = headers.Last(schema.KeyHeader), headers.Last(schema.ValueHeader)
			}
			schema.EachMention(key, value, keyHeader, valueHeader, look)
			return true
		})
	}
}

// Origin is where records come from that were written with the ids of another registry.
type Origin struct {
	// Registry is that other registry, or nil if it is not known.
	Registry *State
	// Topics are the names that the records' topic has there and here.
	Topics []string
}

// Users is State.Users of the other registry.
func (o Origin) Users(id int32) []Registered {
	if o.Registry == nil {
		return nil
	}
	return o.Registry.Users(id)
}

// Clashes reports whether an id stands here for another schema than at the origin. If the origin's schema is not
// known, that is assumed of an id which only subjects of other topics have here.
func (s *State) Clashes(id int32, from Origin) bool {
	mine := s.Users(id)
	if len(mine) == 0 {
		return false
	}
	if theirs := from.Users(id); len(theirs) > 0 {
		return mine[0].Fingerprint != theirs[0].Fingerprint
	}
	return !slices.ContainsFunc(mine, func(v Registered) bool { return !schema.IsOfOtherTopic(v.Subject, from.Topics...) })
}

// Misreads returns a version of this registry by which a record in batches would be decoded, although its id clashes.
func (s *State) Misreads(batches []byte, from Origin) (wrong Registered, isFound bool) {
	clashes, parsed := map[int32]bool{}, map[int32]*schema.Schema{}
	EachMention(batches, func(m schema.Mention) {
		if _, isJudged := clashes[m.ID]; !isJudged {
			clashes[m.ID] = s.Clashes(m.ID, from)
		}
		if isFound || !clashes[m.ID] {
			return
		}
		in, isWriters := s, len(from.Users(m.ID)) > 0
		if isWriters {
			in = from.Registry
		}
		candidate := func() *schema.Schema {
			if _, isParsed := parsed[m.ID]; !isParsed {
				parsed[m.ID], _ = in.Parsed(in.entries.get(m.ID)) // No record is valid by a schema that fails to parse.
			}
			return parsed[m.ID]
		}
		if m.IsReal(candidate, isWriters) {
			wrong, isFound = s.Users(m.ID)[0], true
		}
	})
	return wrong, isFound
}

// Reserve is the command after which the registry gives out no id below next. It changes no schema.
func Reserve(next int32) Command { return Command{Import: &Import{Export: Export{NextID: next}}} }
