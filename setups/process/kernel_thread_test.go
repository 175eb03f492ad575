package process

import (
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// A kernel thread can get the id of a process that has ended. Its command stays empty for ever.
func TestAKernelThreadIsNotWaitedFor(t *testing.T) {
	if name, _ := os.ReadFile("/proc/2/comm"); string(name) != "kthreadd\n" {
		t.Skip("this machine shows no kernel threads")
	}
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		mayRun := Entry{PID: 2, Args: []string{"ister", "broker"}}.mayRun()
		if waited := time.Since(began); mayRun || waited > 0 {
			t.Errorf("it may be the broker: %t, after %v", mayRun, waited)
		}
	})
}
