package peer

import (
	"testing"
	"testing/synctest"
	"time"
)

// A call that comes every five minutes would otherwise be sent just as the acceptor hangs up.
func TestCallerGivesUpAnIdleConnectionBeforeItsAcceptor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var pool idlePool
		began := time.Now()
		pool.put(Target{}, &trackedConn{})
		for len(pool.takeExpired()) == 0 {
			time.Sleep(time.Second) // virtual
		}
		if kept := time.Since(began); kept > idleTimeout-10*time.Second || kept < idleTimeout/2 {
			t.Errorf("it was kept for %v", kept)
		}
	})
}
