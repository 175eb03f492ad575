package client

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/ister-mq/ister/admin/adminv1"
)

// SchemaExport is the content of a registry.
type SchemaExport struct {
	// NextID is above every id that the registry has given, also those of schemas that are gone.
	NextID   int32             `json:"next_id,omitempty"`
	Versions []Schema          `json:"versions,omitempty"`
	Settings []SubjectSettings `json:"settings,omitempty"`
	// Hidden counts the subjects that were left out because the caller may not see them.
	Hidden int `json:"hidden,omitempty"`
	// Stripped names what was left out of another registry: metadata, rules, aliases and the settings that go with them.
	Stripped []string `json:"stripped,omitempty"`
	// Contracts are those of Stripped without which records would be written or read in another way.
	Contracts []DataContract `json:"contracts,omitempty"`
}

// DataContract is the rules or the tags that another registry has for a subject, or with Subject "" for all subjects.
// Serializers act on them, for example by encrypting a field.
type DataContract struct {
	Subject string `json:"subject"`
	What    string `json:"what"`
}

// noteContract notes a rule set or metadata, unless it has only properties, which describe a schema for people.
func (e *SchemaExport) noteContract(subject, where string, value any) {
	fields, _ := value.(map[string]any)
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		list, _ := fields[name].([]any)
		members, _ := fields[name].(map[string]any)
		if name != "properties" && len(list)+len(members) > 0 {
			e.Contracts = append(e.Contracts, DataContract{subject, name + " in " + where})
		}
	}
}

// SubjectSettings are what was set for a subject, or with Subject "" for the registry.
type SubjectSettings struct {
	Subject   string `json:"subject"`
	Level     string `json:"compatibility,omitempty"`
	Normalize *bool  `json:"normalize,omitempty"`
	Mode      string `json:"mode,omitempty"`
}

// Export reads the whole registry: this cluster's at one moment, another one subject by subject and without its modes.
func (s Schemas) Export(ctx context.Context) (SchemaExport, error) {
	if s.retry != nil {
		return getAs[SchemaExport](ctx, s, "/ister/export")
	}
	var out SchemaExport
	subjects, err := s.allSubjects(ctx)
	if err != nil {
		return out, err
	}
	for _, subject := range append([]string{""}, subjects...) {
		if err = unlessNotFound(s.exportSettings(ctx, subject, &out)); err == nil && subject != "" {
			err = s.exportSubject(ctx, subject, &out)
		}
		if err != nil {
			return out, fmt.Errorf("read subject %q: %w", subject, err)
		}
	}
	return out, s.noteAliases(ctx, &out)
}

// paged reads a list that a registry may cut short. One that ignores the offset repeats itself, which ends the list.
func paged[T any](ctx context.Context, s Schemas, path string, name func(T) string) (all []T, _ error) {
	seen := map[string]bool{}
	for {
		page, err := getAs[[]T](ctx, s, fmt.Sprintf("%s&offset=%d", path, len(all)))
		before := len(all)
		for _, item := range page {
			if !seen[name(item)] {
				seen[name(item)], all = true, append(all, item)
			}
		}
		if err != nil || len(all) == before {
			return all, err
		}
	}
}

func (s Schemas) allSubjects(ctx context.Context) ([]string, error) {
	return paged(ctx, s, "/subjects?deleted=true", func(subject string) string { return subject })
}

// noteAliases finds the aliases, which no list of subjects has. A registry that refuses the call has none.
func (s Schemas) noteAliases(ctx context.Context, out *SchemaExport) error {
	type aliased struct {
		Subject string   `json:"subject"`
		Aliases []string `json:"aliases"`
	}
	all, err := paged(ctx, s, "/schemas?aliases=true&latestOnly=true", func(a aliased) string { return a.Subject })
	for _, one := range all {
		for _, alias := range one.Aliases {
			out.Stripped = append(out.Stripped, fmt.Sprintf("the alias %s of %s", alias, one.Subject))
		}
	}
	if AsRefusal(err) != nil {
		return nil
	}
	return err
}

func (s Schemas) exportSettings(ctx context.Context, subject string, out *SchemaExport) error {
	config, err := getAs[map[string]any](ctx, s, settingPath("/config", subject))
	if err != nil {
		return err
	}
	settings := SubjectSettings{Subject: subject}
	for _, name := range slices.Sorted(maps.Keys(config)) {
		switch value := config[name]; {
		case name == "compatibilityLevel":
			settings.Level, _ = value.(string)
		case name == "normalize" && value != nil:
			settings.Normalize = new(value == true)
		case value != nil && value != false && value != "":
			out.Stripped = append(out.Stripped, fmt.Sprintf("the setting %s of %s", name, cmp.Or(subject, "the registry")))
			out.noteContract(subject, "the setting "+name, value)
		}
	}
	out.Settings = append(out.Settings, settings)
	return nil
}

func (s Schemas) exportSubject(ctx context.Context, subject string, out *SchemaExport) error {
	all, err := s.Versions(ctx, subject, true)
	if err != nil {
		return err
	}
	live, err := s.Versions(ctx, subject, false)
	if unlessNotFound(err) != nil {
		return err
	}
	type withRules struct {
		Schema
		Metadata map[string]any `json:"metadata"`
		Rules    map[string]any `json:"ruleSet"`
	}
	for _, version := range all {
		one, err := getAs[withRules](ctx, s, versionPath(subject, version)+flag("deleted", true))
		if err != nil {
			return err
		}
		if len(one.Metadata)+len(one.Rules) > 0 {
			out.Stripped = append(out.Stripped, fmt.Sprintf("the metadata and rules of %s version %d", subject, version))
		}
		out.noteContract(subject, fmt.Sprintf("the rule set of version %d", version), one.Rules)
		out.noteContract(subject, fmt.Sprintf("the metadata of version %d", version), one.Metadata)
		one.Deleted = !slices.Contains(live, version)
		out.Versions, out.NextID = append(out.Versions, one.Schema), max(out.NextID, one.ID+1)
	}
	return nil
}

func unlessNotFound(err error) error {
	if r := AsRefusal(err); r != nil && r.Kind == adminv1.Refusal_NOT_FOUND {
		return nil
	}
	return err
}

// Only keeps some subjects, and the versions that they refer to.
func (e SchemaExport) Only(isWanted func(subject string) bool) SchemaExport {
	e.Versions = e.withReferences(func(s Schema) bool { return isWanted(s.Subject) })
	e.Settings = slices.DeleteFunc(slices.Clone(e.Settings), func(s SubjectSettings) bool { return !isWanted(s.Subject) })
	return e
}

// withReferences lists the versions that are wanted and those that they refer to, each after its references.
func (e SchemaExport) withReferences(isWanted func(Schema) bool) (ordered []Schema) {
	at := map[SchemaReference]int{}
	for i, v := range e.Versions {
		at[SchemaReference{Subject: v.Subject, Version: v.Version}] = i
	}
	isVisited := make([]bool, len(e.Versions))
	var visit func(int)
	visit = func(i int) {
		if isVisited[i] {
			return
		}
		isVisited[i] = true
		for _, r := range e.Versions[i].References {
			if other, ok := at[SchemaReference{Subject: r.Subject, Version: r.Version}]; ok {
				visit(other)
			}
		}
		ordered = append(ordered, e.Versions[i])
	}
	for i, v := range e.Versions {
		if isWanted(v) {
			visit(i)
		}
	}
	return ordered
}

// One request of an import has so many versions and bytes at most, or one version.
const (
	importVersionsMax = 200
	importBytesMax    = 512 << 10
)

// Import adds an export to this cluster's registry with its ids and versions, and returns how many versions were new.
// Versions and settings that are there already stay as they are, so an import that was interrupted can be repeated.
// It looks for conflicts before it changes anything: see ReasonSchemaConflict.
func (s Schemas) Import(ctx context.Context, e SchemaExport, dryRun bool) (int, error) {
	parts := []SchemaExport{{NextID: e.NextID}} // First, so that nobody is given one of the ids meanwhile.
	size := 0
	for _, v := range e.withReferences(func(Schema) bool { return true }) {
		last := len(parts) - 1
		if n := len(parts[last].Versions); n == importVersionsMax || n > 0 && size+len(v.Text) > importBytesMax {
			parts, last, size = append(parts, SchemaExport{}), last+1, 0
		}
		parts[last].Versions, size = append(parts[last].Versions, v), size+len(v.Text)
	}
	for settings := range slices.Chunk(e.Settings, importVersionsMax) { // Last, since a mode may be READONLY.
		parts = append(parts, SchemaExport{Settings: settings})
	}
	added, err := s.importParts(ctx, parts, true)
	if err != nil || dryRun {
		return added, err
	}
	return s.importParts(ctx, parts, false)
}

func (s Schemas) importParts(ctx context.Context, parts []SchemaExport, dryRun bool) (added int, _ error) {
	for _, part := range parts {
		var answer struct {
			Added int `json:"added"`
		}
		if err := s.do(ctx, http.MethodPost, "/ister/import"+flag("dryRun", dryRun), part, &answer); err != nil {
			return added, err
		}
		added += answer.Added
	}
	return added, nil
}
