package practice

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func begin(t *testing.T, parent string) Practice {
	t.Helper()
	p, err := New(parent)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestAShellForgetsItsOtherClusters(t *testing.T) {
	parent := filepath.Join(t.TempDir(), "it's $odd")
	if err := os.Mkdir(parent, 0o700); err != nil {
		t.Fatal(err)
	}
	p := begin(t, parent)
	for _, shell := range []string{"bash", "zsh"} {
		if _, err := exec.LookPath(shell); err != nil {
			continue
		}
		const show = `; echo "$ISTER_CONTEXT$ISTER_SEED_NODES$ISTER_ADMIN_ENDPOINT ${KAFKA[1]} $PWD"`
		cmd := exec.Command(shell, "-ec", p.Join()+show)
		cmd.Env = append(os.Environ(), "ISTER_CONTEXT=prod", "ISTER_SEED_NODES=a", "ISTER_ADMIN_ENDPOINT=b", "KAFKA=c")
		got, err := cmd.CombinedOutput()
		if want := p.Admin(1) + " " + p.Kafka(1) + " " + p.Dir + "\n"; string(got) != want {
			t.Errorf("%s: got %q (%v), want %q", shell, got, err, want)
		}
	}
}

func TestPracticesDoNotSharePorts(t *testing.T) {
	parent := t.TempDir()
	seen := map[string]bool{}
	for range 50 {
		p := begin(t, parent)
		if seen[p.Kafka(1)] {
			t.Fatalf("%s was given twice", p.Kafka(1))
		}
		seen[p.Kafka(1)] = true
	}
}

func TestABlockWithAListenerIsNotFree(t *testing.T) {
	listener, err := net.Listen("tcp", host+"0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	if checkFree(listener.Addr().(*net.TCPAddr).Port-portsPerPractice+1) == nil {
		t.Error("the block counts as free")
	}
}

func TestBrokersLearnOfTheEnd(t *testing.T) {
	p := begin(t, t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if AwaitEnd(ctx, p.Dir) {
			t.Fatal("it ended by itself")
		}
		if !End(p.Dir) || !AwaitEnd(t.Context(), p.Dir) {
			t.Error("it did not end")
		}
	})
}

func TestABoundShellKeepsOnlyVariablesThatStayInItsPractice(t *testing.T) {
	p := begin(t, t.TempDir())
	t.Setenv(Variable, p.Dir)
	t.Setenv(contextsVariable, filepath.Join(p.Dir, contextsFile))
	own := p.Admin(2) + ",http://" + p.Admin(3)
	for set, want := range map[string]string{own: own, own + ",127.0.0.1:50051": p.Admin(1), "prod:1": p.Admin(1)} {
		t.Setenv(endpointVariable, set)
		if _, err := Enter(); err != nil || os.Getenv(endpointVariable) != want {
			t.Errorf("%s: got %s (%v), want %s", set, os.Getenv(endpointVariable), err, want)
		}
	}
}

func TestAPracticeWhoseDirectoryWasRemovedMakesRoomForTheNext(t *testing.T) {
	parent := t.TempDir()
	p := begin(t, parent)
	if err := errors.Join(p.Publish(), os.RemoveAll(p.Dir)); err != nil {
		t.Fatal(err)
	}
	if _, err := Started(parent); !errors.Is(err, ErrNone) {
		t.Errorf("got %v", err)
	}
	if err := errors.Join(Discard(t.Context(), parent, func(string) error { return nil }), begin(t, parent).Publish()); err != nil {
		t.Error(err)
	}
}

func TestStopWaitsForWhoeverAttends(t *testing.T) {
	p := begin(t, t.TempDir())
	leave, err := Attend(p.Dir)
	if err != nil {
		t.Fatal(err)
	}
	impatient, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if err := p.Stop(impatient); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("while a broker runs: got %v", err)
	}
	leave()
	if err := p.Stop(t.Context()); err != nil {
		t.Errorf("after it has left: %v", err)
	}
	if _, err := Attend(p.Dir); !errors.Is(err, ErrNone) {
		t.Errorf("a broker that comes late: got %v", err)
	}
}

func TestOnlyAStartedPracticeClaimsBrokersByTheirData(t *testing.T) {
	t.Setenv(Variable, "")
	parent := t.TempDir()
	bound, started := begin(t, parent), begin(t, parent)
	if err := started.Publish(); err != nil {
		t.Fatal(err)
	}
	for dir, want := range map[string]string{parent: "", bound.Dir: "", started.Dir: started.Dir} {
		if got := DirOfBroker(filepath.Join(dir, "brokers", "b1", "data")); got != want {
			t.Errorf("data in %s: got %q, want %q", dir, got, want)
		}
	}
}

func TestTurnsDoNotOverlapAndLeaveNoFile(t *testing.T) {
	parent := t.TempDir()
	var holders atomic.Int32
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			for range 20 {
				release, err := TakeTurn(t.Context(), parent)
				if err != nil {
					t.Error(err)
					return
				}
				if holders.Add(1) != 1 {
					t.Error("two have their turn")
				}
				runtime.Gosched()
				holders.Add(-1)
				release()
			}
		})
	}
	all.Wait()
	if left, err := os.ReadDir(parent); err != nil || len(left) > 0 {
		t.Errorf("left: %v (%v)", left, err)
	}
}
