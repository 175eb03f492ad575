package apptest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/ister-mq/ister/internal/kafkalogin"
	"github.com/ister-mq/ister/internal/leaf/flagname"
	"github.com/ister-mq/ister/internal/leaf/shellword"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/scenarios/internal/secret"
)

var (
	// notInRepro are flags that do not change what is tested, and those that Repro writes itself.
	notInRepro = []string{
		"seed", "faults", "format", "quiet", "progress", "no-color", "run-id", "detach", "supervisor", "no-shrink",
	}
	// choiceFlags choose faults. They are void where a list of faults replaces the plan.
	choiceFlags = []string{"explore", "budget", "shard"}
	// clusterFlags say where a test runs. They are not recorded, so that no file can make a test write to a cluster.
	clusterFlags = []string{
		flagname.Kafka, flagname.Admin, kafkalogin.Flag, "broker-command", "use-existing-topics", "ister-bin",
	}
	// programFlags stand for the program, in place of a command.
	programFlags = []string{"services", "compose", "compose-service", "image"}
	// runFlags are those of `scenario run` too. A scenario file has no key for them.
	runFlags = []string{"seed", "runs-dir", "run-id", "ister-bin", flagname.Kafka, flagname.Admin, "broker-command"}
)

func valuesOfFlag(f *pflag.Flag) []string {
	if list, ok := f.Value.(pflag.SliceValue); ok {
		return list.GetSlice()
	}
	return []string{f.Value.String()}
}

// typed writes some of the flags that were given, as a person would.
func (o *Options) typed(isWanted func(flag string) bool) (words []string) {
	o.flags.Visit(func(f *pflag.Flag) {
		for _, value := range valuesOfFlag(f) {
			switch {
			case !isWanted(f.Name):
			case f.Value.Type() != "bool":
				words = append(words, "--"+f.Name, value)
			case value == "true":
				words = append(words, "--"+f.Name)
			default:
				words = append(words, "--"+f.Name+"=false")
			}
		}
	})
	return words
}

func among(names []string) func(string) bool {
	return func(name string) bool { return slices.Contains(names, name) }
}

// Repro is the command that repeats the test. A seed of 0 is left out. Unless faults is nil, they replace its plan.
func (o *Options) Repro(faults []string) string {
	plan, omitted := strings.Join(o.Faults, ","), notInRepro
	if faults != nil {
		plan, omitted = List(faults), slices.Concat(notInRepro, choiceFlags)
	}
	words := append([]string{"ister", "test"}, o.typed(func(flag string) bool { return !slices.Contains(omitted, flag) })...)
	if plan != "default" {
		words = append(words, "--faults", plan)
	}
	if o.Seed != 0 {
		words = append(words, "--seed", fmt.Sprint(o.Seed))
	}
	if len(o.Start.Command) > 0 {
		words = append(append(words, "--"), o.Start.Command...)
	}
	return o.Secrets().Shell(shellword.Join(words))
}

// Secrets returns a Scrubber that knows the secrets of the test, and names their variables as a recording does.
func (o *Options) Secrets() *secret.Scrubber {
	s := secret.New(os.Environ())
	s.LearnCommand(o.Start.Command)
	s.Learn(o.typed(func(string) bool { return true }))
	s.Words(o.Start.Command)
	s.Words(o.recordedFlags())
	return s
}

// ScenarioRun is the command that runs the printed scenario of the test.
func (o *Options) ScenarioRun() string {
	return o.Secrets().Shell(shellword.Join(append([]string{"ister", "scenario", "run", "FILE"}, o.typed(among(runFlags))...)))
}

// isRecorded reports a flag that says what is tested.
func (o *Options) isRecorded(flag string) bool {
	isOfTest := o.IsStartFlag(flag) || flag == "brokers" || flag == "timeout"
	return isOfTest && !slices.Contains(clusterFlags, flag) && !slices.Contains(choiceFlags, flag)
}

// recordedFlags returns the given flags that a recording has, each as --name=value.
func (o *Options) recordedFlags() (flags []string) {
	o.flags.Visit(func(f *pflag.Flag) {
		for _, value := range valuesOfFlag(f) {
			if o.isRecorded(f.Name) {
				flags = append(flags, "--"+f.Name+"="+value)
			}
		}
	})
	return flags
}

// Save leaves a failure as a file in its run's directory. It returns the file, and the command that replays it.
func (o *Options) Save(r Recording, dir string) (file, replay string, err error) {
	file = filepath.Join(dir, RecordingFile)
	r.Command = o.Start.Command
	r.Flags = append(r.Flags, o.recordedFlags()...)
	if err := r.Save(file, os.Environ()); err != nil {
		return "", "", fmt.Errorf("write %s: %w", file, err)
	}
	replay = shellword.Join(append([]string{"ister", "test", "--replay", file}, o.typed(among(clusterFlags))...))
	return file, o.Secrets().Shell(replay), nil
}

const replayTimesMax = 1000

// AdoptRecording reads the file of --replay, and takes from it all that the command line does not say. Recorded files
// are written into dir.
func (o *Options) AdoptRecording(dir string) (*Recording, error) {
	if o.Times < 1 || o.Times > replayTimesMax {
		return nil, fmt.Errorf("--times %d: expected 1 to %d", o.Times, replayTimesMax)
	}
	r, err := LoadRecording(o.Replay)
	if err != nil {
		return nil, fmt.Errorf("--replay: %w", err)
	}
	if err := o.adopt(r, dir); err != nil {
		return nil, fmt.Errorf("--replay %s: %w", text.Show(o.Replay), err)
	}
	return r, nil
}

func (o *Options) adopt(r *Recording, dir string) error {
	hasProgram := len(o.Start.Command) > 0 || o.flags.Changed("services") || o.flags.Changed("compose")
	isReplaced := o.replaces(hasProgram)
	for _, flag := range r.Flags {
		name, value := SplitFlag(flag)
		if !o.isRecorded(name) || !strings.Contains(flag, "=") {
			return fmt.Errorf("%s is no flag of a replay: expected --NAME=VALUE, of those that say what is tested",
				text.Show(flag))
		}
		if isReplaced(name, value) {
			continue
		}
		value, err := r.Resolve(value, os.LookupEnv)
		if err == nil {
			value, err = r.Restore(name, value, dir)
		}
		if err == nil {
			err = o.flags.Set(name, value)
		}
		if err != nil {
			return err
		}
	}
	o.Faults = strings.Split(List(r.Faults), ",")
	o.StopEarly = o.StopEarly || !o.flags.Changed("stop-early")
	if o.Seed == 0 {
		o.Seed = r.Seed
	}
	for _, word := range r.Command {
		if hasProgram {
			break
		}
		word, err := r.Resolve(word, os.LookupEnv)
		if err != nil {
			return err
		}
		o.Start.Command = append(o.Start.Command, word)
	}
	if twice := repeated(o.singles); len(twice) > 0 {
		return errors.New(twice[0])
	}
	return nil
}

// replaces tells which recorded flags the command line replaces. It goes by the flags that are set now, so it must be
// called before any is adopted.
func (o *Options) replaces(hasProgram bool) func(name, value string) bool {
	var typed []string
	o.flags.Visit(func(f *pflag.Flag) { typed = append(typed, f.Name) })
	typedEnv := slices.Clone(o.Start.Env)
	return func(name, value string) bool {
		variable, _, _ := strings.Cut(value, "=")
		switch {
		case name == "env":
			return slices.ContainsFunc(typedEnv, func(entry string) bool { return strings.HasPrefix(entry, variable+"=") })
		case name == "brokers" && o.IsAttached():
			return true
		case slices.Contains(programFlags, name) && (hasProgram || slices.Contains(typed, "image")):
			return true
		}
		return slices.Contains(typed, name)
	}
}
