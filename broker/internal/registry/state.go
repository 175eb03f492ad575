package registry

import (
	"cmp"
	"slices"

	"github.com/ister-mq/ister/internal/schema"
)

// The bounds of a registry. Every node that uses it keeps all of it in memory.
const (
	textBytesMax       = 64 << 20 // of all schemas together
	versionsMax        = 100_000  // of all subjects together; it also bounds the subjects that have settings
	subjectVersionsMax = 10_000
	nameBytesMax       = schema.SubjectMaxBytes // of the name of a reference
)

// Latest stands for the newest version of a subject.
const Latest = -1

// State is the whole registry. Reading it from several goroutines is safe while nobody calls Apply.
type State struct {
	cache Cache

	nextID   int32
	entries  table[int32, *Entry]
	subjects table[string, []Version] // never empty, oldest first
	settings table[string, Settings]  // "" has those of the registry

	// These follow from the fields above. An import can give one schema several ids.
	users         tree[link] // by id, the versions that have it
	referrers     tree[link] // by version, the schemas that refer to it
	byFingerprint table[string, []int32]
	byGUID        table[string, []int32]
	textBytes     int
	versions      int
}

// Definition is a schema as clients give it.
type Definition struct {
	Type       schema.Type `json:"schemaType,omitempty"`
	References []Reference `json:"references,omitempty"`
	Text       string      `json:"schema"`
}

// Reference names a version that a schema imports.
type Reference struct {
	Name string `json:"name"`
	SubjectVersion
}

// SubjectVersion names one version of a subject.
type SubjectVersion struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// Entry is the schema that an id stands for.
type Entry struct {
	Definition
	GUID string `json:"guid"`
	// Fingerprint is equal for equal schemas with equal references. It is stored so that a replay parses nothing.
	Fingerprint string `json:"fingerprint"`
}

// Version is one version of a subject.
type Version struct {
	Number    int32 `json:"-"`
	ID        int32 `json:"id"`
	IsDeleted bool  `json:"deleted,omitempty"`
}

// New returns an empty registry.
func New(cache Cache) *State {
	return &State{
		cache: cache, nextID: 1,
		entries: newTable[int32, *Entry](), subjects: newTable[string, []Version](), settings: newTable[string, Settings](),
		users: newTree(isBeforeByID), referrers: newTree(isBeforeByVersion),
		byFingerprint: newTable[string, []int32](), byGUID: newTable[string, []int32](),
	}
}

// Clone returns a State that Apply can change without changing s. It takes constant time. It may run concurrently with
// readers of s, but not with another Clone.
func (s *State) Clone() *State {
	c := *s
	c.entries, c.subjects, c.settings = s.entries.clone(), s.subjects.clone(), s.settings.clone()
	c.users, c.referrers = s.users.Clone(), s.referrers.Clone()
	c.byFingerprint, c.byGUID = s.byFingerprint.clone(), s.byGUID.clone()
	return &c
}

// setEntry puts a schema in place, or with nil removes it.
func (s *State) setEntry(id int32, e *Entry) {
	if old := s.entries.get(id); old != nil {
		removeSorted(s.byFingerprint, old.Fingerprint, id, cmp.Compare)
		removeSorted(s.byGUID, old.GUID, id, cmp.Compare)
		s.textBytes -= old.size()
		s.entries.remove(id)
		for _, r := range old.References {
			s.referrers.Delete(link{id, r.SubjectVersion})
		}
	}
	if e != nil {
		insertSorted(s.byFingerprint, e.Fingerprint, id, cmp.Compare)
		insertSorted(s.byGUID, e.GUID, id, cmp.Compare)
		s.textBytes += e.size()
		s.entries.set(id, e)
		for _, r := range e.References {
			s.referrers.Set(link{id, r.SubjectVersion})
		}
	}
}

func (d Definition) size() int {
	n := len(d.Text)
	for _, r := range d.References {
		n += len(r.Name) + len(r.Subject)
	}
	return n
}

// setVersion puts a version in place, or with nil removes it.
func (s *State) setVersion(at SubjectVersion, v *Version) {
	if old, exists := s.version(at); exists {
		removeSorted(s.subjects, at.Subject, old, compareVersions)
		s.users.Delete(link{old.ID, at})
		s.versions--
	}
	if v != nil {
		v.Number = at.Version
		insertSorted(s.subjects, at.Subject, *v, compareVersions)
		s.users.Set(link{v.ID, at})
		s.versions++
	}
}

func (s *State) version(at SubjectVersion) (Version, bool) {
	versions := s.subjects.get(at.Subject)
	if i, exists := slices.BinarySearchFunc(versions, Version{Number: at.Version}, compareVersions); exists {
		return versions[i], true
	}
	return Version{}, false
}

func compareVersions(a, b Version) int { return cmp.Compare(a.Number, b.Number) }

func compareSubjectVersions(a, b SubjectVersion) int {
	return cmp.Or(cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Version, b.Version))
}

// insertSorted and removeSorted make a new slice, since clones share the old slice.
func insertSorted[V any](t table[string, []V], key string, value V, compare func(V, V) int) {
	list := t.get(key)
	i, _ := slices.BinarySearchFunc(list, value, compare)
	t.set(key, slices.Concat(list[:i], []V{value}, list[i:]))
}

func removeSorted[V any](t table[string, []V], key string, value V, compare func(V, V) int) {
	list := t.get(key)
	switch i, exists := slices.BinarySearchFunc(list, value, compare); {
	case exists && len(list) == 1:
		t.remove(key)
	case exists:
		t.set(key, slices.Concat(list[:i], list[i+1:]))
	}
}
