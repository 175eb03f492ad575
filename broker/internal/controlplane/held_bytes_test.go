package controlplane

import (
	"math/rand/v2"
	"testing"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/model"
)

func TestHeldBytesFollowWholeAndPartialReports(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	var c contact
	for round := range 1000 {
		report := membership.Report{Known: true, Partial: r.IntN(10) > 0, Bytes: map[model.Partition]int64{}}
		for range r.IntN(4) {
			report.Bytes[model.Partition{Index: r.Int32N(8)}] = r.Int64N(6) - 1
		}
		c.takeReport(report)
		var want int64
		for _, bytes := range c.report.Bytes {
			want += bytes
		}
		if c.heldBytes != want {
			t.Fatalf("round %d: got %d bytes, want %d", round, c.heldBytes, want)
		}
	}
}
