//go:build unix

package main

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/practice"
)

// asPractised in the environment makes the test binary the whole command.
const asPractised = "TEST_BINARY_PRACTISES"

// This must run before the init of service_test.go, and does by the order of the file names.
func init() {
	if os.Getenv(asPractised) != "" {
		main()
	}
}

// besideOwnCluster points the environment to a cluster that fails the test if it is asked, and returns its address.
func besideOwnCluster(t *testing.T) string {
	own := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("the reader's own cluster got %s", r.URL)
	}))
	t.Cleanup(own.Close)
	dir := t.TempDir()
	file := filepath.Join(dir, "contexts.yaml")
	contexts := client.Contexts{Current: "practice", All: []client.Context{{Name: "practice", Endpoints: []string{own.URL}}}}
	if err := contexts.Write(file); err != nil {
		t.Fatal(err)
	}
	for name, value := range map[string]string{
		"TMPDIR": dir, practice.Variable: "", client.ContextFileVariable: file, client.ContextVariable: "practice",
		client.EndpointVariable: own.URL, client.CAVariable: "missing.pem", "ISTER_CONFIG_FILE": "missing.yaml",
	} {
		t.Setenv(name, value)
	}
	return own.URL
}

func TestEveryClientFailsWithoutItsPractice(t *testing.T) {
	besideOwnCluster(t)
	var look func(*cobra.Command)
	look = func(c *cobra.Command) {
		for _, child := range c.Commands() {
			look(child)
		}
		c.Args = cobra.ArbitraryArgs
		c.Root().SetArgs(append(strings.Fields(c.CommandPath())[1:], "--"+practice.Flag))
		if err := c.Root().ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), practice.ErrNone.Error()) {
			t.Errorf("%s: got %v", c.CommandPath(), err)
		}
	}
	for _, c := range slices.Clone(newCommand().Commands()) {
		if slices.Contains(practiceClients, c.Name()) {
			look(c)
		}
	}
}

// An empty variable leaves a flag without its value, and it takes the next word instead.
func TestNoFlagSwallowsPractice(t *testing.T) {
	var look func(top, c *cobra.Command)
	look = func(top, c *cobra.Command) {
		for _, child := range c.Commands() {
			look(top, child)
		}
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			alone := &cobra.Command{}
			alone.Flags().AddFlag(f)
			isTaken := f.NoOptDefVal == "" && alone.Flags().Set(f.Name, "--"+practice.Flag) == nil
			if isTaken && top.PersistentPreRunE(alone, nil) == nil {
				t.Errorf("%s --%s takes it as its value", c.CommandPath(), f.Name)
			}
		})
	}
	for _, c := range newCommand().Commands() {
		if slices.Contains(practiceClients, c.Name()) {
			look(c, c)
		}
	}
}

func TestAPracticeIsScaledFromSeparateProcesses(t *testing.T) {
	own := besideOwnCluster(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	parent := os.TempDir()
	t.Cleanup(func() { _ = practice.Discard(context.Background(), parent) })
	expect := func(line string, status int, pattern string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), self, strings.Fields(line)...)
		cmd.Env = append(os.Environ(), asPractised+"=1")
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != status || !regexp.MustCompile(pattern).Match(out) {
			t.Fatalf("%s: got %v, want status %d and %q in:\n%s", line, err, status, pattern, out)
		}
		return strings.TrimSpace(string(out))
	}
	expect("practice add", 2, "no practice cluster")
	expect("practice start --brokers 10", 2, "1 to 9")
	expect("practice start --brokers 1", 0, "is ready")
	expect("admin topics create orders --practice", 0, "Created")
	expect("practice start --brokers 1", 0, "earlier practice cluster has stopped")
	expect("admin topics describe orders --practice", 3, "ister admin topics list --practice")
	expect("admin topics create orders --practice --admin-addr "+own, 2, "expected an address of the --practice")
	expect("admin topics create orders -p 4 -r 1 --practice", 0, "Created")
	second := expect("practice add", 0, `^127\.0\.0\.1:\d+\n$`)
	expect("admin brokers add --wait --practice "+second, 0, "Broker 2 is in service")
	expect("admin brokers remove 1 --wait --practice", 0, "Broker 1 is removed")
	expect("admin cluster members --practice", 0, second+` +4 +4\n`)
	p, err := practice.Started(parent)
	if err != nil {
		t.Fatal(err)
	}
	expect("practice stop", 0, "has stopped")
	if conn, err := net.Dial("tcp", second); err == nil {
		_ = conn.Close()
		t.Error("a broker still listens")
	}
	if _, err := os.Stat(p.Dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("its directory: %v", err)
	}
	expect("admin topics delete orders --practice", 2, "no practice cluster")
	expect("practice stop", 0, "nothing was changed")
}
