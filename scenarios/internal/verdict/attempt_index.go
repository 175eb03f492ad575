package verdict

import (
	"math"
	"slices"
	"sort"

	"github.com/ister-mq/ister/scenarios/internal/history"
)

// attemptIndex finds the attempts of one partition that concern a window. A report measures many short windows of a
// long history.
type attemptIndex struct {
	attempts []attempt // by their end
	// ackedFrom[i] counts the acks from attempts[i] on, without those that a period has counted.
	ackedFrom []int
	// firstCallFrom[i] is the earliest call from attempts[i] on.
	firstCallFrom []int64
}

func indexAttempts(attempts []attempt) attemptIndex {
	n := len(attempts)
	x := attemptIndex{attempts: attempts, ackedFrom: make([]int, n+1), firstCallFrom: make([]int64, n)}
	acked, firstCall := 0, int64(math.MaxInt64)
	for i, a := range slices.Backward(attempts) {
		if a.acked() && !a.send.Counted {
			acked++
		}
		if a.send != nil {
			firstCall = min(firstCall, a.send.Call)
		}
		x.ackedFrom[i] = acked
		x.firstCallFrom[i] = firstCall
	}
	return x
}

// countIndexed gives what count gives for all attempts of the partition.
func (w *Window) countIndexed(x attemptIndex, stops history.Stops) (latencies []float64) {
	n := len(x.attempts)
	from := sort.Search(n, func(i int) bool { return x.attempts[i].to >= w.StartNS })
	to := max(from, sort.Search(n, func(i int) bool { return x.firstCallFrom[i] > w.EndNS }))
	// A failed send counts until the next ack, which may come after the window.
	for from < to && to < n && !x.attempts[to-1].acked() {
		to++
	}
	w.AckedBefore += x.ackedFrom[0] - x.ackedFrom[from]
	w.AckedAfter += x.ackedFrom[to]
	return w.count(x.attempts[from:to], stops)
}
