package segment

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// Producers write, open and end transactions, and fall idle at random, while the log forgets as many as it can. A
// producer that may still retry is recognized, a producer with an open transaction stays, and all other producers are
// forgotten.
func TestRoomIsMadeOnlyAtTheCostOfIdleProducers(t *testing.T) {
	type written struct {
		at       time.Time
		sequence int32 // the next one
		batch    []byte
		marker   *record.Marker // if one came after the batch
		isOpen   bool
	}
	for seed := range uint64(20) {
		random, now := rand.New(rand.NewPCG(seed, 77)), time.UnixMilli(1_000_000)
		cfg := testConfig(newMemory(t))
		cfg.Now = func() time.Time { return now }
		l, producers := mustOpen(t, cfg), make([]written, 12)
		for step := range int64(200) {
			now = now.Add(time.Duration(random.IntN(60)) * time.Second)
			id := model.ProducerID(random.IntN(len(producers)))
			p := &producers[id]
			p.at = now
			if p.isOpen {
				p.marker, p.isOpen = &record.Marker{Producer: id, Decision: step}, false
				mustEnd(t, l, *p.marker)
			} else {
				build := produced
				if p.marker, p.isOpen = nil, id%3 == 0; p.isOpen {
					build = transactional
				}
				p.batch = build(id, 0, p.sequence, 1)
				p.sequence++
				mustAppend(t, l, p.batch, 0)
			}
			l.ForgetIdleProducers(len(producers))
			for i, p := range producers {
				isKept := p.isOpen || p.batch != nil && now.Sub(p.at) <= 5*time.Minute
				if l.KnowsProducer(model.ProducerID(i)) != isKept {
					t.Fatalf("seed %d, step %d: producer %d was idle for %v, and should be kept: %v",
						seed, step, i, now.Sub(p.at), isKept)
				}
				if isKept && !isRecognized(l, p.batch, p.marker) {
					t.Fatalf("seed %d, step %d: a retry of producer %d would be written twice", seed, step, i)
				}
			}
		}
	}
}

// isRecognized reports whether the log recognizes a marker, or else a batch, as a duplicate.
func isRecognized(l *Log, batch []byte, marker *record.Marker) (isDuplicate bool) {
	if marker != nil {
		isDuplicate, _, _ = l.CheckMarker(*marker)
	} else if h, _, err := record.Parse(batch); err == nil {
		isDuplicate, _, _ = l.CheckSequence(h)
	}
	return isDuplicate
}

func TestRecentMarkerOutlastsAShortExpiry(t *testing.T) {
	now := time.UnixMilli(1_000_000)
	cfg := testConfig(newMemory(t))
	cfg.Now, cfg.ProducerExpiry = func() time.Time { return now }, time.Millisecond
	l, marker := mustOpen(t, cfg), record.Marker{Producer: 7, Decision: 1}
	mustAppend(t, l, transactional(7, 0, 0, 1), 0)
	mustEnd(t, l, marker)
	for _, isKept := range []bool{true, false} {
		now = now.Add(RetryWindow)
		l.ExpireProducers()
		l.ForgetIdleProducers(1)
		if isRecognized(l, nil, &marker) != isKept {
			t.Errorf("at %v the marker should be known: %v", now, isKept)
		}
	}
}

func TestRetryIsRecognizedUntilTheExpiry(t *testing.T) {
	now := time.UnixMilli(1_000_000)
	cfg := testConfig(newMemory(t))
	cfg.Now = func() time.Time { return now }
	l, batch := mustOpen(t, cfg), produced(7, 0, 0, 1)
	mustAppend(t, l, batch, 0)
	now = now.Add(7*24*time.Hour - time.Second)
	l.ExpireProducers()
	if !isRecognized(l, batch, nil) {
		t.Error("a retry within 7 days would be written twice")
	}
}

func TestBatchesAreKeptForOneExpiryAndTheEpochForTwo(t *testing.T) {
	const expiry, moment = 24 * time.Hour, time.Millisecond
	began, idle := time.UnixMilli(1_000_000), time.Duration(0)
	cfg := testConfig(newMemory(t))
	cfg.Now, cfg.ProducerExpiry = func() time.Time { return began.Add(idle) }, expiry
	l, batch := mustOpen(t, cfg), produced(7, 0, 0, 1)
	mustAppend(t, l, batch, 0)
	for _, idle = range []time.Duration{expiry, expiry + moment, 2 * expiry, 2*expiry + moment} {
		l.ExpireProducers()
		hasBatch, hasEpoch := isRecognized(l, batch, nil), l.producers.byID[7] != nil
		if hasBatch != (idle <= expiry) || hasEpoch != (idle <= 2*expiry) {
			t.Errorf("after %v the batch is known: %t, and the epoch: %t", idle, hasBatch, hasEpoch)
		}
	}
}
