package run

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/runfile"
)

// markName is the file by which a directory that a run made is told from every other one.
// A record alone does not tell: a person may keep a run.json among files of their own.
const markName = ".made-by-ister-scenario"

const markText = "A run of `ister scenario` made this directory. " +
	"`ister scenario clean` removes data from directories that hold this file only.\n"

// makeOwn makes a directory that belongs to a run, with its mark.
func makeOwn(dir string) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, markName), []byte(markText), 0o600)
}

// isOwn is the error of a directory from which nothing may be removed, since no run made it.
func isOwn(dir string) error {
	info, err := os.Lstat(dir)
	if err != nil {
		return fmt.Errorf("look at the run's directory: %w", err)
	}
	if !info.IsDir() {
		return fmt.Errorf("%s is a link or a file: nothing is removed through it; name the directory itself", dir)
	}
	if mark, err := os.Lstat(filepath.Join(dir, markName)); err != nil || !mark.Mode().IsRegular() {
		if isUnmarkedRun(dir) || isUnmarkedCache(dir) {
			return nil
		}
		return fmt.Errorf("%s has no file %s, which each run makes in its directory: nothing in it is removed; if it is a run's, remove it by hand", dir, markName)
	}
	return nil
}

// isUnmarkedRun recognises a run of a release that wrote no mark. Its directory has the name of the run, and both its
// record and the first line of its events give that name. A record among a person's own files has not all of this.
func isUnmarkedRun(dir string) bool {
	record, err := runfile.LoadRun(dir)
	if err != nil {
		return false
	}
	if abs, err := filepath.Abs(dir); err != nil || filepath.Base(abs) != record.ID {
		return false
	}
	events, err := os.Open(filepath.Join(dir, runfile.EventsFile))
	if err != nil {
		return false
	}
	defer events.Close()
	var first runfile.Event
	return json.NewDecoder(events).Decode(&first) == nil && first.Kind == runfile.RunStarted &&
		strings.Contains(first.Text, ": run "+record.ID+", ")
}

// cachedBinary is the name of a build in the cache.
var cachedBinary = regexp.MustCompile(`^ister-[0-9a-f]{12}$`)

// isUnmarkedCache recognises the cache of such a release: it holds builds, and nothing else.
func isUnmarkedCache(dir string) bool {
	entries, err := os.ReadDir(dir)
	foreign := func(e fs.DirEntry) bool { return !e.Type().IsRegular() || !cachedBinary.MatchString(e.Name()) }
	return err == nil && filepath.Base(dir) == cacheName && len(entries) > 0 && !slices.ContainsFunc(entries, foreign)
}

// removeData deletes the brokers' data directories of a run, and what a build left half
// done. It goes through no link: a link in the place of a directory is left as it is.
func removeData(dir string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return fmt.Errorf("open the run's directory: %w", err)
	}
	defer root.Close()
	if err := root.RemoveAll(buildName); err != nil {
		return fmt.Errorf("remove a build: %w", err)
	}
	homes, err := subdirectories(root, "brokers")
	if err != nil {
		return err
	}
	for _, home := range homes {
		if err := root.RemoveAll(filepath.Join("brokers", home, "data")); err != nil {
			return fmt.Errorf("remove broker data: %w", err)
		}
	}
	return nil
}

// subdirectories lists the real directories in one; none when that is a link itself.
func subdirectories(root *os.Root, name string) ([]string, error) {
	info, err := root.Lstat(name)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !info.IsDir() {
		return nil, nil
	}
	var entries []fs.DirEntry
	if err == nil {
		entries, err = fs.ReadDir(root.FS(), name)
	}
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", name, err)
	}
	var names []string
	for _, entry := range entries {
		if entry.IsDir() {
			names = append(names, entry.Name())
		}
	}
	return names, nil
}
