package fault

import (
	"net"
	"os"
	"sync"
	"testing"
)

func TestOwnersOfManyConnectionsAtOnce(t *testing.T) {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	looks := 0 // one at a time: guarded by owners
	processes := map[int]string{os.Getpid(): "self"}
	o := &owners{processes: func() map[int]string { looks++; return processes }}
	var asked sync.WaitGroup
	for range 50 {
		far := dial(t, l.Addr().String())
		near, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		asked.Go(func() {
			defer near.Close()
			defer far.Close()
			if name, there := o.of(near); name != "self" || !there {
				t.Errorf("the owner is %q, %v", name, there)
			}
		})
	}
	asked.Wait()
	if looks > 50 {
		t.Errorf("%d looks for 50 connections", looks)
	}
	dial(t, l.Addr().String()).Close()
	gone, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer gone.Close()
	if name, there := o.of(gone); there {
		t.Errorf("%q has a connection that was closed", name)
	}
	processes = map[int]string{1 << 30: "nobody"}
	dial(t, l.Addr().String())
	other, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	if name, there := o.of(other); there {
		t.Errorf("%q has a connection of another process", name)
	}
}
