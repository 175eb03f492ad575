package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// home is where the clients' programs are, seen from the top of the source tree.
var home = filepath.Join("clients", "conformance", "agents")

// built is where the Go programs are built; one that is up to date is left as it is.
var built = filepath.Join("bin", "conformance")

// client is a foreign client and the program that drives it.
type client struct {
	name    string
	program string // a Go package in home, or a Python program
	module  string // of Python, that must be there
	command string // that must be there
	debian  string // the package that has it
	// hasOAuth: its program can get tokens from an issuer. Debian builds librdkafka without that.
	hasOAuth bool

	java   *javaClient // instead of a program
	checks []check     // its own, instead of those of the run
}

func (c client) checksOr(ofTheRun []check) []check {
	if c.java != nil {
		return c.checks
	}
	return ofTheRun
}

var clients = []client{
	{name: "franz-go", program: "franz", hasOAuth: true},
	{name: "sarama", program: "sarama"},
	{name: "kafka-go", program: "kafkago"},
	{name: "confluent-kafka-go", program: "confluent", command: "gcc", debian: "gcc libc6-dev"},
	{name: "kcat", program: "kcat.py", command: "kcat", debian: "kcat"},
	{name: "confluent-kafka-python", program: "confluent_python.py", module: "confluent_kafka", debian: "python3-confluent-kafka"},
	{name: "kafka-python", program: "kafka_python.py", module: "kafka, lz4, snappy, zstandard", debian: "python3-kafka python3-lz4 python3-snappy python3-zstandard"},
}

// python is Debian's, which finds Debian's modules whatever comes first in PATH.
const python = "/usr/bin/python3"

func (c client) isPython() bool { return strings.HasSuffix(c.program, ".py") }

// needs says in words what has to be installed.
func (c client) needs() string {
	if c.debian == "" {
		return "Go"
	}
	return "apt-get install " + c.debian
}

func (c client) isThere(ctx context.Context) bool {
	if c.command != "" {
		if _, err := exec.LookPath(c.command); err != nil {
			return false
		}
	}
	if c.isPython() {
		lines := "pass"
		if c.module != "" {
			lines = "import " + c.module
		}
		return exec.CommandContext(ctx, python, "-c", lines).Run() == nil
	}
	return true
}

// missingError names the clients that are not installed, and how to install them.
type missingError struct{ clients []client }

// Error implements error.
func (e *missingError) Error() string {
	var names, packages []string
	for _, c := range e.clients {
		names, packages = append(names, c.name), append(packages, c.debian)
	}
	return fmt.Sprintf("%s cannot be tried here; nothing was started\n  install: apt-get install python3 %s\n  or leave out: -clients with the names of others",
		strings.Join(names, ", "), strings.Join(packages, " "))
}

// prepare looks for what the clients need, and builds the programs in Go. They are a module
// of their own, so that the product does not depend on any of them.
func prepare(ctx context.Context, with []client) error {
	var missing []client
	var packages []string
	for _, c := range with {
		if !c.isThere(ctx) {
			missing = append(missing, c)
		}
		if !c.isPython() {
			packages = append(packages, "./"+c.program)
		}
	}
	if len(missing) > 0 {
		return &missingError{missing}
	}
	if len(packages) == 0 {
		return nil
	}
	into, err := filepath.Abs(built)
	if err != nil {
		return err
	}
	build := exec.CommandContext(ctx, "go", append([]string{"build", "-o", into + string(filepath.Separator)}, packages...)...)
	build.Dir = home
	// confluent-kafka-go is C inside.
	build.Env = append(os.Environ(), "CGO_ENABLED=1")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build the clients in %s: %w\n%s", home, err, out)
	}
	return nil
}

// start has the client's program wait for requests.
func (c client) start(ctx context.Context, by *login, brokers, dir string) (*agent, error) {
	words := []string{filepath.Join(built, c.program), brokers}
	if c.isPython() {
		words = []string{python, "-B", filepath.Join(home, c.program), brokers}
	}
	log, err := os.Create(filepath.Join(dir, c.name+".log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd := exec.Command(words[0], words[1:]...)
	if c.java != nil {
		cmd = c.java.command(ctx, brokers, dir)
	}
	cmd.Stderr = log
	if by != nil {
		cmd.Env = append(os.Environ(), by.environment...)
	}
	a, err := newAgent(cmd)
	if err != nil {
		return nil, fmt.Errorf("start the program of %s: %w", c.name, err)
	}
	hello, err := a.ask(ctx, request{Do: "hello"})
	if err != nil {
		a.close()
		return nil, fmt.Errorf("%s says nothing, see %s: %w", c.name, log.Name(), err)
	}
	a.version = hello.Version
	return a, nil
}
