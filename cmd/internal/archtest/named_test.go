package archtest

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	// codeSpan is what a page sets as code: `text`.
	codeSpan = regexp.MustCompile("`([^`]+)`")
	// namedTest is `package: TestName/story` or, after one with a package, `TestName` or `testdata/file`.
	namedTest = regexp.MustCompile(`^(?:([a-z][a-z0-9/]*): )?((?:Test|testdata/)\S+)$`)
)

// The page of guarantees names the test that holds each. A test that is renamed or deleted would
// otherwise leave a claim that nothing proves.
func TestNamedTestsExist(t *testing.T) {
	root := filepath.Join("..", "..", "..")
	page, err := os.ReadFile(filepath.Join(root, "docs", "guarantees.md"))
	if err != nil {
		t.Fatal(err)
	}
	functions := map[string]string{} // text of all tests, by directory
	for number, line := range strings.Split(string(page), "\n") {
		cells := strings.Split(line, "|")
		if len(cells) < 5 || strings.Trim(cells[1], "- ") == "" {
			continue
		}
		dir, last := "", cells[len(cells)-2]
		for _, span := range codeSpan.FindAllStringSubmatch(last, -1) {
			named := namedTest.FindStringSubmatch(span[1])
			if named == nil {
				continue
			}
			if named[1] != "" {
				dir = packageDir(root, named[1])
			}
			if functions[dir] == "" {
				functions[dir] = testsOf(t, dir)
			}
			if problem := missingTest(dir, functions[dir], named[2]); problem != "" {
				t.Errorf("guarantees.md:%d: `%s`: %s", number+1, span[1], problem)
			}
		}
		for _, scenario := range regexp.MustCompile("scenario `([^`]+)`").FindAllStringSubmatch(last, -1) {
			if _, err := os.Stat(filepath.Join(root, "scenarios", scenario[1], "scenario.yaml")); err != nil {
				t.Errorf("guarantees.md:%d: there is no scenario %s", number+1, scenario[1])
			}
		}
	}
}

// packageDir finds a package by its short name: one of the broker's, else a path from the top.
func packageDir(root, name string) string {
	if inner := filepath.Join(root, "broker", "internal", name); name != "broker" {
		if _, err := os.Stat(inner); err == nil {
			return inner
		}
	}
	return filepath.Join(root, name)
}

func testsOf(t *testing.T, dir string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	var all strings.Builder
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		all.Write(text)
	}
	return all.String()
}

// missingTest says what is wrong with the name of a test or of a story.
func missingTest(dir, functions, name string) string {
	if story, ok := strings.CutPrefix(name, "testdata/"); ok {
		if _, err := os.Stat(filepath.Join(dir, "testdata", story)); err != nil {
			return "there is no such story"
		}
		return ""
	}
	function, story, hasStory := strings.Cut(name, "/")
	if !strings.Contains(functions, "func "+function+"(") {
		return "there is no such test"
	}
	if hasStory {
		found, _ := filepath.Glob(filepath.Join(dir, "testdata", story+"*"))
		more, _ := filepath.Glob(filepath.Join(dir, "testdata", "stories", story+"*"))
		if len(found)+len(more) == 0 {
			return "there is no such story"
		}
	}
	return ""
}
