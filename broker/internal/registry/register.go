package registry

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/ister-mq/ister/broker/internal/record"
)

// Register makes a schema the next version of a subject, unless the subject has it. Result: ID, GUID, Stored, the
// version in Versions, and Added.
type Register struct {
	// Version and ID are 0 unless the client chooses them, and choosing an id requires the mode IMPORT.
	SubjectVersion
	ID int32 `json:"id,omitempty"`
	Definition
	Normalize bool `json:"normalize,omitempty"`
	// Force skips the check of compatibility.
	Force bool `json:"force,omitempty"`
}

func (s *State) register(r Register) ([]record.Rec, Result, error) {
	if err := CheckSubject(r.Subject); err != nil {
		return nil, Result{}, err
	}
	mode, live := s.Mode(r.Subject), s.versionsOf(r.Subject, false)
	normalize := (r.Normalize || s.normalizes(r.Subject)) && (mode != ModeImport || r.ID == 0)
	c, err := s.parse(r.Definition, normalize, mode == ModeImport)
	if err != nil {
		return nil, Result{}, err
	}
	meant := slices.DeleteFunc(slices.Clone(live), func(v Version) bool {
		return r.ID != 0 && v.ID != r.ID || r.Version != 0 && v.Number != r.Version
	})
	if v, match := s.find(meant, c, normalize); match == matchSame {
		return nil, resultOf(v, s.entries.get(v.ID), 0), nil
	}
	if err := s.checkRegister(r, c); err != nil {
		return nil, Result{}, err
	}
	v := Version{Number: cmp.Or(r.Version, s.nextVersion(r.Subject)), ID: r.ID}
	if v.ID == 0 {
		v.ID = s.idOf(c)
	}
	records, err := s.add(r.Subject, v, c, NotPermitted)
	if err != nil {
		return nil, Result{}, err
	}
	return records, resultOf(v, cmp.Or(s.entries.get(v.ID), &c.Entry), 1), nil
}

func resultOf(v Version, e *Entry, added int) Result {
	return Result{ID: v.ID, GUID: e.GUID, Stored: &e.Definition, Versions: []int32{v.Number}, Added: added}
}

// checkRegister checks a schema that is new to a subject against the subject's mode and compatibility level.
func (s *State) checkRegister(r Register, c *candidate) error {
	if err := s.checkWritable(r.Subject); err != nil {
		return err
	}
	switch isImport := s.Mode(r.Subject) == ModeImport; {
	case isImport && r.ID == 0:
		return Errorf(NotPermitted,
			"Subject %s is not in read-write mode: in the mode IMPORT a schema needs an id", r.Subject)
	case isImport:
		return nil
	case r.ID != 0:
		return Errorf(NotPermitted, "Subject %s is not in import mode: leave the id out, or set the mode IMPORT", r.Subject)
	case r.Version != 0 && r.Version != s.nextVersion(r.Subject):
		return Errorf(InvalidSchema, "Version is not one more than previous version: got %d, expected %d",
			r.Version, s.nextVersion(r.Subject))
	case len(s.subjects.get(r.Subject)) == 0 && r.Subject != strings.TrimSpace(r.Subject):
		// No topic has such a subject, and lists show it like the one that was meant. An import may bring one.
		return Errorf(InvalidSubject, "The specified subject %.100q is not valid: it begins or ends with white space",
			r.Subject)
	case r.Force:
		return nil
	}
	messages, err := s.incompatibilities(s.Level(r.Subject), c, s.versionsOf(r.Subject, false))
	if len(messages) > 0 {
		return Errorf(Incompatible,
			"Schema being registered is incompatible with an earlier schema for subject %q, details: [%s]",
			r.Subject, strings.Join(messages, ", "))
	}
	return err
}

// nextVersion returns the number after a subject's highest version, including soft-deleted versions.
func (s *State) nextVersion(subject string) int32 {
	if versions := s.subjects.get(subject); len(versions) > 0 {
		return versions[len(versions)-1].Number + 1
	}
	return 1
}

// idOf is the id that a schema has under any subject, or else the next free id.
func (s *State) idOf(c *candidate) int32 {
	if ids := s.byFingerprint.get(c.Fingerprint); len(ids) > 0 {
		return ids[0]
	}
	return s.nextID
}

// add returns the records of a version. conflict is the code for an id or a version that stands for another schema.
func (s *State) add(subject string, v Version, c *candidate, conflict Code) ([]record.Rec, error) {
	at, stored := SubjectVersion{subject, v.Number}, s.entries.get(v.ID)
	if err := s.checkFree(at, v.ID, stored == nil || c.matches(stored), conflict); err != nil {
		return nil, err
	}
	if s.versions >= versionsMax || len(s.subjects.get(subject)) >= subjectVersionsMax ||
		stored == nil && s.textBytes+c.size() > textBytesMax {
		return nil, Errorf(NotPermitted, "The registry is full: it takes %d versions, %d of them in one subject, "+
			"and %d MiB of schemas; delete some permanently", versionsMax, subjectVersionsMax, textBytesMax>>20)
	}
	var records []record.Rec
	if v.ID >= s.nextID {
		records = append(records, newRecord(keyNextID, v.ID+1))
	}
	if stored == nil {
		records = append(records, newRecord(schemaKey(v.ID), c.Entry))
	}
	return append(records, newRecord(versionKey(at), v)), nil
}

// checkFree refuses an id and a version that are out of range, or that stand for another schema.
func (s *State) checkFree(at SubjectVersion, id int32, isIDFree bool, conflict Code) error {
	switch old, exists := s.version(at); {
	case id < 1 || id == math.MaxInt32 || at.Version < 1 || at.Version == math.MaxInt32:
		return Errorf(NotPermitted, "Subject '%s' would get id %d and version %d, expected 1 to %d for each",
			at.Subject, id, at.Version, math.MaxInt32-1)
	case !isIDFree:
		return Errorf(conflict, "Overwrite new schema with id %d is not permitted.", id)
	case exists && old.ID != id:
		return Errorf(conflict, "Version %d of subject '%s' has the schema with id %d, and cannot get id %d",
			at.Version, at.Subject, old.ID, id)
	}
	return nil
}
