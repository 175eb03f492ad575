package dataplane

import (
	"syscall"
	"testing"
)

func TestAnUnsavedAgeLeavesASoundReplicaOnline(t *testing.T) {
	c := newCluster(t, 1, nil)
	id := c.topic("orders", nil, 1)
	c.send(id, "first")
	l := c.nodes[0].plane.local(id)
	for _, err := range []error{nil, syscall.EMFILE, syscall.ENOSPC, syscall.EIO} {
		l.noteAgeError(err)
		if !l.leads.Load() {
			t.Fatalf("after %v the replica does not lead", err)
		}
	}
	c.send(id, "second")
}
