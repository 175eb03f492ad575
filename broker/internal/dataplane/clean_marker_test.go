package dataplane

import "testing"

// A broker that never got to register has told no controller of its crash.
func TestOrderlyStopBeforeServingKeepsWhatTheLastStopWas(t *testing.T) {
	for _, wasClean := range []bool{true, false} {
		c := newCluster(t, 1, nil)
		m := c.nodes[0]
		c.send(c.topic("orders", nil, 1), "first")
		if wasClean {
			c.stop(m)
		} else {
			c.crash(m, 1)
		}
		for start := range 2 {
			plane, err := Open(m.cfg)
			if err != nil {
				t.Fatal(err)
			}
			if plane.Clean() != wasClean {
				t.Errorf("start %d: got clean %v, expected %v", start+1, plane.Clean(), wasClean)
			}
			if err := plane.Close(); err != nil {
				t.Fatal(err)
			}
		}
	}
}
