//go:build unix

package apachekafka

import (
	"bufio"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// These tests need neither Java nor Maven: shell scripts on the PATH stand for both.
const (
	java17 = `echo 'openjdk version "17.0.2"' >&2`
	maven  = `echo >>"$HOME/fetches"; : >kafka-clients-4.4.0.jar`
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// machine gives the test an empty home, and a PATH with sh and the scripts only.
func machine(t *testing.T, scripts map[string]string) (home string) {
	home = t.TempDir()
	must(t, os.Symlink("/bin/sh", filepath.Join(home, "sh")))
	for name, script := range scripts {
		must(t, os.WriteFile(filepath.Join(home, name), []byte("#!/bin/sh\n"+script+"\n"), 0o700))
	}
	for name, value := range map[string]string{
		"HOME": home, "PATH": home, "XDG_CACHE_HOME": "", "JAVA_HOME": "", HomeVariable: "",
	} {
		t.Setenv(name, value)
	}
	return home
}

func TestFindSaysWhatIsMissing(t *testing.T) {
	for want, scripts := range map[string]map[string]string{
		"no java on the PATH": {"mvn": maven},
		"is Java 8, too old":  {"java": `echo 'java version "1.8.0_402"' >&2`},
		"install Maven":       {"java": java17},
		"no such artifact":    {"java": java17, "mvn": "echo no such artifact; exit 1"},
	} {
		machine(t, scripts)
		if _, err := Find(t.Context(), Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	_, err := Find(t.Context(), Options{Version: "../4"})
	if err == nil || !strings.Contains(err.Error(), "no version") {
		t.Errorf("a path as the version: %v", err)
	}
}

func TestCallersAtOnceFetchOnce(t *testing.T) {
	home := machine(t, map[string]string{"java": java17, "mvn": maven})
	var callers sync.WaitGroup
	for range 4 {
		callers.Go(func() {
			release, err := Find(t.Context(), Options{})
			if err == nil {
				_, err = os.Stat(filepath.Join(release.Libs, "kafka-clients-4.4.0.jar"))
			}
			if err != nil {
				t.Error(err)
			}
		})
	}
	callers.Wait()
	if fetches, _ := os.ReadFile(filepath.Join(home, "fetches")); len(fetches) != 1 {
		t.Errorf("%d fetches, want 1", len(fetches))
	}
}

func TestAnInterruptedFetchIsNotTakenForWhole(t *testing.T) {
	// The first Maven writes one jar, and hangs in a named pipe, whose opening tells the test so.
	home := machine(t, map[string]string{"java": java17, "mvn": `[ -e "$HOME/pipe" ] || { ` + maven + `; exit; }
: >half.jar; read -r _ <"$HOME/pipe"`})
	pipe := filepath.Join(home, "pipe")
	must(t, syscall.Mkfifo(pipe, 0o600))
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	result := make(chan error)
	go func() { _, err := Find(ctx, Options{}); result <- err }()
	writer, err := os.OpenFile(pipe, os.O_WRONLY, 0)
	must(t, err)
	interrupt()
	if err := <-result; !errors.Is(err, context.Canceled) {
		t.Fatalf("got %v, want the interrupt", err)
	}
	must(t, errors.Join(writer.Close(), os.Remove(pipe)))
	release, err := Find(t.Context(), Options{})
	must(t, err)
	jars, _ := filepath.Glob(filepath.Join(release.Libs, "*.jar"))
	if len(jars) != 1 || strings.Contains(jars[0], "half") {
		t.Errorf("jars: %v", jars)
	}
}

func TestAnInstalledKafkaServesItsVersionOnly(t *testing.T) {
	home := machine(t, map[string]string{"java": java17, "mvn": maven})
	t.Setenv(HomeVariable, home)
	if _, err := Find(t.Context(), Options{}); err == nil || !strings.Contains(err.Error(), "has no libs/") {
		t.Errorf("a directory without Kafka: %v", err)
	}
	libs := filepath.Join(home, "libs")
	must(t, os.MkdirAll(filepath.Join(libs, "kafka-clients-3.9.1.jar"), 0o700))
	for version, installed := range map[string]bool{"": true, "3.9.1": true, "4.4.0": false} {
		release, err := Find(t.Context(), Options{Version: version})
		must(t, err)
		if (release.Libs == libs) != installed || (release.Version == "3.9.1") != installed {
			t.Errorf("version %q: %+v", version, release)
		}
	}
}

func TestStartQuotesANodeThatEnds(t *testing.T) {
	home := machine(t, map[string]string{"java": `case $* in *kafka.Kafka*) echo bad property; exit 1;; esac`})
	release := Release{Java: filepath.Join(home, "java")}
	_, err := release.Start(t.Context(), Config{Dir: home, Nodes: 3, Properties: map[string]string{"a": `é\`}})
	if err == nil || !strings.Contains(err.Error(), "bad property") {
		t.Errorf("got %v, want the node's last words", err)
	}
	properties, _ := os.ReadFile(filepath.Join(home, "kafka-3", "server.properties"))
	if want := `a=\u00e9\u005c`; !strings.Contains(string(properties), want) {
		t.Errorf("want %s in:\n%s", want, properties)
	}
}

// The test runs itself as the starter. The command inherits its output, which therefore ends only when both have.
func TestACommandEndsWithItsStarter(t *testing.T) {
	if os.Getenv("BE_THE_STARTER") != "" {
		cmd := Command(t.Context(), "sh", "-c", "echo running; exec sleep 3600")
		cmd.Stdout = os.Stdout
		t.Fatal(cmd.Run())
	}
	starter := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	starter.Env = append(os.Environ(), "BE_THE_STARTER=1")
	output, err := starter.StdoutPipe()
	must(t, err)
	must(t, starter.Start())
	if line, err := bufio.NewReader(output).ReadString('\n'); line != "running\n" {
		t.Errorf("got %q, %v", line, err)
	}
	must(t, starter.Process.Kill())
	_, err = io.Copy(io.Discard, output)
	must(t, err)
	if starter.Wait() == nil {
		t.Error("the starter was not killed")
	}
}

func TestACommandKeepsItsInputAndExitCode(t *testing.T) {
	cmd := Command(t.Context(), "sh", "-c", "cat; exit 7")
	cmd.Stdin = strings.NewReader("typed")
	if output, _ := cmd.CombinedOutput(); string(output) != "typed" || cmd.ProcessState.ExitCode() != 7 {
		t.Errorf("got %q and %v", output, cmd.ProcessState)
	}
}
