package skills

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/plural"
)

const (
	// AgentsDir is where most agents look for skills, in a project and in the home directory.
	AgentsDir = ".agents/skills"
	// ClaudeDir is where Claude Code looks.
	ClaudeDir = ".claude/skills"
	// namedMax bounds how many different files an error names.
	namedMax = 5
)

var (
	// ErrDifferent refuses to write over files that somebody else wrote or changed.
	ErrDifferent = errors.New("different from this binary's")
	// ErrCheckout refuses to install into the sources of the skills.
	ErrCheckout = errors.New("belongs to a checkout of Ister")
)

// Installation says what an install did. Files are counted over all directories.
type Installation struct {
	Directory   string   `json:"directory"`   // of the top skill, in the first of Directories
	Directories []string `json:"directories"` // each has every skill
	Skills      int      `json:"skills"`
	Written     int      `json:"written"`
	Kept        int      `json:"kept"` // were there already, with the same content
}

// Install writes the skills into each directory. It checks all files before it writes any.
func Install(files fs.FS, dirs []string, force bool) (Installation, error) {
	done := Installation{Directory: filepath.Join(dirs[0], topName), Directories: dirs}
	all, err := bundle(files)
	if err != nil {
		return done, fmt.Errorf("read skills: %w", err)
	}
	for _, file := range all {
		if path.Base(file.path) == File && !file.isLink {
			done.Skills++
		}
	}
	var changes []bundled
	for _, dir := range dirs {
		found, err := compare(all, dir)
		if err != nil {
			return done, err
		}
		if len(found.different) > 0 && !force {
			return done, fmt.Errorf("%s: %w: %s", dir, ErrDifferent, plural.Few(found.different, namedMax))
		}
		changes = append(changes, found.changes...)
		done.Kept += found.kept
	}
	for _, file := range changes {
		if err := file.write(); err != nil {
			return done, fmt.Errorf("write skill: %w", err)
		}
		done.Written++
	}
	return done, nil
}

// comparison is how a directory differs from an install.
type comparison struct {
	changes   []bundled // with the directory in their paths
	different []string  // those of the changes that would lose somebody's text
	kept      int
}

func compare(all []bundled, dir string) (comparison, error) {
	var found comparison
	if isCheckout(dir) {
		return found, fmt.Errorf("%s %w", dir, ErrCheckout)
	}
	for _, file := range all {
		target := filepath.Join(dir, filepath.FromSlash(file.path))
		data, err := os.ReadFile(target)
		isMissing := errors.Is(err, fs.ErrNotExist)
		switch {
		case err != nil && !isMissing:
			return found, fmt.Errorf("look at %s: %w", dir, err)
		case !isMissing && string(data) == file.text:
			found.kept++
			continue
		case !isMissing && string(data) != file.source:
			found.different = append(found.different, file.path)
		}
		found.changes = append(found.changes, bundled{path: target, text: file.text, isLink: file.isLink})
	}
	return found, nil
}

// isCheckout reports whether the top skill in a directory is the one of a source tree, or a link to it.
func isCheckout(dir string) bool {
	top, err := filepath.EvalSymlinks(filepath.Join(dir, topName))
	return err == nil && moduleName(os.DirFS(filepath.Join(top, "../.."))) == topName
}

// write puts a file at its path. Where the system refuses a symbolic link, as Windows does, it writes a copy instead.
func (file bundled) write() error {
	if file.isLink {
		if err := replaceFile(file.path, ""); err != nil {
			return err
		}
		if os.Symlink(runbookFile, file.path) == nil {
			return nil
		}
	}
	return replaceFile(file.path, file.text)
}

// replaceFile writes a file, which is executable if it is a script. Without a text it removes the file.
func replaceFile(file, text string) error {
	if text == "" {
		err := os.Remove(file)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	mode := fs.FileMode(0o644)
	if strings.HasPrefix(text, "#!") {
		mode = 0o755
	}
	return os.WriteFile(file, []byte(text), mode)
}
