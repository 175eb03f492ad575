package operate

import "time"

// repeatEvery is how often a state that lasts is told again. Kubernetes deletes an event after an hour.
const repeatEvery = 20 * time.Minute

// news keeps the operator from writing the same event in every pass. The zero value has told nothing.
type news struct {
	// current and previous hold the words of this pass and of the one before, and when each was last written.
	current, previous map[string]time.Time
}

// nextPass forgets what the last pass did not mention, so that it is told when it happens again.
func (n *news) nextPass() { n.current, n.previous = nil, n.current }

// isDue notes that the words hold in this pass, and reports whether they are to be written.
func (n *news) isDue(words string, now time.Time) bool {
	if n.current == nil {
		n.current = map[string]time.Time{}
	}
	if written := n.previous[words]; now.Sub(written) < repeatEvery {
		n.current[words] = written
		return false
	}
	n.current[words] = now
	return true
}
