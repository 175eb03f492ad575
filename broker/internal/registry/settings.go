package registry

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/internal/schema"
)

// Mode says which changes a subject takes.
type Mode string

// The modes.
const (
	ModeReadWrite Mode = "READWRITE"
	ModeReadOnly  Mode = "READONLY"
	// ModeReadOnlyOverride, set for the registry, also applies to subjects that have a mode of their own.
	ModeReadOnlyOverride Mode = "READONLY_OVERRIDE"
	// ModeImport takes schemas with given ids and versions, and does not check their compatibility.
	ModeImport Mode = "IMPORT"
)

// ParseMode reads a mode in any case.
func ParseMode(text string) (Mode, error) {
	mode := Mode(strings.ToUpper(text))
	if !slices.Contains([]Mode{ModeReadWrite, ModeReadOnly, ModeReadOnlyOverride, ModeImport}, mode) {
		return "", Errorf(InvalidMode, "Invalid mode. Valid values are READWRITE, READONLY, READONLY_OVERRIDE and IMPORT.")
	}
	return mode, nil
}

// ParseLevel reads a compatibility level in any case.
func ParseLevel(text string) (schema.Level, error) {
	level, err := schema.ParseLevel(text)
	if err != nil {
		return "", Errorf(InvalidLevel, "Invalid compatibility level. Valid values are none, backward, forward, full, "+
			"backward_transitive, forward_transitive, and full_transitive")
	}
	return level, nil
}

// Settings are what is set for a subject or for the registry. A zero field is not set.
type Settings struct {
	Level     schema.Level `json:"compatibility,omitempty"`
	Normalize *bool        `json:"normalize,omitempty"`
	Mode      Mode         `json:"mode,omitempty"`
}

// or fills in what is not set.
func (s Settings) or(other Settings) Settings {
	return Settings{cmp.Or(s.Level, other.Level), cmp.Or(s.Normalize, other.Normalize), cmp.Or(s.Mode, other.Mode)}
}

// HasConfig reports whether anything but the mode is set. The REST API has one path for those settings, and another for
// the mode.
func (s Settings) HasConfig() bool { return s.Level != "" || s.Normalize != nil }

// Own returns what is set for a subject, or with "" for the registry.
func (s *State) Own(subject string) Settings { return s.settings.get(subject) }

// SubjectsWithMode lists the subjects that have a mode of their own.
func (s *State) SubjectsWithMode() (subjects []string) {
	for subject, settings := range s.settings.from("") {
		if subject != "" && settings.Mode != "" {
			subjects = append(subjects, subject)
		}
	}
	return subjects
}

// InForce returns the settings of a subject with what it inherits.
func (s *State) InForce(subject string) Settings {
	global := s.settings.get("")
	settings := s.settings.get(subject).or(global).or(Settings{Level: schema.Backward, Mode: ModeReadWrite})
	if global.Mode == ModeReadOnlyOverride {
		settings.Mode = global.Mode
	}
	return settings
}

// Level is the compatibility level in force for a subject.
func (s *State) Level(subject string) schema.Level { return s.InForce(subject).Level }

// Mode is the mode in force for a subject.
func (s *State) Mode(subject string) Mode { return s.InForce(subject).Mode }

func (s *State) normalizes(subject string) bool {
	normalize := s.InForce(subject).Normalize
	return normalize != nil && *normalize
}

func (s *State) checkWritable(subject string) error {
	if mode := s.Mode(subject); mode == ModeReadOnly || mode == ModeReadOnlyOverride {
		return Errorf(NotPermitted, "Subject %s is in read-only mode", cmp.Or(subject, "null"))
	}
	return nil
}

// Configure changes the mode or the other settings of a subject, or with Subject "" of the registry. The subject need
// not exist yet. Result: Previous, as they were in force.
type Configure struct {
	Subject string `json:"subject"`
	IsMode  bool   `json:"is_mode,omitempty"`
	// Set has the new values, unless IsRemoval removes the current values.
	Set       Settings `json:"set"`
	IsRemoval bool     `json:"is_removal,omitempty"`
	// Force sets the mode IMPORT even if there are schemas.
	Force bool `json:"force,omitempty"`
}

func (s *State) configure(c Configure) ([]record.Rec, Result, error) {
	if err := s.checkConfigure(c); err != nil {
		return nil, Result{}, err
	}
	own := s.settings.get(c.Subject)
	switch {
	case !c.IsRemoval:
		own = c.Set.or(own)
	case c.IsMode:
		own.Mode = ""
	default:
		own = Settings{Mode: own.Mode}
	}
	return []record.Rec{newRecord(settingsKey(c.Subject), own)}, Result{Previous: s.InForce(c.Subject)}, nil
}

func (s *State) checkConfigure(c Configure) error {
	own := s.settings.get(c.Subject)
	if err := s.checkRoomForSettings(c.Subject); err != nil {
		return err
	}
	if !c.IsMode {
		if err := s.checkWritable(c.Subject); err != nil {
			return err
		}
	}
	switch {
	case c.IsRemoval && c.Subject != "" && (c.IsMode && own.Mode == "" || !c.IsMode && !own.HasConfig()):
		return errNoSubject(c.Subject)
	case c.Set.Mode != ModeImport || c.Force || s.Mode(c.Subject) == ModeImport:
	case len(s.versionsOf(c.Subject, false)) > 0 || c.Subject == "" && len(s.Subjects("", false)) > 0:
		return Errorf(NotPermitted, "Cannot import since found existing subjects; use force to keep them and import more")
	}
	return nil
}

func (s *State) checkRoomForSettings(subject string) error {
	if s.settings.get(subject) != (Settings{}) || subject == "" {
		return nil
	}
	if s.settings.size() >= versionsMax {
		return Errorf(NotPermitted, "The registry is full: %d subjects have settings; delete some", versionsMax)
	}
	return CheckSubject(subject)
}
