package run

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/invocation"
	"github.com/ister-mq/ister/internal/leaf/shellword"
	"github.com/ister-mq/ister/scenarios/internal/secret"
	"github.com/ister-mq/ister/setups"
)

// sourceName is the directory of a run that has the scenario's file and those that it includes.
const sourceName = "source"

const reproName = "repro.sh"

// keepsSource reports a run of a user's file, which may be changed or gone when the run is repeated.
func keepsSource(o Options) bool { return o.Named != "" && o.Repro == "" }

// saveRepro writes the script that repeats a run into its directory, with the scenario's files.
func saveRepro(dir string, o Options, secrets *secret.Scrubber) error {
	if !keepsSource(o) {
		return writeReproScript(dir, secrets.Shell(repro(o)))
	}
	main, files := o.Scenario.Files()
	// The script runs the copy, wherever the directory is by then.
	command := invocation.Runner + ` run "$(dirname "$0")"/` + shellword.Quote(sourceName+"/"+main) +
		" " + reproFlags(o)
	for name, source := range files {
		text := []byte(secrets.Text(string(source)))
		if !bytes.Equal(text, source) { // The copy lacks a secret, so only the original can be run.
			command = repro(o)
		}
		path := filepath.Join(dir, sourceName, filepath.FromSlash(name))
		err := os.MkdirAll(filepath.Dir(path), 0o700)
		if err == nil {
			err = os.WriteFile(path, text, 0o600)
		}
		if err != nil {
			return fmt.Errorf("keep the scenario's file: %w", err)
		}
	}
	return writeReproScript(dir, secrets.Shell(command))
}

// supplyRepro gives an abandoned run its script, which earlier releases wrote only at the end.
func supplyRepro(dir, command string) error {
	if _, err := os.Stat(filepath.Join(dir, reproName)); err == nil {
		return nil
	}
	return writeReproScript(dir, command)
}

// reproScript takes the arguments of ister, and the program that made the run. That one comes last, so that the script
// tries a newer ister once it is installed. It serves where nothing is on the PATH: under npx, or in a virtual
// environment that is not activated.
const reproScript = `#!/bin/sh
# Runs the same again: from Ister's source tree if that is the working directory, else with the command on the PATH,
# else with the program that made this run.
set -- %s
made_by=%s
has() { command -v "$1" >/dev/null; }
if has go && grep -qsx 'module github.com/ister-mq/ister' go.mod; then exec go run ./cmd/ister "$@"; fi
if has ister; then exec ister "$@"; fi
if [ "$1" = scenario ] && has scenario; then exec "$@"; fi
if [ -x "$made_by" ]; then %sexec "$made_by" "$@"; fi
echo "Error: ister is not on the PATH, and $made_by is not there. Install ister, and run this again." >&2
exit 127
`

// writeReproScript takes a command line that begins with ister or scenario.
func writeReproScript(dir, command string) error {
	self, _ := os.Executable() // Without it, the script has only the PATH to look at.
	shift := ""
	if invocation.Runner != invocation.ViaIster {
		shift = "shift; " // The binary of cmd/scenario does not take the word scenario.
	}
	script := fmt.Sprintf(reproScript, strings.TrimPrefix(command, "ister "), shellword.Quote(self), shift)
	if err := os.WriteFile(filepath.Join(dir, reproName), []byte(script), 0o700); err != nil {
		return fmt.Errorf("write the script that repeats the run: %w", err)
	}
	return nil
}

// repro is the command that runs the same again.
func repro(o Options) string {
	return cmp.Or(o.Repro, invocation.Runner+" run "+shellword.Quote(cmp.Or(o.Named, o.Scenario.ID))+" "+reproFlags(o))
}

// reproFlags are the flags of that command.
func reproFlags(o Options) string {
	words := []string{"--seed", fmt.Sprint(o.Seed)}
	if o.Setup.Name() != o.Scenario.Setups[0] {
		words = append(words, "--setup", o.Setup.Name())
	}
	if configured, ok := o.Setup.(setups.Configured); ok {
		words = append(words, configured.Flags()...)
	}
	if o.Secure && !o.Scenario.TLS {
		words = append(words, "--secure")
	}
	if o.UpgradeBinary != "" {
		words = append(words, "--upgrade-bin", o.UpgradeBinary)
	}
	for _, a := range o.Aspects {
		words = append(words, "--aspect", a)
	}
	names := slices.Sorted(maps.Keys(o.Params))
	for _, name := range names {
		words = append(words, "--param", name+"="+o.Params[name])
	}
	return shellword.Join(words)
}
