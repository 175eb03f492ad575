package dataplane

import "time"

const (
	moveBytesMin = 64 << 10
	// moveDelay is how much longer a fetch round may become for the sake of replicas outside the ISR.
	moveDelay = 250 * time.Millisecond
	// roundsPerBase bounds how long one slow round at the smallest window can excuse slow rounds at larger windows.
	roundsPerBase = 64

	// moveBytesNear is the largest window on a path whose latency is below farFrom. That is 100 MiB a second or more.
	moveBytesNear = 1 << 20
	farFrom       = 10 * time.Millisecond
	// farPartitionBytes is the most that one partition gets of a larger window: the largest pooled buffer.
	farPartitionBytes = 4 << 20
	// On a far path a round may transfer for as long as the latency, which uses half of the bandwidth. A replica that
	// gains little on the producers gets chasingLatencies. transferMax keeps heartbeats well within their lease.
	chasingLatencies = 3
	transferMax      = 600 * time.Millisecond
)

// moveWindow bounds the bytes of one fetch response that are for replicas outside the ISR. On a narrow link, the
// follower's heartbeats and in-sync replicas wait behind these bytes.
//
// The window begins small, and doubles while rounds get only a little longer. So it grows where latency or syncs take
// the time, and stays small where bandwidth does. The zero value is the smallest window.
type moveWindow struct {
	doublings int
	rounds    int
	base      time.Duration // of the latest round with the smallest window
	latency   time.Duration // the least that two rounds in a row have taken since then
	latest    time.Duration // of the latest round
	extra     int           // bytes beyond moveBytesNear
}

func (w *moveWindow) bytes() int { return moveBytesMin<<w.doublings + w.extra }

// partitionBytes is how much a partition gets whose follower has asked for so many bytes. It holds in the ISR too, or
// a replica that has caught up by the larger window would fall behind as soon as it had joined.
func (w *moveWindow) partitionBytes(asked int) int {
	if asked == 0 || w.extra == 0 {
		return asked
	}
	return max(asked, min(w.bytes(), farPartitionBytes))
}

// noteRound is told what a response had for replicas outside the ISR, what producers had added to those since the
// response before, and the time until the next request.
func (w *moveWindow) noteRound(sent, added int, took time.Duration) {
	if sent == 0 {
		if took > w.latency+transferMax {
			w.extra = 0 // The path has narrowed.
		}
		return
	}
	if w.doublings == 0 {
		w.base, w.latency = took, took
	}
	// One short round shows nothing: a follower drops the batches of a log that is being changed, and syncs none.
	w.latency = min(w.latency, max(took, w.latest))
	w.latest = took
	isUsed, isChasing := sent >= w.bytes()/2, added >= sent/4
	w.rounds++
	mayBeFarther := took > max(farFrom, 2*w.latency)
	isBaseOld := w.rounds%roundsPerBase == 0 && (took > moveDelay || mayBeFarther)
	isSlow := w.extra == 0 && took > 2*w.base+moveDelay
	// A larger response may take a second sync. Bandwidth cannot explain that eight times the bytes take twice as long.
	isSecondSync := w.bytes() >= 8*moveBytesMin && took-w.base <= min(w.base*5/4, transferMax/2)
	switch {
	case isBaseOld || isSlow:
		w.doublings, w.extra = 0, 0 // The next round measures the base again.
	case w.bytes() >= moveBytesNear:
		w.fitToLatency(took, isUsed, isChasing)
	case isUsed && took <= w.base*5/4+moveDelay/2, isUsed && isChasing && isSecondSync:
		w.doublings++
	}
}

// fitToLatency sizes the window of a far path by the bandwidth that the latest round has shown.
func (w *moveWindow) fitToLatency(took time.Duration, isUsed, isChasing bool) {
	if w.latency < farFrom {
		w.extra = 0
		return
	}
	allowed := w.latency
	if isChasing {
		allowed *= chasingLatencies
	}
	factor := min(2, float64(min(allowed, transferMax))/float64(max(took-w.latency, 1)))
	if isUsed || factor < 1 {
		w.extra = max(0, min(int(factor*float64(w.bytes())), fetchBytesMax)-moveBytesNear)
	}
}
