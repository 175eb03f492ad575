package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// asIster in the environment makes the test binary the whole command: runner, broker and client.
const asIster = "TEST_BINARY_IS_ISTER"

// This must run before the init of service_test.go, and does by the order of the file names.
func init() {
	if os.Getenv(asIster) != "" {
		main()
	}
}

// processesWith lists the command lines of the processes that have a text in their environment.
func processesWith(text string) []string {
	var found []string
	files, _ := filepath.Glob("/proc/[0-9]*/environ") // The pattern is valid.
	for _, file := range files {
		if environment, _ := os.ReadFile(file); bytes.Contains(environment, []byte(text)) {
			line, _ := os.ReadFile(filepath.Join(filepath.Dir(file), "cmdline"))
			found = append(found, strings.ReplaceAll(string(line), "\x00", " "))
		}
	}
	return found
}

func TestATestWhoseRunnerIsKilledLeavesNoProcess(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	runs := t.TempDir()
	mark := asIster + "=" + runs
	runner := exec.Command(self, "test", "--input", "a", "--output", "b", "--brokers", "1", "--copies", "1",
		"--ister-bin", self, "--runs-dir", runs, "--start-timeout", "5m", "--", "setsid sleep 601 & sleep 602 & wait")
	var out bytes.Buffer
	runner.Env, runner.Stdout, runner.Stderr = append(os.Environ(), mark), &out, &out
	if err := runner.Start(); err != nil {
		t.Fatal(err)
	}
	await := func(holds func(lines string) bool) (lines string, held bool) {
		ticker := time.NewTicker(20 * time.Millisecond)
		defer ticker.Stop()
		for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); <-ticker.C {
			if lines = "\n" + strings.Join(processesWith(mark), "\n"); holds(lines) {
				return lines, true
			}
		}
		return lines, false
	}
	lines, started := await(func(lines string) bool {
		return strings.Contains(lines, " broker ") &&
			strings.Contains(lines, "\nsleep 601") && strings.Contains(lines, "\nsleep 602")
	})
	_ = runner.Process.Kill() // It fails if the runner has ended, which is told below.
	_ = runner.Wait()
	if !started {
		t.Fatalf("expected a broker and the program's children, got %s\n%s", lines, &out)
	}
	if lines, gone := await(func(lines string) bool { return lines == "\n" }); !gone {
		t.Errorf("processes are left:%s", lines)
	}
}
