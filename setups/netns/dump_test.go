//go:build containers && linux

package netns

import (
	"sync"
	"testing"
)

// Each run lists this machine's routes when it begins and its links when it ends, while the others change both.
func TestRunsBeginAndEndSideBySide(t *testing.T) {
	const runs, rounds, ends = 6, 8, 5
	var all sync.WaitGroup
	for range runs {
		all.Go(func() {
			for range rounds {
				n := newNetwork(unique())
				for e := end(1); e <= ends; e++ {
					if _, err := n.add(e); err != nil {
						t.Errorf("add %s: %v", e, err)
					}
				}
				for _, text := range n.close() {
					t.Errorf("left behind: %s", text)
				}
				if rest := left(t, n.run); len(rest) > 0 {
					t.Errorf("still there: %v", rest)
				}
			}
		})
	}
	all.Wait()
}
