//go:build unix

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ister-mq/ister/internal/testkit/testwait"
)

func needsTools(t *testing.T, tools ...string) {
	t.Helper()
	for _, tool := range tools {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("the action needs %s, as GitHub's runners have it", tool)
		}
	}
}

// asIster is a script that stands for `ister scenario`.
func asIster() string { return "#!/bin/sh\nshift\nexec '" + installed + "' \"$@\"\n" }

// signalAt signals only the step's shell, as GitHub does, once its output has the text.
func signalAt(t *testing.T, text string, signal os.Signal) func(*os.Process, string) {
	return func(shell *os.Process, log string) {
		testwait.Within(2*time.Minute, 20*time.Millisecond)(t, "the output has "+text, func() bool {
			return strings.Contains(read(t, log), text)
		})
		if err := shell.Signal(signal); err != nil {
			t.Error(err)
		}
	}
}

func TestACancelledActionLeavesASummaryAndNoBrokers(t *testing.T) {
	t.Parallel()
	needsTools(t, "bash")
	const long = "apiVersion: scenario/v1\nsteps: [{network.slow: {broker: b1, delay: 20ms}, for: 100s}]\n"
	for _, signal := range []os.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		for _, scenarios := range []string{"a.yaml", "a.yaml\nb.yaml"} {
			dir := repository(t, map[string]string{"ister": asIster(), "a.yaml": long, "b.yaml": long})
			j := actWhile(t, dir, map[string]string{"scenario": scenarios}, signalAt(t, "lasts for", signal))
			data, _ := filepath.Glob(j.values["steps.prepare.outputs.evidence"] + "/*/brokers/*/data")
			hasEnded := len(data) == 0 && !strings.Contains(j.log, "left alone")
			if !j.failed || !hasEnded || !strings.Contains(j.summary, "INTERRUPTED") {
				t.Errorf("%q, %s: failed %t, data %v\n%s\n%s", scenarios, signal, j.failed, data, j.summary, j.log)
			}
		}
	}
}

func TestACancelledActionStartsNoFurtherTest(t *testing.T) {
	t.Parallel()
	needsTools(t, "bash")
	const waits = "#!/bin/sh\n[ \"$1\" = test ] || exit 0\necho begun\nexec sleep 100\n"
	dir := repository(t, map[string]string{"ister": waits, "a.yaml": "", "b.yaml": ""})
	j := actWhile(t, dir, map[string]string{"replay": "*.yaml", "test": "-- app"}, signalAt(t, "begun", syscall.SIGTERM))
	if !j.failed || strings.Count(j.log, "begun") != 1 || !strings.Contains(j.summary, "cancelled") {
		t.Errorf("failed %t\n%s\n%s", j.failed, j.summary, j.log)
	}
}
