package userinput

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/ister-mq/ister/internal/testkit/saved"
)

func TestTextIsTheSameHoweverItWasSaved(t *testing.T) {
	const text = "größe: 1\nclef: 𝄞\n"
	for _, variant := range saved.Variants(text) {
		whole, err := Text(variant.Bytes)
		if err != nil || strings.TrimSpace(string(whole)) != strings.TrimSpace(text) {
			t.Errorf("%s: got %q, %v", variant.Name, whole, err)
		}
		if err := iotest.TestReader(NewReader(iotest.OneByteReader(bytes.NewReader(variant.Bytes))), whole); err != nil {
			t.Errorf("%s, a byte at a time: %v", variant.Name, err)
		}
	}
	for raw, want := range map[string]string{
		"": "", "a\rb\r": "a\nb\n", "caf\xE9": "caf\xE9", "\xEF\xBB": "\xEF\xBB",
	} {
		if got, err := Text([]byte(raw)); err != nil || string(got) != want {
			t.Errorf("%q: got %q, %v; want %q", raw, got, err, want)
		}
	}
	for _, raw := range []string{"a\x00\n\x00", "\xFF\xFE\x00\x00a\x00\x00\x00", "ab\x00c"} {
		if got, err := Text([]byte(raw)); !errors.Is(err, ErrContent) {
			t.Errorf("%q: got %q, %v; want a refusal", raw, got, err)
		}
	}
}

func TestReaderKeepsACarriageReturnThatEndsNoLine(t *testing.T) {
	const raw, want = "a\rb\r\r\n\r", "a\rb\r\n\r"
	for _, in := range []io.Reader{strings.NewReader(raw), iotest.OneByteReader(strings.NewReader(raw))} {
		if got, err := io.ReadAll(iotest.OneByteReader(NewReader(in))); err != nil || string(got) != want {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func TestReaderReturnsALineWithoutWaitingForTheNext(t *testing.T) {
	for _, line := range []string{"\n", "\r\n", "\xFF\xFE\n\x00"} {
		terminal := io.MultiReader(strings.NewReader(line), readerFunc(func([]byte) (int, error) {
			t.Errorf("%q: waited for more input", line)
			return 0, io.EOF
		}))
		if n, err := NewReader(terminal).Read(make([]byte, 8)); n != 1 || err != nil {
			t.Errorf("%q: got %d bytes, %v", line, n, err)
		}
	}
}

func TestFilesAreReadUpToTheirLimit(t *testing.T) {
	name := saved.File(t, []byte("12345"))
	if got, err := ReadFile(name, 5); err != nil || len(got) != 5 {
		t.Errorf("at the limit: got %q, %v", got, err)
	}
	if _, err := ReadFile(name, 4); !errors.Is(err, ErrContent) || !strings.Contains(err.Error(), "limit of 4 B") {
		t.Errorf("over the limit: got %v", err)
	}
	if _, err := ReadFile(name+"-absent", 4); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("no file: got %v", err)
	}
	saved.EachFile(t, "secret\n", func(t *testing.T, name string) {
		if got, err := ReadToken(name); err != nil || got != "secret" {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

func TestYAMLExpandsAliasesAndMergeKeys(t *testing.T) {
	for text, want := range map[string]string{
		"a: &x 1\nb: *x\n": "map[a:1 b:1]",
		"a: &x {k: 1, l: 1}\nb: &y {l: 2, m: 2}\nc: {<<: [*x, *y], k: 3}\n": "map[a:map[k:1 l:1] b:map[l:2 m:2] " +
			"c:map[k:3 l:1 m:2]]",
		"# note\n%YAML 1.2\n---\na: 1\n...\n": "map[a:1]",
		"---\n---\na: 1\n---\n# note\n":       "map[a:1]",
	} {
		for _, variant := range saved.Variants(text) {
			root, err := YAML(variant.Bytes)
			if err != nil {
				t.Fatalf("%q, %s: %v", text, variant.Name, err)
			}
			var fromTree, decoded map[string]any
			err = errors.Join(root.Decode(&fromTree), DecodeYAML(variant.Bytes, &decoded))
			if err != nil || fmt.Sprint(fromTree) != want || fmt.Sprint(decoded) != want {
				t.Errorf("%q, %s: got %v and %v, %v", text, variant.Name, fromTree, decoded, err)
			}
		}
	}
	if root, err := YAML([]byte("# nothing\n---\n")); root != nil || err != nil {
		t.Errorf("no document: got %v, %v", root, err)
	}
}

func TestYAMLRefusalsNameLineAndCause(t *testing.T) {
	bomb := "a0: &a0 [x, x]\n"
	for i := 1; i < 40; i++ {
		bomb += fmt.Sprintf("a%d: &a%d [*a%d, *a%d]\n", i, i, i-1, i-1)
	}
	long := "a: &a " + strings.Repeat("x", 100_000) + "\nb: [" + strings.Repeat("*a, ", 50) + "]\n"
	for text, want := range map[string]string{
		"a: 1\n---\nb: 2\n":                 "line 2: a second YAML document",
		"a: &a [*a]\n":                      "line 1: alias *a is part of itself",
		"a: {<<: 1}\n":                      "line 1: << merges a mapping",
		"a: 1\n# caf\xE9\n":                 "line 2: the text is not UTF-8",
		"a:\n\tb: 1\n":                      "line 2: found character that cannot start any token; the line begins",
		"a: 1\nb: 2\n":                      `line 2: unknown key "b"`,
		"a: 1\na: 2\n":                      `line 2: mapping key "a" already defined`,
		"a:\u00A01\nb: 2\n":                 "line 1: mapping values are not allowed in this context; a no-break space",
		bomb:                                "aliases stand for more than",
		long:                                "line 2: aliases stand for more than",
		strings.Repeat("#", FileBytesMax+1): "larger than",
	} {
		var mistake *YAMLError
		err := DecodeYAML([]byte(text), &struct{ A any }{})
		if !errors.As(err, &mistake) || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: got %v, want %q", text, err, want)
		}
	}
}
