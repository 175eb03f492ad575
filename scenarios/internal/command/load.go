package command

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/catalog"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// load finds a scenario: a shipped one or one of the repository by its id, or a file, or a directory with a
// scenario.yaml. Mistakes in it are spec.Problems.
func load(name string) (*spec.Scenario, error) {
	if isShipped(name) {
		return catalog.Shipped(name)
	}
	file, err := locate(name)
	if err != nil {
		return nil, err
	}
	if info, err := os.Stat(file); err == nil && info.IsDir() {
		missing := fmt.Errorf("there is no %s in %s", spec.File, filepath.Clean(file))
		return nil, &usageError{missing, "name a scenario, its file, or its directory"}
	}
	f := catalog.Read(file)
	if f.Scenario == nil {
		return nil, f.Problems
	}
	return f.Scenario, nil
}

// isShipped reports that a name stands for a shipped scenario.
func isShipped(name string) bool {
	if catalog.WholeOf(name) != "" {
		return !isOwnName(name, catalog.Own())
	}
	return isReserved(name)
}

// isReserved reports an id that stands for a shipped scenario even if the repository has one with it. The parts of
// broker-scaling are not reserved: their names are common, and they are there to be copied.
func isReserved(id string) bool {
	return slices.Contains(catalog.Names(), id) && catalog.WholeOf(id) == ""
}

// isOwnName reports whether a name is the id, the directory or the file of a user's scenario.
func isOwnName(name string, own catalog.Found) bool {
	if _, err := os.Stat(filepath.Join(name, spec.File)); err == nil {
		return true
	}
	if _, err := os.Stat(name); err == nil && catalog.Read(name).Scenario != nil {
		return true
	}
	return len(own.Named(name)) > 0
}

// locate is the path that a name stands for. The id of a scenario comes before a file or directory that happens to
// have that name, unless that is a scenario's directory.
func locate(name string) (string, error) {
	if inside := filepath.Join(name, spec.File); name != "" {
		if _, err := os.Stat(inside); err == nil {
			return inside, nil
		}
	}
	var own catalog.Found
	if !strings.ContainsAny(name, `/\.`) {
		own = catalog.Own()
	}
	switch files := own.Named(name); len(files) {
	case 0:
	case 1:
		return files[0].Path, nil
	default:
		return "", &usageError{errors.New(sameID(files)), "name one by its path, or give each an id of its own"}
	}
	if _, err := os.Stat(name); err != nil {
		return "", noScenario(name, err, own)
	}
	return name, nil
}

// noScenario is the error of a name that stands for nothing.
func noScenario(name string, err error, own catalog.Found) error {
	if name != "" && !errors.Is(err, fs.ErrNotExist) {
		return &usageError{fmt.Errorf("read scenario: %w", err), ""}
	}
	names := catalog.Names()
	for _, f := range own.Files {
		names = append(names, f.ID)
	}
	hints := slices.DeleteFunc(append([]string{spec.Suggest(name, names)}, own.Gaps...), func(h string) bool { return h == "" })
	missing := fmt.Errorf("no scenario %s: neither shipped nor a file", spec.Named(name))
	return &usageError{missing, text.Lines(strings.Join(hints, "; "))}
}

// sameID says that several files have one id.
func sameID(files []catalog.File) string {
	paths := xslices.Map(files, func(f catalog.File) string { return spec.Named(f.Path) })
	return fmt.Sprintf("%s have the same id %s", strings.Join(paths, " and "), spec.Named(files[0].ID))
}

// clashOf says why the id of a file of the repository does not stand for it, and is "" when it does.
func clashOf(own catalog.Found, f catalog.File) string {
	if isReserved(f.ID) && !f.Copy {
		return fmt.Sprintf("the name %s stands for the shipped scenario, not for %s: give that another id, or name it by its path",
			f.ID, spec.Named(f.Path))
	}
	if files := own.Named(f.ID); len(files) > 1 {
		return sameID(files) + ": give each its own, or name them by their paths"
	}
	return ""
}

// noteShadowed tells a user who names a shipped scenario that the repository has one of that id too.
func noteShadowed(errOut io.Writer, name string) {
	if !isReserved(name) {
		return
	}
	own := catalog.Own()
	for _, f := range own.Named(name) {
		note(errOut, clashOf(own, f))
	}
}

// note prints remarks that are no part of a command's result.
func note(errOut io.Writer, remarks ...string) {
	for _, remark := range remarks {
		_, _ = fmt.Fprintln(errOut, "Note: "+text.Lines(remark))
	}
}
