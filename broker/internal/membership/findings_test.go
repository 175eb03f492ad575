package membership

import (
	"testing"

	"github.com/ister-mq/ister/broker/internal/refusal"
)

func TestNoSkipGivesUpTheLastCopyOfRecords(t *testing.T) {
	damaged := &StoreCheck{Damaged: 1, Sample: []string{"orders/0"}}
	for _, code := range refusal.Reasons() {
		skip := []refusal.Reason{code}
		if CheckSkip(skip) == nil && len(Skip(damaged.Blockers(1), skip).Errors()) == 0 {
			t.Errorf("--skip %s lets a broker go while the store is damaged", code)
		}
	}
}
