package app

import (
	"cmp"
	"errors"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/platform"
	"github.com/ister-mq/ister/internal/text"
)

// BootstrapVariable has the address of a copy's endpoint, unless the user names another variable.
const BootstrapVariable = "KAFKA_BOOTSTRAP_SERVERS"

// Deployment is how the program runs. Its fields are inputs of the verb app.start, and flags of `ister test`.
type Deployment struct {
	Command      []string `json:"command" required:"true" shell:"true" doc:"the program and its arguments; {{bootstrap}}, {{copy}}, {{dir}}, {{input}}, {{output}} and {{schema_registry}} are replaced"`
	Copies       int64    `json:"copies" default:"2" min:"1" max:"32" doc:"processes of the program"`
	BootstrapEnv string   `json:"bootstrap_env" default:"KAFKA_BOOTSTRAP_SERVERS" shell:"true" doc:"the variable that gets the bootstrap address"`
	Env          []string `json:"env" shell:"true" doc:"more variables, as NAME=VALUE, with the same placeholders"`
}

// placeholders are those of the program's arguments and variables.
var placeholders = []string{"bootstrap", "copy", "dir", "input", "output", "schema_registry"}

func (c Config) checkEnvironment() error {
	if strings.ContainsAny(c.BootstrapEnv, "=$ \t") {
		return mistake("bootstrap_env", "%q is not the name of a variable, such as KAFKA_BROKERS", c.BootstrapEnv)
	}
	for _, entry := range c.Env {
		if name, _, ok := strings.Cut(entry, "="); !ok || name == "" {
			return mistake("env", "%q is not NAME=VALUE", entry)
		}
		for _, match := range placeholder.FindAllStringSubmatch(entry, -1) {
			if !slices.Contains(placeholders, match[1]) {
				return mistake("env", "%s is not known: expected one of {{%s}}", match[0], strings.Join(placeholders, "}}, {{"))
			}
		}
	}
	return nil
}

// isShellLine reports a command that is one word with spaces and no file: a line for the shell. Any other command
// must begin with a program.
func (c Config) isShellLine() (bool, error) {
	if len(c.Command) == 0 || strings.TrimSpace(c.Command[0]) == "" {
		return false, mistake("command", "there is no program to test")
	}
	program := c.Command[0]
	_, err := exec.LookPath(program)
	if err == nil {
		return false, nil
	}
	if len(c.Command) == 1 && strings.ContainsAny(program, " \t\n") {
		return true, nil
	}
	shown := text.Show(program)
	switch info, statErr := os.Stat(program); {
	case statErr == nil && info.IsDir():
		return false, mistake("command", "%s is a directory: expected a program", shown)
	case statErr == nil && (errors.Is(err, os.ErrPermission) || info.Mode()&0o111 == 0):
		return false, mistake("command", "%s is not executable: put its interpreter first, as in python3 %[1]s", shown)
	case statErr == nil:
		return false, mistake("command", "%s is not on PATH: write ./%[1]s for the file in this directory", shown)
	case strings.Contains(program, "="):
		return false, mistake("command", "%s is not a program: to set a variable, begin with env %[1]s", shown)
	}
	return false, mistake("command", "the program %s is not found: expected a name on PATH, or a path", shown)
}

// placeholders are the values of the user's commands, such as the output command. A copy has some of its own.
func (a *App) placeholders() map[string]string {
	return map[string]string{
		"dir": a.scratch, "input": a.config.Input, "output": a.config.Output, "schema_registry": a.registry,
		"bootstrap": a.site.toolsAddr,
	}
}

// quoted returns the values as words of a shell's line.
func quoted(values map[string]string) map[string]string {
	quote := text.Word
	if runtime.GOOS == "windows" {
		quote = platform.CmdWord
	}
	words := map[string]string{}
	for name, value := range values {
		words[name] = quote(value)
	}
	return words
}

func (a *App) environment(values map[string]string) []string {
	env := append(os.Environ(), "ISTER_DIR="+a.scratch, "ISTER_INPUT="+a.config.Input, "ISTER_OUTPUT="+a.config.Output)
	env = append(env, a.registryEnvironment()...)
	for _, entry := range a.config.Env {
		env = append(env, expand(entry, values))
	}
	return append(env, cmp.Or(a.config.BootstrapEnv, BootstrapVariable)+"="+values["bootstrap"])
}
