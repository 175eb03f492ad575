package segment

import (
	"testing"

	"github.com/ister-mq/ister/broker/internal/model"
)

// Each pair of operations is repeated on a log that keeps only a few records.
func TestRepeatedOperationsLeaveNoFilesBehind(t *testing.T) {
	operations := map[string]func(*Log) error{
		"nothing":    func(*Log) error { return nil },
		"delete all": func(l *Log) error { return l.DeleteTo(l.LogEnd()) },
		"truncate":   func(l *Log) error { return l.TruncateTo(max(l.LogStart(), l.LogEnd()-1)) },
		"roll":       (*Log).roll,
		"reset":      func(l *Log) error { return l.ResetToCopy(l.LogEnd()+1, nil, 0) },
	}
	// Three segments with their indexes, the snapshots of rolls and of the start, and the checkpoint.
	const filesMax = 3*2 + keptSnapshots + 1 + 1
	for firstName, first := range operations {
		for secondName, second := range operations {
			t.Run(firstName+"/"+secondName, func(t *testing.T) {
				cfg := testConfig(newMemory(t))
				cfg.SegmentBytes = 1 << 20
				l := mustOpen(t, cfg)
				for round := range model.ProducerID(4 * filesMax) {
					for _, operation := range []func(*Log) error{first, second} {
						mustAppend(t, l, produced(round, 0, 0, 2), 0)
						mustAppend(t, l, produced(round, 0, 2, 2), 0)
						must(t, l.DeleteTo(l.LogEnd()-1), operation(l))
					}
					names, err := cfg.FS.List(cfg.Dir)
					if err != nil || len(names) > filesMax {
						t.Fatalf("after round %d the log has the files %v: %v", round, names, err)
					}
				}
				must(t, l.Close(false))
				if mustOpen(t, cfg).LacksProducers() {
					t.Error("the snapshot at the log start is gone")
				}
			})
		}
	}
}
