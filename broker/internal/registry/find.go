package registry

import (
	"slices"

	"github.com/ister-mq/ister/internal/schema"
)

// Lookup finds the newest version of a subject that has a schema.
func (s *State) Lookup(subject string, d Definition, normalize, deleted bool) (Registered, error) {
	versions := s.versionsOf(subject, deleted)
	if len(versions) == 0 {
		return Registered{}, errNoSubject(subject)
	}
	normalize = normalize || s.normalizes(subject)
	c, err := s.parse(d, normalize, true)
	if err != nil {
		return Registered{}, err
	}
	if v, match := s.find(versions, c, normalize); match != matchNone {
		return s.registered(subject, v), nil
	}
	return Registered{}, Errorf(SchemaNotFound, "Schema not found")
}

type match int

const (
	matchNone match = iota
	// matchOtherIndexes is the same Protobuf schema from a client that counts message indexes in another way. That
	// match is good enough for a client that may not register. A client that may register gets a new version, under
	// which its records cannot be misread.
	matchOtherIndexes
	matchSame
)

// find returns the newest version that has the candidate's schema, or else the newest version that has it in another
// form.
func (s *State) find(versions []Version, c *candidate, normalize bool) (found Version, _ match) {
	for _, v := range slices.Backward(versions) {
		if c.matches(s.entries.get(v.ID)) {
			return v, matchSame
		}
	}
	if len(versions) == 0 || !normalize && c.Type == schema.Protobuf {
		return found, matchNone
	}
	sent, best := c.parsed.Likeness(), matchNone
	for _, v := range slices.Backward(versions) {
		e := s.entries.get(v.ID)
		if e.Type != c.Type || !c.mayStandFor(e) {
			continue
		}
		switch stored := s.likenessOf(e); {
		case stored.Plain != sent.Plain && (!normalize || stored.Normalized != sent.Normalized):
		case stored.Indexes == sent.Indexes:
			return v, matchSame
		case best == matchNone:
			found, best = v, matchOtherIndexes
		}
	}
	return found, best
}

// mayStandFor compares the references. A generated Avro class has none, since it has their types written out.
func (c *candidate) mayStandFor(e *Entry) bool {
	lacks := func(r Reference) bool { return !slices.Contains(c.References, r) }
	return c.Type == schema.Avro && len(c.References) == 0 ||
		len(e.References) == len(c.References) && !slices.ContainsFunc(e.References, lacks)
}

// likenessOf returns a stored schema's Likeness. A schema that does not parse is like no other schema.
func (s *State) likenessOf(e *Entry) schema.Likeness {
	return s.cache.Likeness(e, func() schema.Likeness {
		parsed, err := s.Parsed(e)
		if err != nil {
			return schema.Likeness{}
		}
		return parsed.Likeness()
	})
}
