package platform

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// family starts a child in its group and one in a session of its own, and prints their ids and its own.
const family = `sleep 600 & a=$!; setsid sh -c "echo $$ $a \$\$; exec sleep 600" & wait`

func readPIDs(t *testing.T, from io.Reader) []int {
	t.Helper()
	line, err := bufio.NewReader(from).ReadString('\n')
	var pids []int
	for word := range strings.FieldsSeq(line) {
		if pid, err := strconv.Atoi(word); err == nil {
			pids = append(pids, pid)
		}
	}
	if len(pids) != 3 {
		t.Fatalf("expected three process ids, got %q, %v", line, err)
	}
	return pids
}

func awaitAll(t *testing.T, pids []int, what string, holds func(pid int) bool) {
	t.Helper()
	ticker := time.NewTicker(5 * time.Millisecond)
	defer ticker.Stop()
	deadline := time.Now().Add(time.Minute)
	for _, pid := range pids {
		for ; !holds(pid); <-ticker.C {
			if time.Now().After(deadline) {
				t.Fatalf("process %d of %v is not %s", pid, pids, what)
			}
		}
	}
}

func isGone(pid int) bool { return StartTime(pid) == "" }

func TestTreeReachesADescendantThatLeftItsGroup(t *testing.T) {
	cmd := exec.Command("sh", "-c", family)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	tree, err := StartTree(cmd)
	if err != nil {
		t.Fatal(err)
	}
	pids := readPIDs(t, out)
	// A process that is in the middle of exec has no environment to read, so the signal is repeated.
	awaitAll(t, pids, "stopped", func(pid int) bool { return tree.Signal(SIGSTOP) == nil && Stopped(pid) })
	if err := tree.End(); err != nil {
		t.Error(err)
	}
	_ = cmd.Wait() // It was killed.
	awaitAll(t, pids, "gone", isGone)
}

func TestTreeDiesWithAStarterThatIsKilled(t *testing.T) {
	const role = "PLATFORM_TEST_STARTER"
	if os.Getenv(role) != "" {
		cmd := exec.Command("sh", "-c", family)
		cmd.Stdout = os.Stdout
		tree, err := StartTree(cmd)
		if err != nil {
			t.Fatal(err)
		}
		t.Fatal(cmd.Wait(), tree.End())
	}
	starter := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	starter.Env = append(os.Environ(), role+"=1")
	out, err := starter.StdoutPipe()
	if err == nil {
		err = starter.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	pids := readPIDs(t, out)
	if err := starter.Process.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	_ = starter.Wait() // It was killed.
	awaitAll(t, pids, "gone", isGone)
}
