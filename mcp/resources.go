package mcp

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	protocol "github.com/mark3labs/mcp-go/mcp"
	"github.com/mark3labs/mcp-go/server"

	ister "github.com/ister-mq/ister"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios"
)

const (
	skillFile = "SKILL.md"
	// resourceMax bounds a skill's file and a run's, in bytes.
	resourceMax = 1 << 20
)

// The templates of the resources.
const (
	templateScenario = "scenario://{id}"
	templateReport   = "run://{id}/report.json"
	templateSummary  = "run://{id}/summary.md"
	templateSkill    = "skill://{name}/{file}"
	templateBelow    = "skill://{name}/{directory}/{file}"
)

const (
	mimeJSON     = "application/json"
	mimeMarkdown = "text/markdown"
)

// skill is one skill of the source tree.
type skill struct {
	name, description string
	dir               string // of its files, in ister.Skills()
}

// frontLine matches a line of the frontmatter.
var frontLine = regexp.MustCompile(`(?m)^(name|description): *(.+)$`)

// readSkills lists the skills by name.
func readSkills() (map[string]skill, error) {
	skills := map[string]skill{}
	err := fs.WalkDir(ister.Skills(), ".", func(file string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || path.Base(file) != skillFile {
			return err
		}
		raw, err := fs.ReadFile(ister.Skills(), file)
		if err != nil {
			return err
		}
		one := skill{dir: path.Dir(file)}
		for _, m := range frontLine.FindAllSubmatch(raw, 2) {
			if string(m[1]) == "name" {
				one.name = string(m[2])
			} else {
				one.description = string(m[2])
			}
		}
		if other, taken := skills[one.name]; taken || one.name == "" {
			return fmt.Errorf("%s has the name %q, as has %q", file, one.name, other.dir)
		}
		skills[one.name] = one
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read skills: %w", err)
	}
	// Released clients know the installable skills by their names without the prefix.
	for name, one := range maps.Clone(skills) {
		short := strings.TrimPrefix(name, "ister-")
		if _, taken := skills[short]; !taken {
			skills[short] = one
		}
	}
	return skills, nil
}

// files lists what a skill comes with, SKILL.md among it.
func (k skill) files() []string {
	names := []string{}
	for _, below := range []string{"", "references", "scripts", "src"} {
		entries, _ := fs.ReadDir(ister.Skills(), path.Join(k.dir, below)) // not every skill has them
		for _, entry := range entries {
			if !entry.IsDir() {
				names = append(names, path.Join(below, entry.Name()))
			}
		}
	}
	return names
}

// addResources adds what is fixed as resources, and everything as templates.
func (s *Server) addResources() error {
	all, err := scenarios.List()
	if err != nil {
		return err
	}
	for _, l := range all {
		s.mcp.AddResource(protocol.NewResource("scenario://"+l.ID, l.ID, protocol.WithResourceTitle(l.Title), protocol.WithResourceDescription("the whole scenario: aspects, parameters, steps, criteria"), protocol.WithMIMEType(mimeJSON)), s.readResource)
	}
	for _, name := range slices.Sorted(maps.Keys(s.skills)) {
		s.mcp.AddResource(protocol.NewResource("skill://"+name+"/"+skillFile, name, protocol.WithResourceDescription(s.skills[name].description), protocol.WithMIMEType(mimeMarkdown)), s.readResource)
	}
	for _, t := range []struct{ uri, name, doc, mime string }{
		{templateScenario, "scenario", "a scenario by its id", mimeJSON},
		{templateReport, "run-report", "the record of a run: verdict, criteria, steps", mimeJSON},
		{templateSummary, "run-summary", "the result of a run as a page", mimeMarkdown},
		{templateSkill, "skill", "how to do something step by step: SKILL.md, and the files that it names", ""},
		{templateBelow, "skill-file", "a file in the references or scripts of a skill", ""},
	} {
		s.mcp.AddResourceTemplate(protocol.NewResourceTemplate(t.uri, t.name, protocol.WithTemplateDescription(t.doc), protocol.WithTemplateMIMEType(t.mime)), server.ResourceTemplateHandlerFunc(s.readResource))
	}
	return nil
}

var resourceURI = regexp.MustCompile(`^(scenario|run|skill)://([a-z0-9][a-z0-9-]{0,100})((?:/[A-Za-z0-9._-]+){0,3})$`)

// errNoResource is in the error of a resource that is not there, which has an error code of its own.
var errNoResource = errors.New("not found")

// missing marks the error of a scenario or a run that is not known.
func missing(err error) error {
	if f, ok := errors.AsType[*failure](err); ok && (f.Code == codeScenarioUnknown || f.Code == codeRunUnknown) {
		return fmt.Errorf("%w: %w", errNoResource, err)
	}
	return err
}

func resourceError(ctx context.Context, uri string, err error) error {
	err = fmt.Errorf("resource %s: %w", abridge(uri), err)
	if !errors.Is(err, errNoResource) {
		return err
	}
	code := protocol.RESOURCE_NOT_FOUND
	if server.IsModernRequest(ctx) {
		code = protocol.INVALID_PARAMS
	}
	return server.NewHandlerError(clientMistake{err, code, map[string]any{"uri": abridgeTo(uri, textMax)}})
}

// readResource reads any resource of this package.
func (s *Server) readResource(ctx context.Context, request protocol.ReadResourceRequest) ([]protocol.ResourceContents, error) {
	uri := request.Params.URI
	var text, mime string
	templates := strings.Join([]string{templateScenario, templateReport, templateSummary, templateSkill}, ", ")
	err := fmt.Errorf("%w; there are %s", errNoResource, templates)
	if m := resourceURI.FindStringSubmatch(uri); m != nil {
		text, mime, err = s.resource(ctx, m[1], m[2], m[3])
	}
	if err != nil {
		return nil, resourceError(ctx, uri, missing(err))
	}
	return []protocol.ResourceContents{protocol.TextResourceContents{URI: uri, MIMEType: mime, Text: text}}, nil
}

func (s *Server) resource(ctx context.Context, scheme, name, file string) (text, mime string, err error) {
	switch {
	case scheme == "scenario" && file == "":
		whole, err := s.shown(name)
		return string(mustJSON(whole)), mimeJSON, err
	case scheme == "skill" && file != "":
		one, isThere := s.skills[name]
		if !isThere {
			return "", "", fmt.Errorf("%w: no such skill; there are %s", errNoResource, strings.Join(slices.Sorted(maps.Keys(s.skills)), ", "))
		}
		if !slices.Contains(one.files(), file[1:]) {
			return "", "", fmt.Errorf("%w: no such file of the skill; there are %s", errNoResource, strings.Join(one.files(), ", "))
		}
		raw, err := fs.ReadFile(ister.Skills(), path.Join(one.dir, file[1:]))
		return string(raw), mimeOf(file), err
	case scheme == "run" && (file == "/report.json" || file == "/summary.md"):
		dir, r, err := s.findRun(name)
		if err != nil {
			return "", "", err
		}
		from := runfile.RunFile
		if file == "/summary.md" {
			from = "summary.md"
		}
		raw, err := readBounded(filepath.Join(dir, from), resourceMax)
		if errors.Is(err, fs.ErrNotExist) {
			return "", "", fmt.Errorf("%w: run %s is %s and has no %s yet", errNoResource, r.ID, r.Verdict, from)
		}
		return string(raw), mimeOf(from), err
	}
	return "", "", errNoResource
}

// mimeOf is the type of a file by its name.
func mimeOf(name string) string {
	switch path.Ext(name) {
	case ".json":
		return mimeJSON
	case ".md":
		return mimeMarkdown
	}
	return "text/plain"
}
