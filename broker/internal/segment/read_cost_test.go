package segment

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// A reader gets every batch that fits, and at most an index interval of a batch that does not is copied for it.
func TestReadCopiesLittleBeyondWhatItReturns(t *testing.T) {
	const untouched = "\xee"
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		cfg := testConfig(newMemory(t))
		cfg.SegmentBytes = 1 << 30
		l := mustOpen(t, cfg)
		hasOlderIndex := seed%2 == 1
		if hasOlderIndex {
			l.cfg.IndexIntervalBytes = readAhead
		}
		var sizes []int
		for range 40 {
			batch := record.Build(record.BuildOptions{}, record.Rec{Value: make([]byte, random.IntN(1<<random.IntN(17)))})
			mustAppend(t, l, batch, 1)
			sizes = append(sizes, len(batch))
		}
		l.cfg.IndexIntervalBytes = cfg.IndexIntervalBytes
		for _, from := range random.Perm(len(sizes)) {
			maxBytes := sizes[from] + random.IntN(100<<10)
			fitting := sumWithin(sizes[from:], maxBytes)
			buf := bytes.Repeat([]byte(untouched), maxBytes+readAhead)
			got, err := l.ReadInto(buf, model.Offset(from), maxBytes, l.LogEnd(), false)
			if err != nil || len(got) != fitting {
				t.Fatalf("seed %d, offset %d: got %d bytes and %v, expected %d", seed, from, len(got), err, fitting)
			}
			// A batch that ends within the read-ahead is read whole, since the index does not say whether it fits.
			end := sumWithin(sizes[from:], maxBytes+readAhead)
			slack := 2*cfg.IndexIntervalBytes + record.HeaderSize
			passesAnEntry := !hasOlderIndex && fitting >= cfg.IndexIntervalBytes
			if copied := len(bytes.TrimRight(buf, untouched)); passesAnEntry && copied > end+slack {
				t.Fatalf("seed %d, offset %d: %d bytes were copied for %d", seed, from, copied, fitting)
			}
		}
	}
}

// sumWithin adds sizes up to the first that would exceed a limit.
func sumWithin(sizes []int, limit int) (sum int) {
	for _, size := range sizes {
		if sum+size > limit {
			break
		}
		sum += size
	}
	return sum
}
