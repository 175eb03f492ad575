package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/schema"
)

type subjectVersion struct {
	subject string
	version int32
}

func byVersion(versions ...[]client.Schema) map[subjectVersion]client.Schema {
	all := map[subjectVersion]client.Schema{}
	for _, v := range slices.Concat(versions...) {
		all[subjectVersion{v.Subject, v.Version}] = v
	}
	return all
}

// onlyContext returns one context of a registry as if it were the default one.
func onlyContext(all client.SchemaExport, name string) client.SchemaExport {
	prefix := ":." + strings.TrimPrefix(strings.Trim(name, ":"), ".") + ":"
	// within returns the name in the context. One of another context stays qualified, and so is refused.
	within := func(subject string) (string, bool) {
		if prefix == ":.:" && !strings.HasPrefix(subject, ":.") {
			return subject, true
		}
		return strings.CutPrefix(subject, prefix)
	}
	some := client.SchemaExport{NextID: all.NextID, Stripped: all.Stripped}
	for _, v := range all.Versions {
		var isInside bool
		if v.Subject, isInside = within(v.Subject); !isInside {
			continue
		}
		v.References = slices.Clone(v.References)
		for i, r := range v.References {
			if v.References[i].Subject, isInside = within(r.Subject); !isInside && strings.HasPrefix(r.Subject, ":.:") {
				v.References[i].Subject = ":.default" + r.Subject[2:] // It must not come to mean this context.
			}
		}
		some.Versions = append(some.Versions, v)
	}
	for _, s := range all.Settings {
		if subject, isInside := within(s.Subject); isInside || s.Subject == "" {
			s.Subject = subject
			some.Settings = append(some.Settings, s)
		}
	}
	for _, c := range all.Contracts {
		if subject, isInside := within(c.Subject); isInside || c.Subject == "" {
			c.Subject = subject
			some.Contracts = append(some.Contracts, c)
		}
	}
	return some
}

// withPlainReferences resolves what Confluent's registry may store in a reference: the default context, and latest.
// An id that is here already keeps the version that was the latest when it came.
func withPlainReferences(e, here client.SchemaExport) client.SchemaExport {
	type reference struct {
		id            int32
		name, subject string
	}
	latest, resolved := map[string]int32{}, map[reference]int32{}
	for _, v := range here.Versions {
		for _, r := range v.References {
			resolved[reference{v.ID, r.Name, r.Subject}] = r.Version
		}
	}
	for _, v := range e.Versions {
		if e.NextID = max(e.NextID, v.ID+1); !v.Deleted {
			latest[v.Subject] = max(latest[v.Subject], v.Version)
		}
	}
	e.Versions = slices.Clone(e.Versions)
	for i, v := range e.Versions {
		e.Versions[i].References = slices.Clone(v.References)
		for j := range v.References {
			r := &e.Versions[i].References[j]
			if r.Subject = strings.TrimPrefix(r.Subject, ":.:"); r.Version == client.LatestVersion {
				r.Version = cmp.Or(resolved[reference{v.ID, r.Name, r.Subject}], latest[r.Subject], r.Version)
			}
		}
	}
	return e
}

// leftOutVersion is a version of the source that the registry would refuse.
type leftOutVersion struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"`
	ID      int32  `json:"id"`
	Reason  string `json:"reason"`
}

func (v leftOutVersion) String() string {
	return fmt.Sprintf("version %d of %s (id %d): %s", v.Version, shown(v.Subject), v.ID, v.Reason)
}

// splitRefused parses every version as the registry will, which would name only the first that it refuses.
func splitRefused(source, here client.SchemaExport) (taken client.SchemaExport, leftOut []leftOutVersion) {
	j := importJudge{byVersion(here.Versions, source.Versions), map[subjectVersion]judged{}}
	for at, err := range underContract(source) {
		j.results[at] = judged{err: err}
	}
	taken = client.SchemaExport{NextID: source.NextID}
	for _, v := range source.Versions {
		if err := j.judge(subjectVersion{v.Subject, v.Version}).err; err != nil {
			leftOut = append(leftOut, leftOutVersion{v.Subject, v.Version, v.ID, err.Error()})
		} else {
			taken.Versions = append(taken.Versions, v)
		}
	}
	for _, s := range source.Settings {
		if s.Subject == "" || schema.CheckSubject(s.Subject) == nil {
			taken.Settings = append(taken.Settings, s)
		}
	}
	return taken, leftOut
}

// underContract refuses every version of a subject that has rules or tags. If the versions without them were imported,
// a serializer that uses the latest version would write with one of those, and so not encrypt what it did before.
func underContract(source client.SchemaExport) map[subjectVersion]error {
	what, refused := map[string]string{}, map[subjectVersion]error{}
	for _, c := range source.Contracts {
		what[c.Subject] = c.What
	}
	for _, v := range source.Versions {
		if found := cmp.Or(what[v.Subject], what[""]); found != "" {
			refused[subjectVersion{v.Subject, v.Version}] = fmt.Errorf(
				"its subject has a data contract (%s), which serializers would stop following", found)
		}
	}
	return refused
}

type importJudge struct {
	versions map[subjectVersion]client.Schema
	results  map[subjectVersion]judged
}

type judged struct {
	source *schema.Source
	err    error
}

func (j importJudge) judge(at subjectVersion) judged {
	if result, isKnown := j.results[at]; isKnown {
		return result
	}
	j.results[at] = judged{err: errors.New("it refers to itself")}
	v, exists := j.versions[at]
	result := judged{&schema.Source{Type: schema.Type(v.Type), Text: v.Text}, schema.CheckSubject(at.subject)}
	if !exists {
		result.err = errors.New("it does not exist")
	}
	for _, r := range v.References {
		referred := j.judge(subjectVersion{r.Subject, r.Version})
		if referred.err != nil && result.err == nil {
			result.err = fmt.Errorf("it refers to version %d of %s, which is refused or missing", r.Version, shown(r.Subject))
		}
		result.source.References = append(result.source.References, schema.Reference{Name: r.Name, Source: referred.source})
	}
	if result.err == nil {
		_, result.err = schema.Parse(*result.source)
	}
	j.results[at] = result
	return result
}

// schemaDifference is what adding the source's versions does not make equal.
type schemaDifference struct {
	Subject string `json:"subject"`
	What    string `json:"difference"`
	// mend makes this registry follow the source. It is nil where only a person can decide.
	mend func(context.Context, client.Schemas) error
}

func (d schemaDifference) String() string {
	if d.Subject == "" {
		return "the registry: " + d.What
	}
	return shown(d.Subject) + ": " + d.What
}

// differences compares the source with the registry as it was before the import. They can be mended in their order.
func differences(source, here client.SchemaExport) (all []schemaDifference) {
	theirs, isShared, isListed := byVersion(source.Versions), map[string]bool{}, map[string]bool{}
	for _, v := range source.Versions {
		isShared[v.Subject] = true
	}
	// Only lists each version after its references, and a version is deleted before them.
	for _, v := range slices.Backward(here.Only(func(string) bool { return true }).Versions) {
		d := schemaDifference{Subject: v.Subject}
		switch their, exists := theirs[subjectVersion{v.Subject, v.Version}]; {
		case v.Deleted && exists && !their.Deleted:
			d.What = fmt.Sprintf("version %d is soft-deleted only here", v.Version)
		case v.Deleted || exists && !their.Deleted || isListed[v.Subject]:
			continue
		case !isShared[v.Subject]:
			d.What, isListed[v.Subject] = "the source does not have this subject", true
		case !exists && v.ID >= source.NextID:
			d.What = fmt.Sprintf("version %d is newer than all that the source has", v.Version)
		default:
			d.What = fmt.Sprintf("version %d is deleted at the source, or was never there", v.Version)
			d.mend = func(ctx context.Context, registry client.Schemas) error {
				_, err := registry.Delete(ctx, v.Subject, v.Version, false)
				return err
			}
		}
		all = append(all, d)
	}
	return append(all, settingsDifferences(source.Settings, here.Settings, isShared)...)
}

// settingsDifferences passes over what is set only at the source, since the import brings that.
func settingsDifferences(source, here []client.SubjectSettings, isShared map[string]bool) (all []schemaDifference) {
	theirs := map[string]client.SubjectSettings{}
	for _, s := range source {
		theirs[s.Subject] = s
	}
	for _, own := range here {
		their, exists := theirs[own.Subject]
		if !exists && !isShared[own.Subject] {
			continue
		}
		if own.Level != "" && !strings.EqualFold(own.Level, their.Level) {
			all = append(all, schemaDifference{
				own.Subject, fmt.Sprintf("the level is %s here and %s at the source", own.Level, cmp.Or(their.Level, "not set")),
				func(ctx context.Context, registry client.Schemas) error {
					return registry.SetLevel(ctx, own.Subject, their.Level)
				},
			})
		}
		if own.Normalize != nil && *own.Normalize != (their.Normalize != nil && *their.Normalize) {
			all = append(all, schemaDifference{Subject: own.Subject,
				What: fmt.Sprintf("normalize is %t only here", *own.Normalize)})
		}
	}
	return all
}
