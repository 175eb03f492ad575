package registry

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/schema"
)

// Cache keeps parsed schemas, as many as it likes. It must be safe for concurrent use.
type Cache interface {
	Get(*Entry) *schema.Schema // nil if it has none
	Put(*Entry, *schema.Schema)
	// Likeness returns the result of compute, which it may have cached. It keeps a registration from parsing every
	// earlier version.
	Likeness(e *Entry, compute func() schema.Likeness) schema.Likeness
}

// CheckSubject refuses a name that no subject can have.
func CheckSubject(subject string) error {
	if err := schema.CheckSubject(subject); err != nil {
		return Errorf(InvalidSubject, "The specified subject %.100q is not valid: %v", subject, err)
	}
	return nil
}

// Check refuses a definition that is invalid regardless of the registry's content.
func (d Definition) Check() error {
	switch _, err := schema.ParseType(string(d.Type)); {
	case err != nil:
		return Errorf(InvalidSchema, "Invalid schema type: %v", err)
	case strings.TrimSpace(d.Text) == "":
		return Errorf(InvalidSchema, "Empty schema")
	case len(d.Text) > schema.TextMaxBytes:
		return Errorf(SchemaTooLarge, "The schema has %d bytes, expected at most %d: split it, and use references",
			len(d.Text), schema.TextMaxBytes)
	case len(d.References) > schema.ReferencesMax:
		return errManyReferences
	}
	for _, r := range d.References {
		if r.Name == "" || len(r.Name) > nameBytesMax || CheckSubject(r.Subject) != nil {
			return Errorf(InvalidSchema, "Invalid reference %.100q: expected a name and a subject of 1 to %d bytes each",
				r.Name, nameBytesMax)
		}
	}
	return nil
}

var errManyReferences = Errorf(InvalidSchema, "The schema has more than %d references, with those of its references",
	schema.ReferencesMax)

// candidate is a client's schema as it would be stored.
type candidate struct {
	Entry
	parsed *schema.Schema
}

// parse judges a client's schema. With deleted it may refer to soft-deleted versions.
func (s *State) parse(d Definition, normalize, deleted bool) (*candidate, error) {
	if err := d.Check(); err != nil {
		return nil, err
	}
	d.Type, _ = schema.ParseType(string(d.Type)) // Check has seen to the error.
	d.References = slices.Clone(d.References)
	if normalize {
		slices.SortStableFunc(d.References, func(a, b Reference) int { return cmp.Compare(a.Name, b.Name) })
	}
	var referenced []string
	for i, r := range d.References {
		found, err := s.Get(r.Subject, r.Version, deleted)
		if err != nil {
			return nil, Errorf(InvalidSchema, "Invalid %s schema. Error: the reference %q names version %d of subject '%s', "+
				"which does not exist; register it first", d.Type, r.Name, r.Version, r.Subject)
		}
		d.References[i].Version = found.Version // It may have been Latest.
		referenced = append(referenced, fmt.Sprintf("%q %q %d %s", r.Name, r.Subject, found.Version, found.Fingerprint))
	}
	parsed, err := s.parseStored(d)
	if err == nil && normalize {
		d.Text = parsed.Normalized()
		parsed, err = s.parseStored(d)
	}
	if err != nil {
		return nil, Errorf(InvalidSchema, "Invalid %s schema. Error: %v", d.Type, err)
	}
	d.Text = parsed.Text()
	slices.Sort(referenced)
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %s %q", d.Type, parsed.Identity(), referenced))
	entry := Entry{Definition: d, GUID: guidText(sum[:guidBytes]), Fingerprint: hex.EncodeToString(sum[:])}
	return &candidate{entry, parsed}, d.Check()
}

// guidBytes is the length of a GUID in a record's header.
const guidBytes = 16

func guidText(b []byte) string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:guidBytes])
}

// matches reports whether a stored schema is the candidate. It compares the texts too, since another build may have
// computed the stored fingerprint.
func (c *candidate) matches(e *Entry) bool {
	return e.Fingerprint == c.Fingerprint || e.equals(c.Definition)
}

func (d Definition) equals(other Definition) bool {
	return cmp.Or(d.Type, schema.Avro) == cmp.Or(other.Type, schema.Avro) && d.Text == other.Text &&
		slices.Equal(d.References, other.References)
}

// Parsed returns a stored schema with its references resolved.
func (s *State) Parsed(e *Entry) (*schema.Schema, error) {
	if parsed := s.cache.Get(e); parsed != nil {
		return parsed, nil
	}
	parsed, err := s.parseStored(e.Definition)
	if err != nil {
		return nil, fmt.Errorf("parse the stored schema %s: %v", e.GUID, err) //nolint:errorlint // It is no refusal.
	}
	s.cache.Put(e, parsed)
	return parsed, nil
}

func (s *State) parseStored(d Definition) (*schema.Schema, error) {
	source, err := s.source(d, map[SubjectVersion]*schema.Source{})
	if err != nil {
		return nil, err
	}
	return schema.Parse(*source)
}

// source gathers the texts that a schema refers to. There is no cycle, since a version exists before the versions that
// refer to it, and outlives them.
func (s *State) source(d Definition, seen map[SubjectVersion]*schema.Source) (*schema.Source, error) {
	source := &schema.Source{Type: d.Type, Text: d.Text}
	for _, r := range d.References {
		if seen[r.SubjectVersion] == nil {
			if seen[r.SubjectVersion] = nil; len(seen) > schema.ReferencesMax {
				return nil, errManyReferences
			}
			found, err := s.Get(r.Subject, r.Version, true)
			if err == nil {
				seen[r.SubjectVersion], err = s.source(found.Definition, seen)
			}
			if err != nil {
				return nil, err
			}
		}
		source.References = append(source.References, schema.Reference{Name: r.Name, Source: seen[r.SubjectVersion]})
	}
	return source, nil
}
