package registry

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ister-mq/ister/internal/schema"
)

// The bounds of a registry. Every node that uses it keeps all of it in memory.
const (
	textBytesMax       = 64 << 20 // of all schemas together
	versionsMax        = 100_000  // of all subjects together; it also bounds the subjects that have settings
	subjectVersionsMax = 10_000
	nameBytesMax       = 512 // of a subject, and of the name of a reference
)

// Latest stands for the newest version of a subject.
const Latest = -1

// State is the whole registry. Reading it from several goroutines is safe while nobody calls Apply.
type State struct {
	cache Cache

	nextID   int32
	entries  map[int32]*Entry
	subjects map[string][]Version // never empty, oldest first
	settings map[string]Settings  // "" has those of the registry

	// These follow from the fields above. An import can give one schema several ids.
	users         map[int32][]SubjectVersion
	byFingerprint map[string][]int32
	byGUID        map[string][]int32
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
		entries: map[int32]*Entry{}, subjects: map[string][]Version{}, settings: map[string]Settings{},
		users: map[int32][]SubjectVersion{}, byFingerprint: map[string][]int32{}, byGUID: map[string][]int32{},
	}
}

// Clone returns a State that Apply can change without changing s.
func (s *State) Clone() *State {
	c := *s
	c.entries, c.subjects, c.settings = maps.Clone(s.entries), maps.Clone(s.subjects), maps.Clone(s.settings)
	c.users, c.byFingerprint, c.byGUID = maps.Clone(s.users), maps.Clone(s.byFingerprint), maps.Clone(s.byGUID)
	return &c
}

// setEntry puts a schema in place, or with nil removes it.
func (s *State) setEntry(id int32, e *Entry) {
	if old := s.entries[id]; old != nil {
		removeSorted(s.byFingerprint, old.Fingerprint, id, cmp.Compare)
		removeSorted(s.byGUID, old.GUID, id, cmp.Compare)
		s.textBytes -= old.size()
		delete(s.entries, id)
	}
	if e != nil {
		insertSorted(s.byFingerprint, e.Fingerprint, id, cmp.Compare)
		insertSorted(s.byGUID, e.GUID, id, cmp.Compare)
		s.textBytes += e.size()
		s.entries[id] = e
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
		removeSorted(s.users, old.ID, at, compareSubjectVersions)
		s.versions--
	}
	if v != nil {
		v.Number = at.Version
		insertSorted(s.subjects, at.Subject, *v, compareVersions)
		insertSorted(s.users, v.ID, at, compareSubjectVersions)
		s.versions++
	}
}

func (s *State) version(at SubjectVersion) (Version, bool) {
	versions := s.subjects[at.Subject]
	if i, exists := slices.BinarySearchFunc(versions, Version{Number: at.Version}, compareVersions); exists {
		return versions[i], true
	}
	return Version{}, false
}

func compareVersions(a, b Version) int { return cmp.Compare(a.Number, b.Number) }

func compareSubjectVersions(a, b SubjectVersion) int {
	return cmp.Or(cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Version, b.Version))
}

// insertSorted and removeSorted make a new slice, since clones share the old one.
func insertSorted[K comparable, V any](m map[K][]V, key K, value V, compare func(V, V) int) {
	i, _ := slices.BinarySearchFunc(m[key], value, compare)
	m[key] = slices.Concat(m[key][:i], []V{value}, m[key][i:])
}

func removeSorted[K comparable, V any](m map[K][]V, key K, value V, compare func(V, V) int) {
	if i, exists := slices.BinarySearchFunc(m[key], value, compare); exists {
		m[key] = slices.Concat(m[key][:i], m[key][i+1:])
	}
	if len(m[key]) == 0 {
		delete(m, key)
	}
}
