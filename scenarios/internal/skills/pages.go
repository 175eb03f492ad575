package skills

import (
	"cmp"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"github.com/ister-mq/ister"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// Page is a skill or a page of the manual, to be tried.
type Page struct {
	File string // with slashes
	Name string
	Text string
}

// Pages are the skills of the tree.
func (tree *Tree) Pages() []Page {
	pages := make([]Page, len(tree.skills))
	for i, s := range tree.skills {
		pages[i] = Page{s.file, s.name, s.text}
	}
	if tree.guide != nil {
		pages = append(pages, Page{tree.guide.file, tree.guide.name, tree.guide.text})
	}
	return pages
}

// IsSkill reports whether the page is a skill, and not a page of the manual.
func (p Page) IsSkill() bool { return path.Base(p.File) == File || path.Base(p.File) == runbookFile }

// locate finds the file that an argument means. An installed runbook is also found as SKILL.md.
func locate(given string) string {
	dir := given
	if filepath.Base(given) == File {
		dir = filepath.Dir(given)
	}
	candidates := []string{
		given,
		filepath.Join(dir, File),
		filepath.Join(dir, runbookFile),
		filepath.Join(dir, topFile),
	}
	for _, file := range candidates {
		if info, err := os.Stat(file); err == nil && !info.IsDir() {
			return file
		}
	}
	if info, err := os.Stat(given); err == nil && info.IsDir() {
		return filepath.Join(given, File) // The error then names what is missing.
	}
	return given
}

// ReadPage reads a file, or the skill of a directory.
func ReadPage(file string) (Page, error) {
	file = locate(file)
	text, err := userinput.ReadFile(file, userinput.FileBytesMax)
	if err != nil {
		return Page{}, err
	}
	full, err := filepath.Abs(file)
	dir := filepath.Dir(full)
	name := cmp.Or(moduleName(os.DirFS(dir)), filepath.Base(dir)) // The directory of a checkout may have any name.
	return Page{filepath.ToSlash(file), name, string(text)}, err
}

// Embedded are the skills that this binary holds.
func Embedded() ([]Page, error) {
	var pages []Page
	err := fs.WalkDir(ister.Skills(), ".", func(file string, _ fs.DirEntry, err error) error {
		if err != nil || path.Base(file) != File || path.Dir(file) == copyDir {
			return err
		}
		text, err := fs.ReadFile(ister.Skills(), file)
		pages = append(pages, Page{file, path.Base(path.Dir(file)), string(text)})
		return err
	})
	return pages, err
}
