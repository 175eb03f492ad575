package run

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/secret"
)

// A run hides secrets twice. The record, the events and the logs of programs are scrubbed as they are written, since
// they are shown at once and the runner may be killed. At the end every file is, since commands write files too.

// attachJournal is the file by which `scenario clean` takes back what a run has left on a borrowed cluster. It needs
// the broker command as it was given.
const attachJournal = "attach.json"

// secretsOf returns a Scrubber that knows the secrets that a run is given. It learns more from the inputs of each step.
func secretsOf(o Options, params map[string]any) *secret.Scrubber {
	s := o.Secrets
	if s == nil {
		s = secret.New(os.Environ())
		s.Learn(repro(o))
	}
	s.Learn(params)
	_, files := o.Scenario.Files()
	for _, source := range files {
		var decoded any
		if userinput.DecodeYAML(source, &decoded) == nil { // The parser has reported what is wrong with a file.
			s.Learn(withoutProse(decoded))
		}
	}
	return s
}

// withoutProse removes the sentences from a decoded scenario, in which a word such as Bearer precedes no secret.
func withoutProse(decoded any) any {
	switch value := decoded.(type) {
	case []any:
		for _, item := range value {
			withoutProse(item)
		}
	case map[string]any:
		for _, key := range []string{"title", "description", "doc", "otherwise"} {
			delete(value, key)
		}
		for _, item := range value {
			withoutProse(item)
		}
	}
	return decoded
}

// cleanEvents is the file and the display of an event log, which get no secrets.
type cleanEvents struct {
	secrets *secret.Scrubber
	file    io.Writer
	show    runfile.Sink // may be nil
}

// Write takes one whole event.
func (c cleanEvents) Write(line []byte) (int, error) {
	_, err := c.file.Write(c.secrets.JSON(line))
	return len(line), err
}

// Event implements runfile.Sink.
func (c cleanEvents) Event(e runfile.Event) {
	// The log reports an event that cannot be encoded.
	if clean, err := secret.Clean(c.secrets, &e); err == nil && c.show != nil {
		c.show.Event(*clean)
	}
}

// saveRecord writes the record of a run that goes on.
func (e *engine) saveRecord() error {
	clean, err := secret.Clean(e.secrets, e.record)
	if err != nil {
		return err
	}
	return clean.Save(e.dir)
}

// scrubRecord removes the secrets from a record that nobody else writes any more.
func scrubRecord(s *secret.Scrubber, r *runfile.Run) error {
	clean, err := secret.Clean(s, r)
	if err == nil {
		*r = *clean
	}
	return err
}

// scrubFiles removes the secrets from the files of a run. Those that a kept cluster still needs wait for its cleanup.
func scrubFiles(s *secret.Scrubber, dir string, r *runfile.Run) error {
	return walkEvidence(dir, func(path, relative string) error {
		isOfCluster := r.Kept && strings.HasPrefix(filepath.ToSlash(relative), "brokers/")
		isForCleanup := relative == attachJournal && (r.Kept || len(r.Leftovers) > 0)
		if isOfCluster || isForCleanup {
			return nil
		}
		return s.File(path)
	})
}

// scrubReports removes the secrets from those reports that a run has.
func scrubReports(s *secret.Scrubber, dir string) error {
	for _, name := range fileOf {
		if err := s.File(filepath.Join(dir, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return nil
}

// secretsLeftIn returns a Scrubber for the files of a run whose runner is gone, and with it what that had learned.
func secretsLeftIn(dir string) *secret.Scrubber {
	s := secret.New(os.Environ())
	s.Spare(dir)
	var journal any
	content, err := os.ReadFile(filepath.Join(dir, attachJournal))
	if err == nil && json.Unmarshal(content, &journal) == nil {
		s.Learn(journal)
	}
	return s
}
