//go:build unix

package main

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/practice"
	"github.com/ister-mq/ister/mcp"
	"github.com/ister-mq/ister/setups/process"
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

// practiser types commands as separate processes, in a temporary directory of its own.
type practiser struct {
	t    *testing.T
	self string
}

func newPractiser(t *testing.T) practiser {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	parent := os.TempDir()
	t.Cleanup(func() { _ = practice.Discard(context.Background(), parent, endBrokers) })
	return practiser{t, self}
}

func (p practiser) command(line string) *exec.Cmd {
	cmd := exec.CommandContext(p.t.Context(), p.self, strings.Fields(line)...)
	cmd.Env = append(os.Environ(), asPractised+"=1")
	return cmd
}

func (p practiser) expect(line string, status int, pattern string) string {
	p.t.Helper()
	cmd := p.command(line)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != status || !regexp.MustCompile(pattern).Match(out) {
		p.t.Fatalf("%s: got %v, want status %d and %q in:\n%s", line, err, status, pattern, out)
	}
	return strings.TrimSpace(string(out))
}

// started is the practice, and the processes of its brokers.
func (p practiser) started() (practice.Practice, []process.Entry) {
	p.t.Helper()
	started, err := practice.Started(os.TempDir())
	if err != nil {
		p.t.Fatal(err)
	}
	ledger, err := process.LoadLedger(started.Dir)
	if err != nil {
		p.t.Fatal(err)
	}
	return started, ledger.Alive()
}

// expectGone checks that nothing is left of a practice.
func (p practiser) expectGone(gone practice.Practice) {
	p.t.Helper()
	for number := 1; number <= practice.BrokersMax; number++ {
		if conn, err := net.Dial("tcp", gone.Admin(number)); err == nil {
			_ = conn.Close()
			p.t.Errorf("broker %d still listens", number)
		}
	}
	if left, _ := filepath.Glob(filepath.Join(os.TempDir(), practice.DirPrefix+"*")); len(left) > 0 {
		p.t.Errorf("left: %v", left)
	}
}

func TestAPracticeWhoseBrokerHasDiedSaysHowToBeginAgainAndStopsOneRestartedByHand(t *testing.T) {
	besideOwnCluster(t)
	user := newPractiser(t)
	user.expect("practice start --brokers 1", 0, "is ready")
	p, brokers := user.started()
	if err := endBrokers(p.Dir); err != nil {
		t.Fatal(err)
	}
	user.expect("admin topics list --timeout 1s --practice", 6, "ister practice start")
	user.expect("health --practice", 1, "(?s)brokers/b1/log ends with.*ister practice start")

	byHand := user.command(strings.Join(brokers[0].Args[1:], " "))
	byHand.Env = []string{asPractised + "=1"} // as in a shell that knows nothing of the practice
	byHand.Stderr = t.Output()
	if err := byHand.Start(); err != nil {
		t.Fatal(err)
	}
	user.expect("health --ready --wait 1m --practice", 0, "ready")
	user.expect("practice stop", 0, "has stopped")
	user.expectGone(p)
	if err := byHand.Wait(); err != nil {
		t.Errorf("the broker that was started by hand: %v", err)
	}
}

func TestPracticesThatAreStartedAtOnceTakeTurnsAndAFrozenOneStops(t *testing.T) {
	besideOwnCluster(t)
	user := newPractiser(t)
	var starts sync.WaitGroup
	for range 2 {
		starts.Go(func() {
			if out, err := user.command("practice start --brokers 1").CombinedOutput(); err != nil {
				t.Errorf("%v: %s", err, out)
			}
		})
	}
	starts.Wait()
	user.expect("admin topics create orders --practice", 0, "Created")
	p, brokers := user.started()
	if err := syscall.Kill(brokers[0].PID, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	user.expect("practice stop", 0, "has stopped")
	user.expectGone(p)
}

func TestMCPServesThePracticeAndKeepsItsOwnToken(t *testing.T) {
	besideOwnCluster(t)
	user := newPractiser(t)
	user.expect("practice start --brokers 1", 0, "is ready")
	user.expect("admin topics create practised --practice", 0, "Created")
	server := user.command("mcp --practice")
	server.Stdin = strings.NewReader(`{"jsonrpc":"2.0","id":0,"method":"initialize","params":{` +
		`"protocolVersion":"2025-11-25","capabilities":{},"clientInfo":{"name":"test","version":"1"}}}
{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"topics_list","arguments":{}}}
`)
	if out, err := server.CombinedOutput(); err != nil || !strings.Contains(string(out), "practised") {
		t.Errorf("%v: %s", err, out)
	}
	t.Setenv(mcp.TokenVariable, "short")
	user.expect("mcp --practice --http 127.0.0.1:0", 2, "bytes, got 5")
}

func TestAPracticeIsScaledFromSeparateProcesses(t *testing.T) {
	own := besideOwnCluster(t)
	user := newPractiser(t)
	expect := user.expect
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
	p, _ := user.started()
	expect("practice stop", 0, "has stopped")
	user.expectGone(p)
	expect("admin topics delete orders --practice", 2, "no practice cluster")
	expect("practice stop", 0, "nothing was changed")
}
