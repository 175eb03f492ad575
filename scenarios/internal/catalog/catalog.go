// Package catalog has the scenarios that ship with Ister, and finds the scenarios in the user's repository.
package catalog

import (
	"io/fs"
	"path"
	"slices"
	"sync"

	"github.com/ister-mq/ister"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

// directory is the usual place of scenarios, in Ister's tree and in a user's.
const directory = spec.ShippedDir

// Names lists the shipped scenarios, sorted.
func Names() []string {
	files, err := fs.Glob(ister.Skills(), path.Join(directory, "*", spec.File))
	if err != nil {
		panic(err) // the pattern is constant
	}
	names := xslices.Map(files, func(f string) string { return path.Base(path.Dir(f)) })
	slices.Sort(names)
	return names
}

// Source is the file of a shipped scenario.
func Source(name string) ([]byte, error) {
	// The path is not cleaned: ./soak and ../scenarios/soak are a user's files.
	return fs.ReadFile(ister.Skills(), directory+"/"+name+"/"+spec.File)
}

// parsed has the shipped scenarios by name, each a function that parses it once. An MCP server asks for all of them
// several times. Nobody changes a scenario after it was parsed.
var parsed sync.Map

// Shipped is the scenario of this name. For an unknown name, the error is fs.ErrNotExist or fs.ErrInvalid.
func Shipped(name string) (*spec.Scenario, error) {
	source, err := Source(name)
	if err != nil {
		return nil, err
	}
	parse, _ := parsed.LoadOrStore(name, sync.OnceValues(func() (*spec.Scenario, error) {
		file := directory + "/" + name + "/" + spec.File
		return spec.ParseIncluding(file, source, verb.Registry{}, spec.Sources{Shipped: Source})
	}))
	return parse.(func() (*spec.Scenario, error))()
}
