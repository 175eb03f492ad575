package registry

import (
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/schema"
)

// Registered is a version of a subject with its schema.
type Registered struct {
	SubjectVersion
	ID        int32
	IsDeleted bool
	*Entry
}

func (s *State) registered(subject string, v Version) Registered {
	return Registered{SubjectVersion{subject, v.Number}, v.ID, v.IsDeleted, s.entries.get(v.ID)}
}

// versionsOf lists the live versions of a subject, and with deleted the soft-deleted ones too. The caller must not
// change the list.
func (s *State) versionsOf(subject string, deleted bool) []Version {
	versions := s.subjects.get(subject)
	if deleted || !slices.ContainsFunc(versions, isDeleted) {
		return versions
	}
	return slices.DeleteFunc(slices.Clone(versions), isDeleted)
}

func isDeleted(v Version) bool { return v.IsDeleted }

// Subjects lists, sorted by name, the subjects that begin with a prefix and have a version.
func (s *State) Subjects(prefix string, deleted bool) []string {
	subjects := []string{}
	for subject, versions := range s.subjects.from(prefix) {
		if !strings.HasPrefix(subject, prefix) {
			break
		}
		if deleted || slices.ContainsFunc(versions, func(v Version) bool { return !v.IsDeleted }) {
			subjects = append(subjects, subject)
		}
	}
	return subjects
}

// Versions lists the versions of a subject, oldest first. A subject without any is not found.
func (s *State) Versions(subject string, deleted bool) ([]Registered, error) {
	var out []Registered
	for _, v := range s.versionsOf(subject, deleted) {
		out = append(out, s.registered(subject, v))
	}
	if len(out) == 0 {
		return nil, errNoSubject(subject)
	}
	return out, nil
}

// Get returns one version, which may be Latest.
func (s *State) Get(subject string, version int32, deleted bool) (Registered, error) {
	if v, exists := s.version(SubjectVersion{subject, version}); exists && (deleted || !v.IsDeleted) {
		return s.registered(subject, v), nil
	}
	switch versions := s.versionsOf(subject, deleted); {
	case len(versions) == 0:
		return Registered{}, errNoSubject(subject)
	case version == Latest:
		return s.registered(subject, versions[len(versions)-1]), nil
	}
	return Registered{}, errNoVersion(version)
}

// Users lists the versions that have an id, the soft-deleted ones too. It is empty for an id that is not known.
func (s *State) Users(id int32) []Registered {
	var out []Registered
	for at := range s.usersOf(id) {
		v, _ := s.version(at)
		out = append(out, s.registered(at.Subject, v))
	}
	return out
}

// IDs lists the ids of the schema with a GUID. The caller must not change the list.
func (s *State) IDs(guid string) []int32 { return s.byGUID.get(strings.ToLower(guid)) }

// MaxID is the highest id that was ever given.
func (s *State) MaxID() int32 { return s.nextID - 1 }

// ReferencedBy lists the ids of the schemas that refer to a version. Without deleted, only the schemas of live versions
// count.
func (s *State) ReferencedBy(at SubjectVersion, deleted bool) []int32 {
	ids := []int32{}
	for id := range s.referrersOf(at) {
		if deleted || slices.ContainsFunc(s.Users(id), func(user Registered) bool { return !user.IsDeleted }) {
			ids = append(ids, id)
		}
	}
	return ids
}

// Check says why a schema is not compatible with one version of a subject, which may be Latest. That version alone
// counts, even under a transitive level. Version 0 asks what Register would say.
func (s *State) Check(subject string, version int32, d Definition, normalize bool) ([]string, error) {
	against := s.versionsOf(subject, false)
	if version > 0 {
		v, exists := s.version(SubjectVersion{subject, version})
		if !exists || v.IsDeleted {
			return nil, errNoVersion(version)
		}
		against = []Version{v}
	}
	if version == Latest && len(against) > 0 {
		against = against[len(against)-1:]
	}
	normalize = normalize || s.normalizes(subject)
	c, err := s.parse(d, normalize, false)
	if err != nil {
		return nil, err
	}
	if version == 0 {
		if _, match := s.find(against, c, normalize); match == matchSame {
			return nil, nil
		}
	}
	return s.incompatibilities(s.Level(subject), c, against)
}

func (s *State) incompatibilities(level schema.Level, c *candidate, against []Version) ([]string, error) {
	if level == schema.None || len(against) == 0 {
		return nil, nil
	}
	if !level.IsTransitive() {
		against = against[len(against)-1:]
	}
	// One at a time, so that a subject with many versions is never in memory as a whole.
	for _, v := range slices.Backward(against) {
		parsed, err := s.Parsed(s.entries.get(v.ID))
		if err != nil {
			return nil, err
		}
		earlier := []schema.Version{{Number: int(v.Number), Schema: parsed}}
		if messages := schema.Check(level, c.parsed, earlier); len(messages) > 0 {
			return messages, nil
		}
	}
	return nil, nil
}
