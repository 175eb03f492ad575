package registry

import (
	"maps"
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
	return Registered{SubjectVersion{subject, v.Number}, v.ID, v.IsDeleted, s.entries[v.ID]}
}

// versionsOf lists the live versions of a subject, and with deleted the soft-deleted ones too. The caller must not
// change the list.
func (s *State) versionsOf(subject string, deleted bool) []Version {
	versions := s.subjects[subject]
	if deleted || !slices.ContainsFunc(versions, isDeleted) {
		return versions
	}
	return slices.DeleteFunc(slices.Clone(versions), isDeleted)
}

func isDeleted(v Version) bool { return v.IsDeleted }

// Subjects lists by name those that begin with a prefix and have a version.
func (s *State) Subjects(prefix string, deleted bool) []string {
	subjects := []string{}
	for subject := range s.subjects {
		if strings.HasPrefix(subject, prefix) && len(s.versionsOf(subject, deleted)) > 0 {
			subjects = append(subjects, subject)
		}
	}
	slices.Sort(subjects)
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
	for _, at := range s.users[id] {
		v, _ := s.version(at)
		out = append(out, s.registered(at.Subject, v))
	}
	return out
}

// IDs lists the ids of the schema with a GUID. The caller must not change the list.
func (s *State) IDs(guid string) []int32 { return s.byGUID[strings.ToLower(guid)] }

// MaxID is the highest id that was ever given.
func (s *State) MaxID() int32 { return s.nextID - 1 }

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
	if v, exists := s.find(versions, c, normalize); exists {
		return s.registered(subject, v), nil
	}
	return Registered{}, Errorf(SchemaNotFound, "Schema not found")
}

// find returns the newest of versions that has a schema. With normalize it also finds one that was registered in
// another form.
func (s *State) find(versions []Version, c *candidate, normalize bool) (Version, bool) {
	for _, v := range slices.Backward(versions) {
		if c.matches(s.entries[v.ID]) {
			return v, true
		}
	}
	if !normalize {
		return Version{}, false
	}
	for _, v := range slices.Backward(versions) {
		e := s.entries[v.ID]
		lacks := func(r Reference) bool { return !slices.Contains(c.References, r) }
		if e.Type != c.Type || len(e.References) != len(c.References) || slices.ContainsFunc(e.References, lacks) {
			continue
		}
		if parsed, err := s.Parsed(e); err == nil && parsed.Normalized() == c.Text {
			return v, true
		}
	}
	return Version{}, false
}

// ReferencedBy lists the ids of the schemas that refer to a version. Without deleted, only those of live versions
// count.
func (s *State) ReferencedBy(at SubjectVersion, deleted bool) []int32 {
	ids := []int32{}
	for _, user := range s.referrers(func(to SubjectVersion) bool { return to == at }) {
		if deleted || !user.IsDeleted {
			ids = append(ids, user.ID)
		}
	}
	return slices.Compact(ids)
}

// referrers lists, by id, the versions whose schema refers to one of some versions.
func (s *State) referrers(isMeant func(SubjectVersion) bool) (users []Registered) {
	for _, id := range slices.Sorted(maps.Keys(s.entries)) {
		if slices.ContainsFunc(s.entries[id].References, func(r Reference) bool { return isMeant(r.SubjectVersion) }) {
			users = append(users, s.Users(id)...)
		}
	}
	return users
}

// Check says why a schema is not compatible with a version of a subject; version 0 asks what Register would say.
// Under a transitive level all versions count whichever is named, so that it does not pass what Register refuses.
func (s *State) Check(subject string, version int32, d Definition, normalize bool) ([]string, error) {
	against := s.versionsOf(subject, false)
	if version > 0 {
		v, exists := s.version(SubjectVersion{subject, version})
		if !exists || v.IsDeleted {
			return nil, errNoVersion(version)
		}
		if !s.Level(subject).IsTransitive() {
			against = []Version{v}
		}
	}
	normalize = normalize || s.normalizes(subject)
	c, err := s.parse(d, normalize, false)
	if err != nil {
		return nil, err
	}
	if version == 0 {
		if _, exists := s.find(against, c, normalize); exists {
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
		parsed, err := s.Parsed(s.entries[v.ID])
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
