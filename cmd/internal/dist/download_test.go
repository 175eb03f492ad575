//go:build unix

package main

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

const hostName = runtime.GOOS + "/" + runtime.GOARCH

// machine has a shell's usual tools, no ister, an empty cache, and a mirror with the newest release and with 1.2.0.
type machine struct {
	t                   *testing.T
	bin, releases, tree string
	newest              string
	environment         []string
}

func newMachine(t *testing.T) *machine {
	t.Helper()
	m := &machine{t: t, bin: t.TempDir(), releases: t.TempDir(), newest: strings.TrimSpace(read(t, releasedFile))}
	m.tree, _ = os.Getwd()
	for _, tool := range strings.Fields("bash chmod curl cat dirname grep gzip mkdir mktemp mv rm tar uname sha256sum shasum") {
		if path, err := exec.LookPath(tool); err == nil {
			// A link would not do: the shasum of macOS works only under its own path.
			must(t, os.WriteFile(filepath.Join(m.bin, tool), []byte("#!/bin/sh\nexec '"+path+"' \"$@\"\n"), 0o700))
		} else if !strings.HasPrefix(tool, "sha") { // One of the two will do.
			t.Skipf("the download needs %s", tool)
		}
	}
	packKinds(t, filepath.Join(m.releases, "v"+m.newest), m.newest, "archive")
	packKinds(t, filepath.Join(m.releases, "v1.2.0"), "1.2.0", "archive")
	mirror := httptest.NewServer(http.FileServer(http.Dir(m.releases)))
	t.Cleanup(mirror.Close)
	m.environment = []string{"PATH=" + m.bin, "HOME=" + t.TempDir(), "ISTER_RELEASES_URL=" + mirror.URL, "TREE=" + m.tree}
	return m
}

// shell runs a line, and returns its output and its exit status. It has standard error in the output if it failed.
func (m *machine) shell(line string, environment ...string) (string, int) {
	var stderr bytes.Buffer
	c := exec.Command("bash", "-ec", line)
	c.Dir, c.Env, c.Stderr = m.t.TempDir(), append(environment, m.environment...), &stderr
	out, err := c.Output()
	if err != nil {
		out = append(out, stderr.Bytes()...)
	}
	return string(out), c.ProcessState.ExitCode()
}

func (m *machine) expect(line, want string, status int, environment ...string) {
	m.t.Helper()
	out, got := m.shell(line, environment...)
	contains(m.t, out, want)
	equal(m.t, status, got, out)
}

func (m *machine) install(content string) {
	must(m.t, os.WriteFile(filepath.Join(m.bin, "ister"), []byte(content), executable))
}

func (m *machine) damageNewest() {
	archives, _ := filepath.Glob(m.releases + "/v" + m.newest + "/*.tar.gz")
	for _, path := range archives {
		must(m.t, writeFile(path, []byte(read(m.t, path)+"\x00")))
	}
}

func TestThePluginFindsOrDownloadsTheBinary(t *testing.T) {
	const server = `"$TREE/packaging/plugin/ister" mcp`
	const session = `CLAUDE_ENV_FILE=env "$TREE/packaging/plugin/session-start.sh"; . ./env; ister version`
	m := newMachine(t)
	m.expect(server+" & "+server+"; wait $!", strings.Repeat(hostName+" mcp\n", 2), 0)
	must(t, os.RemoveAll(m.releases))
	m.expect(session, hostName+" version\n", 0)
	m.expect(session+"; scenario list", hostName+" scenario list\n", 0)
	m.expect(`cd "$HOME"/.cache/ister/bin/*; echo *`, "LICENSE "+noticesName+" ister scenario\n", 0)
	m.expect(session, hostName+" version\n", 0, "ISTER_BIN=ister")
	m.expect(server, "set ISTER_BIN", 127, "XDG_CACHE_HOME="+t.TempDir())
	m.install("#!/bin/sh\necho installed $1; exit 4\n")
	m.expect(server, "installed mcp", 4)
	m.expect(server, "mcp", 0, "ISTER_BIN=/bin/echo")

	m = newMachine(t)
	m.damageNewest()
	m.expect(server, "does not have the checksum", 127)
}

func TestTheActionCompilesOnlyWithoutABinary(t *testing.T) {
	const find = `GITHUB_ACTION_PATH=$TREE GITHUB_OUTPUT=out bash "$TREE/scenarios/action.sh" find; cat out`
	m := newMachine(t)
	m.expect(find+"; . ./out; $ister", "/ister_"+m.newest+"_", 0)
	m.expect(find, "/ister_1.2.0_", 0, "INPUT_VERSION=v1.2.0")
	m.expect(find, "cannot download", 3, "INPUT_VERSION=9.9.9")
	m.expect(find, "expected one such as 1.2.0", 2, "INPUT_VERSION=../1")
	m.expect(find, "give one of them", 2, "INPUT_VERSION=1.2.0", "INPUT_ISTER_BIN=cat")
	m.damageNewest()
	m.expect(find, "does not have the checksum", 1, "XDG_CACHE_HOME="+t.TempDir())
	must(t, os.RemoveAll(m.releases))
	m.expect(find, "compiled from source.\nister=\n", 0, "XDG_CACHE_HOME="+t.TempDir())
	m.install("#!/bin/sh\n")
	m.expect(find, "ister="+m.bin+"/ister\n", 0)
	m.expect(find, "ister=\n", 0, "INPUT_VERSION=source")
}

func TestTheActionLeavesBothCommandsForLaterSteps(t *testing.T) {
	const step = `GITHUB_ACTION_PATH=$TREE GITHUB_OUTPUT=out GITHUB_PATH=path RUNNER_TEMP=$PWD bash "$TREE/scenarios/action.sh"`
	const use = step + ` find; . ./out; ACTION_ISTER=$ister ` + step + ` prepare; PATH=$(cat path):$PATH; `
	m := newMachine(t)
	m.expect(use+"ister version; scenario list", hostName+" version\n"+hostName+" scenario list\n", 0)
	m.expect(use+"rm out; INPUT_VERSION= "+step+" find; cat out", "/ister_"+m.newest+"_", 0, "INPUT_VERSION=1.2.0")
	m.install("#!/bin/sh\necho installed $1\n")
	m.expect(use+"ister version", "installed version\n", 0, "INPUT_VERSION=1.2.0")
}
