package apptest

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"gopkg.in/yaml.v3"

	"github.com/ister-mq/ister/internal/leaf/atomicfile"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/secret"
)

// RecordingFile is the name of a recording in the directory of a failed run.
const RecordingFile = "replay.yaml"

const (
	recordingVersion = "replay/v1"
	recordingHeading = "# A failure of ister test. Repeat it, from the directory that the test ran in, with:\n" +
		"#   ister test --replay FILE\n"

	// embeddedBytesMax keeps a recording readable. A larger file is referred to.
	embeddedBytesMax = 64 << 10
	// referredBytesMax is above the limit of any file that a flag takes.
	referredBytesMax = 64 << 20
)

// Recording is a failure as a file from which it can be run again.
type Recording struct {
	Version string `yaml:"apiVersion"`
	// Violations are the ids of the criteria that failed, such as lost.
	Violations []string `yaml:"violations,flow"`
	Faults     []string `yaml:"faults,flow"`
	Seed       int64    `yaml:"seed"`
	Command    words    `yaml:"command,omitempty"`
	// Flags are those that say what is tested, each as --name=value.
	Flags words `yaml:"flags"`
	// Secrets are the variables whose values stand in Command and Flags as {{env:NAME}}.
	Secrets []string       `yaml:"secrets,flow,omitempty"`
	Files   []RecordedFile `yaml:"files,omitempty"`
}

// words are a user's text. They are quoted wherever they are not plainly safe.
type words []string

// MarshalYAML implements yaml.Marshaler.
func (w words) MarshalYAML() (any, error) {
	list := &yaml.Node{Kind: yaml.SequenceNode}
	for _, word := range w {
		node := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: word}
		if text.Line(word) != word {
			node = quoted(word)
		}
		list.Content = append(list.Content, node)
	}
	return list, nil
}

// RecordedFile is a file that inputs are made from. It has either its content or its checksum.
type RecordedFile struct {
	Path    string `yaml:"path"`
	SHA256  string `yaml:"sha256,omitempty"`
	Content string `yaml:"content,omitempty"`
}

// pathIn is the end of a flag's value that may name a file which inputs are made from, or "".
func pathIn(flag, value string) string {
	switch flag {
	case "sample", "input-schema":
		return value
	case "sample-for", "schema-for":
		_, path, _ := strings.Cut(value, "=")
		return path
	}
	return ""
}

// Record describes a failed run. Without shrunk it has every fault that may have caused it. The caller
// adds Command and Flags.
func (p *Plan) Record(failed *runfile.Run, shrunk *Shrunk) Recording {
	r := Recording{Violations: failedCriteria(failed), Seed: failed.Seed, Faults: Names(faultsOf(p.suspects(failed)))}
	if shrunk != nil {
		r.Faults, r.Violations = shrunk.Faults, shrunk.violations
	}
	return r
}

// Save writes the recording, without the secrets that it finds, and with the files that its flags name. environ is as
// os.Environ gives it.
func (r Recording) Save(path string, environ []string) error {
	r.Version = recordingVersion
	s := secret.New(environ)
	s.LearnCommand(r.Command)
	s.LearnCommand(r.Flags)
	for _, flag := range r.Flags {
		named := pathIn(SplitFlag(flag))
		if info, err := os.Stat(named); err == nil && info.Mode().IsRegular() {
			file, err := recordFile(named, s)
			if err != nil {
				return err
			}
			r.Files = append(r.Files, file)
		}
	}
	r.Command = s.Words(r.Command)
	r.Flags = s.Words(r.Flags)
	r.Secrets = s.Variables()
	content, err := encode(r)
	if err != nil {
		return err
	}
	return atomicfile.Write(path, append([]byte(recordingHeading), content...), 0o600)
}

func recordFile(path string, secrets *secret.Scrubber) (RecordedFile, error) {
	content, err := userinput.ReadExact(path, referredBytesMax)
	if err != nil {
		return RecordedFile{}, err
	}
	whole := RecordedFile{Path: path, Content: string(content)}
	// A .proto file needs those beside it that it imports.
	imports := strings.EqualFold(filepath.Ext(path), ".proto") && strings.Contains(whole.Content, "import")
	hasSecret := secrets.Text(whole.Content) != whole.Content
	if len(content) <= embeddedBytesMax && utf8.Valid(content) && !imports && !hasSecret && survivesYAML(whole) {
		return whole, nil
	}
	return RecordedFile{Path: path, SHA256: checksum(content)}, nil
}

// survivesYAML reports whether a file is read back as it was written, which odd white space can prevent.
func survivesYAML(file RecordedFile) bool {
	var back Recording
	written, err := encode(Recording{Files: []RecordedFile{file}})
	return err == nil && userinput.DecodeYAML(written, &back) == nil && slices.Equal(back.Files, []RecordedFile{file})
}

func checksum(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }

// SplitFlag takes --name=value apart.
func SplitFlag(flag string) (name, value string) {
	name, value, _ = strings.Cut(strings.TrimPrefix(flag, "--"), "=")
	return name, value
}

// LoadRecording reads a file that Save wrote, or that a person has edited. Errors name the file.
func LoadRecording(path string) (*Recording, error) {
	content, err := userinput.ReadFile(path, userinput.FileBytesMax)
	if err != nil {
		return nil, err
	}
	var head map[string]any
	if err := userinput.DecodeYAML(content, &head); err != nil {
		return nil, fmt.Errorf("%s is no %s of a failed test: %w", text.Show(path), RecordingFile, err)
	}
	if version := head["apiVersion"]; version != recordingVersion {
		return nil, fmt.Errorf("%s has the apiVersion %v: expected %s, as in the %s of a failed test",
			text.Show(path), version, recordingVersion, RecordingFile)
	}
	var r Recording
	err = userinput.DecodeYAML(content, &r)
	switch {
	case err != nil:
	case r.Faults == nil:
		err = errors.New("it has no faults: expected their names, or [] for none")
	case len(r.Violations) == 0:
		err = errors.New("it has no violations: expected their kinds, such as [lost]")
	default:
		return &r, nil
	}
	return nil, fmt.Errorf("%s: %w", text.Show(path), err)
}

// Resolve gives a word of Command or Flags its secrets back.
func (r *Recording) Resolve(word string, lookup func(variable string) (string, bool)) (string, error) {
	var pairs []string
	for _, variable := range r.Secrets {
		value, isSet := lookup(variable)
		if !isSet && strings.Contains(word, secret.Marker(variable)) {
			return "", fmt.Errorf("the secret in %s is not recorded: set the variable %s", text.Show(word),
				text.Show(variable))
		}
		pairs = append(pairs, secret.Marker(variable), value)
	}
	return strings.NewReplacer(pairs...).Replace(word), nil
}

// Restore returns the value that a recorded flag has now. A file whose content is recorded is written into dir. One
// that is referred to must be unchanged.
func (r *Recording) Restore(flag, value, dir string) (string, error) {
	path := pathIn(flag, value)
	i := slices.IndexFunc(r.Files, func(f RecordedFile) bool { return f.Path == path })
	if i < 0 || path == "" {
		return value, nil
	}
	if r.Files[i].SHA256 == "" {
		written := filepath.Join(dir, fmt.Sprint(i, "-", filepath.Base(path))) // Its extension tells its format.
		return strings.TrimSuffix(value, path) + written, os.WriteFile(written, []byte(r.Files[i].Content), 0o600)
	}
	content, err := userinput.ReadExact(path, referredBytesMax)
	if err == nil && checksum(content) != r.Files[i].SHA256 {
		err = fmt.Errorf("%s has changed since the failure", text.Show(path))
	}
	if err != nil {
		return "", fmt.Errorf("%w; to use a file as it is now, name it with --%s", err, flag)
	}
	return value, nil
}
