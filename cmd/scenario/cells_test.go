//go:build unix

package main

import (
	"encoding/json"
	"io"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	protocol "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/mcp"
	"github.com/ister-mq/ister/setups/porttest"
)

// frontEnd asks for all scenarios of a repository on some setups. It returns the directory of the runs.
type frontEnd func(t *testing.T, dir string, ids, setups []string) string

func byCommand(words func(ids, setups []string) string) frontEnd {
	return func(t *testing.T, dir string, ids, setups []string) string {
		cmd := exec.Command(installed, strings.Fields("run "+words(ids, setups))...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err == nil {
			t.Errorf("exit code 0:\n%s", out)
		}
		return filepath.Join(dir, "runs")
	}
}

func byAction(scenario string) frontEnd {
	return func(t *testing.T, dir string, _, setups []string) string {
		needsTools(t, "bash", "jq")
		j := act(t, dir, map[string]string{"scenario": scenario, "setup": strings.Join(setups, ", ")})
		if !j.failed {
			t.Errorf("the job is green:\n%s", j.log)
		}
		return j.values["steps.prepare.outputs.evidence"]
	}
}

func byMCP(t *testing.T, dir string, ids, setups []string) string {
	t.Chdir(dir)
	server, err := mcp.New(mcp.Config{RunsDir: "runs", Runner: []string{installed}, Endpoints: porttest.Addresses(t, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	near, far := net.Pipe()
	go func() { _ = server.ServeStdio(t.Context(), far, far, io.Discard) }()
	client := protocol.NewClient(&protocol.Implementation{Name: "test", Version: "1"}, nil)
	session, err := client.Connect(t.Context(), &protocol.IOTransport{Reader: near, Writer: near}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = session.Close() }()
	result, err := session.CallTool(t.Context(), &protocol.CallToolParams{
		Name:      "scenario_start",
		Arguments: map[string]any{"scenario": ids[0], "more_scenarios": ids[1:], "setups": setups, "run_id": "all"},
	})
	if err != nil || result.IsError {
		t.Fatalf("%+v, %v", result, err)
	}
	if out, err := exec.Command(installed, "watch", "all").CombinedOutput(); err == nil {
		t.Errorf("exit code 0:\n%s", out)
	}
	return filepath.Join(dir, "runs")
}

func checkCells(t *testing.T, ask frontEnd, files map[string]string, ids, setups []string) {
	dir := repository(t, files)
	report := scenario(t, dir, "report", "last", "--format", "json", "--runs-dir", ask(t, dir, ids, setups))
	var suite runfile.Run
	if err := json.Unmarshal([]byte(report), &suite); err != nil {
		t.Fatal(err)
	}
	var got, want []string
	for _, cell := range suite.Cells {
		got = append(got, cell.Scenario+" on "+cell.Setup)
	}
	for _, id := range ids {
		for _, setup := range setups {
			want = append(want, id+" on "+setup)
		}
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("got the cells %q, expected %q", got, want)
	}
}

// There is no Docker engine, so no cell starts a broker, and none may pass.
func TestEveryFrontEndReportsTheCellsThatWereAskedFor(t *testing.T) {
	t.Setenv("DOCKER_HOST", "unix://"+filepath.Join(t.TempDir(), "none"))
	frontEnds := map[string]frontEnd{
		"commas": byCommand(func(_, setups []string) string { return "tests/ --setup " + strings.Join(setups, ",") }),
		"repeats": byCommand(func(_, setups []string) string {
			return "tests --setup " + strings.Join(setups, " --setup ")
		}),
		"ids": byCommand(func(ids, setups []string) string {
			return strings.Join(ids, " ") + " --setup " + strings.Join(setups, ",")
		}),
		"action":              byAction(""),
		"action in directory": byAction("tests"),
		"mcp":                 byMCP,
	}
	const head = "apiVersion: scenario/v1\nsteps: [{cluster.status: {}, expect: broker_count == 3}]\n"
	for first, id := range map[string]string{"first.yaml": "first", "scenario.yaml": "tests"} {
		ids := []string{id, "some", "none"}
		files := map[string]string{
			"ister":                    asIster(),
			"tests/" + first:           head,
			"tests/some.yaml":          head + "setups: [process, container]\n",
			"tests/none/scenario.yaml": head + "setups: [process]\n",
		}
		for _, setups := range [][]string{{"container"}, {"compose", "container"}} {
			for name, ask := range frontEnds {
				t.Run(name+" "+first, func(t *testing.T) { checkCells(t, ask, files, ids, setups) })
			}
		}
		t.Run("an id is no directory for mcp", func(t *testing.T) {
			checkCells(t, byMCP, files, ids[:2], []string{"container"})
		})
	}
}
