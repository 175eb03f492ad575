//go:build unix

package main

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// The test binary is also a broker, which panics when its standard input ends.
func init() {
	if len(os.Args) < 2 || os.Args[1] != "broker" {
		return
	}
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		panic("a broken invariant")
	}()
	main()
}

// unitSetting is the value of a setting of the packaged systemd unit, or "".
func unitSetting(t *testing.T, name string) string {
	t.Helper()
	unit, err := os.ReadFile("../../packaging/ister.service")
	if err != nil {
		t.Fatal(err)
	}
	if found := regexp.MustCompile(`(?m)^` + name + `=(.*)$`).FindSubmatch(unit); found != nil {
		return string(found[1])
	}
	return ""
}

func TestTheServiceRestartsACrashAndNotWrongUsage(t *testing.T) {
	if unitSetting(t, "Restart") != "on-failure" || unitSetting(t, "StartLimitIntervalSec") != "0" {
		t.Error("the unit gives up on a broker that fails")
	}
	final := strings.Fields(unitSetting(t, "RestartPreventExitStatus"))
	for _, c := range []struct {
		name, flags string
		end         func(*os.Process, io.Closer) error
		isRestarted bool
	}{
		{"panic", "", func(_ *os.Process, stdin io.Closer) error { return stdin.Close() }, true},
		{"fatal error", "", func(p *os.Process, _ io.Closer) error { return p.Signal(syscall.SIGBUS) }, true},
		{"wrong usage", "--log-level loud", nil, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			broker := exec.CommandContext(t.Context(), os.Args[0], strings.Fields("broker --data-dir data "+
				"--broker-addr 127.0.0.1:0 --admin-addr 127.0.0.1:0 --raft-addr 127.0.0.1:0 "+c.flags)...)
			broker.Dir, broker.Env = t.TempDir(), append(os.Environ(), "GOTRACEBACK=")
			stdin, inErr := broker.StdinPipe()
			stderr, outErr := broker.StderrPipe()
			if err := errors.Join(inErr, outErr, broker.Start()); err != nil {
				t.Fatal(err)
			}
			var log bytes.Buffer
			hasStarted := false
			for lines := bufio.NewScanner(io.TeeReader(stderr, &log)); lines.Scan(); {
				if strings.Contains(lines.Text(), "ister node started") && c.end != nil {
					hasStarted = true
					if err := c.end(broker.Process, stdin); err != nil {
						t.Error(err)
					}
				}
			}
			err := broker.Wait()
			isRestarted := err != nil && !slices.Contains(final, strconv.Itoa(broker.ProcessState.ExitCode()))
			if isRestarted != c.isRestarted || hasStarted != c.isRestarted || err == nil {
				t.Errorf("the broker ended with %v; restarted: %v\n%.2000s", err, isRestarted, &log)
			}
		})
	}
}

// TestThePackageLeavesDataWhereItIs runs the package's script in a root of its own.
func TestThePackageLeavesDataWhereItIs(t *testing.T) {
	if unitSetting(t, "DynamicUser") != "" || unitSetting(t, "User") != "ister" {
		t.Error("with DynamicUser, systemd cannot start a broker whose data directory is a mount point")
	}
	for _, c := range []struct {
		dir       string
		isPrivate bool
	}{{"var/lib/ister", false}, {"var/lib/private/ister", true}} {
		root, tools := t.TempDir(), t.TempDir()
		err := errors.Join(
			os.MkdirAll(filepath.Join(root, c.dir), 0o755),
			os.WriteFile(filepath.Join(root, c.dir, "data"), nil, 0o600),
			os.WriteFile(filepath.Join(tools, "systemd-sysusers"), []byte("#!/bin/sh\necho \"$@\"\n"), 0o755),
		)
		if c.isPrivate {
			err = errors.Join(err, os.Symlink("private/ister", filepath.Join(root, "var/lib/ister")))
		}
		if err != nil {
			t.Fatal(err)
		}
		for range 2 { // Every upgrade runs it again.
			script := exec.Command("sh", "../../packaging/postinstall.sh")
			script.Env = []string{"DPKG_ROOT=" + root, "PATH=" + tools + ":" + os.Getenv("PATH")}
			if out, err := script.CombinedOutput(); err != nil || !strings.HasPrefix(string(out), "--root="+root+" ") {
				t.Fatalf("%s: %v: %s", c.dir, err, out)
			}
		}
		dropIn, _ := os.ReadFile(filepath.Join(root, "etc/systemd/system/ister.service.d/private-state.conf"))
		if _, err := os.Stat(filepath.Join(root, "var/lib/ister/data")); err != nil ||
			bytes.Contains(dropIn, []byte("\nDynamicUser=yes\n")) != c.isPrivate {
			t.Errorf("%s: the data: %v; the drop-in: %q", c.dir, err, dropIn)
		}
	}
}
