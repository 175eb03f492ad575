package load

import (
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/scenarios/internal/history"
)

// owedSlots are the partitions that have to get another record. The partition -1 stands for any of its topic.
type owedSlots struct {
	mu    sync.Mutex
	slots map[history.Slot]bool // guarded by mu
}

// Owe has an endless load send another record to a partition of its topics before it stops.
func (l *Load) Owe(slot history.Slot) {
	l.owed.mu.Lock()
	defer l.owed.mu.Unlock()
	if l.owed.slots == nil {
		l.owed.slots = map[history.Slot]bool{}
	}
	if l.IsEndless() && slices.Contains(l.config.Topics, slot.Topic) {
		l.owed.slots[slot] = true
	}
}

// noteSent takes account of a record with this key.
func (o *owedSlots) noteSent(topic, key string, partitions int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.slots) == 0 {
		return
	}
	partition := byKey().ForTopic(topic).Partition(&kgo.Record{Key: []byte(key)}, partitions)
	delete(o.slots, history.Slot{Topic: topic, Partition: int32(partition)})
	delete(o.slots, history.Slot{Topic: topic, Partition: -1})
}

func (o *owedSlots) list() []history.Slot {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Collect(maps.Keys(o.slots))
}

// sendOwed sends the next records of a topic until its owed partitions have one, at most one for each key. The sender
// has to have ended, since the numbering of the records is its own.
func (l *Load) sendOwed() {
	if isHeldBack := l.resume != nil || l.isAtSentMax(); isHeldBack {
		return
	}
	for _, slot := range l.owed.list() {
		at := slices.Index(l.config.Topics, slot.Topic)
		for range l.layout.Load().keys[slot.Topic] {
			if !slices.Contains(l.owed.list(), slot) || !l.hasRoom() || !l.sendTo(at, filler{}) {
				break
			}
		}
	}
}
