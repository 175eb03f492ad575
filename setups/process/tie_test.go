package process

import (
	"os"
	"os/exec"
	"testing"
	"time"
)

// Releasing closes the watchdog's input, which is all that the death of this process does to it.
func TestWatchdogKillsTiedProcessesAndRemovesScratch(t *testing.T) {
	scratch := t.TempDir()
	ledger := NewLedger(t.TempDir())
	launch := func(name string) *Launched {
		launched, err := Launch(ledger, name, exec.Command("sleep", "60"))
		if err != nil {
			t.Fatal(err)
		}
		return launched
	}
	before := launch("before")
	release, err := ledger.Tie(scratch)
	if err != nil {
		t.Fatal(err)
	}
	after := launch("after")
	release()
	for _, launched := range []*Launched{before, after} {
		select {
		case <-launched.Done():
			if exit := launched.Exit(); exit.Signal != "killed" {
				t.Errorf("a tied process ended with %+v, expected SIGKILL", exit)
			}
		case <-time.After(30 * time.Second):
			t.Fatal("a tied process still runs")
		}
	}
	if _, err := os.Stat(scratch); !os.IsNotExist(err) {
		t.Errorf("the scratch directory is still there: %v", err)
	}
}
