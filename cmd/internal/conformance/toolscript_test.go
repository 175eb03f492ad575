package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const top = "../../.."

// This needs no Java, so `make check` already finds a script, recording or table that was changed alone.
func TestToolScriptRecordingAndTableOfDifferencesAgree(t *testing.T) {
	sections, err := readToolScript(filepath.Join(top, toolScript))
	if err != nil {
		t.Fatal(err)
	}
	recorded, err := readToolRecording(filepath.Join(top, toolRecording))
	if err != nil {
		t.Fatal(err)
	}
	table, err := os.ReadFile(filepath.Join(top, "docs", "reference", "kafka-differences.md"))
	if err != nil {
		t.Fatal(err)
	}
	used := map[string]bool{}
	for _, section := range sections {
		for _, s := range section.steps {
			used[s.name] = true
			if s.isRecorded() && recorded[s.key] == "" {
				t.Errorf("line %d is not recorded: %s", s.line, s.key)
			}
			if s.differs != "" && !strings.Contains(string(table), "\n| "+s.differs+" |") {
				t.Errorf("line %d: the table of differences has no row %q", s.line, s.differs)
			}
			if s.differs != "" && s.onIster.MatchString(recorded[s.key]) {
				t.Errorf("line %d: what is said to differ is what Kafka does", s.line)
			}
			delete(recorded, s.key)
		}
	}
	for key := range recorded {
		t.Errorf("the script lacks what is recorded: %s", key)
	}
	for tool := range toolClasses {
		if !used[tool] {
			t.Errorf("the script never runs %s", tool)
		}
	}
}

func TestToolScriptRefusesWhatItCannotPlay(t *testing.T) {
	for text, want := range map[string]string{
		"kafka-topics --list":                ":1: expected == NAME",
		"== a\nkafka-topic --list":           ":2: kafka-topic with 1 arguments is neither",
		"== a\nkill":                         ":2: kill with 0 arguments is neither",
		"== a\nkafka-topics --list ~'('":     ":2: error parsing regexp",
		"== a\nstop\ndiffers 'Row' 'exit 1'": ":3: expected differs",
	} {
		path := filepath.Join(t.TempDir(), "script.txt")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := readToolScript(path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestOutcomeKeepsWhatTwoClustersMustShare(t *testing.T) {
	const trace = "java.util.concurrent.ExecutionException: x.TopicExistsException: its words\n\tat x.Y(Y.java:1)\n"
	for _, c := range []struct {
		got        answer
		keep, want string
	}{
		{answer{Stdout: "b  2\n\na\t127.0.0.1:20001 (3)\n"}, "", "exit 0\na COORDINATOR\nb 2"},
		{answer{Stdout: "took 17 ms for 5 records"}, `\d+ records`, "exit 0\n5 records"},
		{answer{Exit: 1, Stdout: "Error: its words", Stderr: trace}, "", "exit 1 TopicExistsException"},
		{answer{Stdout: "done\n", Stderr: trace}, "", "exit 0 TopicExistsException\ndone"},
		{answer{Exit: 1, Stderr: "Missing topic\nOption Description"}, "", "exit 1\nMissing topic"},
	} {
		s := &step{}
		if c.keep != "" {
			s.keep = regexp.MustCompile(c.keep)
		}
		if got := s.outcome(c.got); got != c.want {
			t.Errorf("%+v gives %q, want %q", c.got, got, c.want)
		}
	}
}
