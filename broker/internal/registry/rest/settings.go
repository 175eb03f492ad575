package rest

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/registry"
	"github.com/ister-mq/ister/internal/schema"
)

// configAnswer is the response to a read of the settings. It has a different field name for the level than a change and
// its response have.
type configAnswer struct {
	Level     schema.Level `json:"compatibilityLevel,omitempty"`
	Normalize *bool        `json:"normalize,omitempty"`
}

func getConfig(r *request) (any, error) {
	at, state, err := r.read()
	if err != nil {
		return nil, err
	}
	if at.Subject != "" && !r.flag("defaultToGlobal") && !state.Own(at.Subject).HasConfig() {
		return nil, registry.Errorf(registry.LevelNotSet,
			"Subject '%s' does not have subject-level compatibility configured", at.Subject)
	}
	settings := state.InForce(at.Subject)
	return configAnswer{settings.Level, settings.Normalize}, nil
}

func getMode(r *request) (any, error) {
	at, state, err := r.read()
	if err != nil {
		return nil, err
	}
	if at.Subject != "" && !r.flag("defaultToGlobal") && state.Own(at.Subject).Mode == "" {
		return nil, registry.Errorf(registry.ModeNotSet,
			"Subject '%s' does not have subject-level mode configured", at.Subject)
	}
	return registry.Settings{Mode: state.Mode(at.Subject)}, nil
}

// configure changes the settings of the path. read, where not nil, returns the new settings.
func (r *request) configure(c registry.Configure, read func() (registry.Settings, error)) (registry.Settings, error) {
	var err error
	if c.Subject, err = r.subject(access.AlterConfigs); err == nil && c.Subject != "" {
		err = registry.CheckSubject(c.Subject)
	}
	if err == nil && read != nil {
		c.Set, err = read()
	}
	if err != nil {
		return registry.Settings{}, err
	}
	result, err := r.change(registry.Command{Configure: &c})
	if c.IsRemoval {
		return result.Previous, err
	}
	return c.Set, err
}

func setConfig(r *request) (any, error) {
	return r.configure(registry.Configure{}, func() (settings registry.Settings, err error) {
		var body map[string]any
		if err := r.decode(&body); err != nil {
			return settings, err
		}
		for _, name := range slices.Sorted(maps.Keys(body)) {
			switch value := body[name]; {
			case value == nil:
			case name == "compatibility" || name == "compatibilityLevel":
				level, _ := value.(string)
				settings.Level, err = registry.ParseLevel(level)
			case name == "normalize" && (value == true || value == false):
				settings.Normalize = new(value == true)
			case !isEmpty(value):
				err = registry.Errorf(registry.InvalidLevel,
					"Invalid setting %.50q: this registry has compatibility, and normalize as true or false", name)
			}
			if err != nil {
				return settings, err
			}
		}
		if !settings.HasConfig() {
			_, err = registry.ParseLevel("")
		}
		return settings, err
	})
}

func deleteConfig(r *request) (any, error) {
	previous, err := r.configure(registry.Configure{IsRemoval: true}, nil)
	return configAnswer{previous.Level, previous.Normalize}, err
}

func setMode(r *request) (any, error) {
	if _, err := r.subject(access.AlterConfigs); err != nil {
		return nil, err
	}
	var body struct{ Mode json.RawMessage }
	if err := r.decode(&body); err != nil {
		return nil, err
	}
	if string(body.Mode) == "null" {
		_, err := r.configure(registry.Configure{IsMode: true, IsRemoval: true}, nil)
		return registry.Settings{}, err
	}
	c := registry.Configure{IsMode: true, Force: r.flag("force")}
	return r.configure(c, func() (settings registry.Settings, err error) {
		var mode string
		_ = json.Unmarshal(body.Mode, &mode) // What is no string is no mode.
		if settings.Mode, err = registry.ParseMode(mode); settings.Mode == registry.ModeImport {
			err = r.authorizeCluster() // Who chooses ids can use them up for all subjects.
		}
		return settings, err
	})
}

func deleteMode(r *request) (any, error) {
	subject, err := r.subject(access.AlterConfigs)
	if err == nil && subject == "" && r.flag("recursive") {
		err = r.deleteModesOfSubjects()
	}
	if err != nil {
		return nil, err
	}
	previous, err := r.configure(registry.Configure{IsMode: true, IsRemoval: true}, nil)
	return registry.Settings{Mode: previous.Mode}, err
}

func (r *request) deleteModesOfSubjects() error {
	state, err := r.Registry.State(r.context())
	if err != nil {
		return err
	}
	subjects := state.SubjectsWithMode()
	for _, subject := range subjects {
		if r.authorize(access.AlterConfigs, subject) != nil { // It may not even see the name.
			return registry.Errorf(statusCodes[http.StatusForbidden],
				"%s may not alter the configs of every subject that has a mode", r.x.Caller.Principal)
		}
	}
	for i := 0; i < len(subjects) && err == nil; i++ {
		_, err = r.change(registry.Command{Configure: &registry.Configure{Subject: subjects[i], IsMode: true,
			IsRemoval: true}})
	}
	return err
}
