package tier

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/objectstore"
)

// Search has the inputs that Newest needs in addition to the head.
type Search struct {
	// Epoch is a leader epoch that began while the given head was still the newest. Leaders of earlier epochs have
	// committed no head since.
	Epoch model.LeaderEpoch
	// Start is an offset below which the records are known to be deleted.
	Start model.Offset
	// AtMs is no earlier than now, by metadata.Tier.ClockMs.
	AtMs int64
	// MayWrite allows Newest to write a lost manifest again. Otherwise the returned head only says what that manifest
	// would list.
	MayWrite bool
}

// Newest returns the head of the newest manifest in the store. That is the given head, unless the metadata has lost
// changes.
//
// A manifest that was never committed is acceptable too, since it lists only committed records. The exception is a
// manifest that a later leader is known to have ignored: after an unclean election, that leader has different records
// at the same offsets. Chunks that only a lost manifest can have listed get a new manifest.
func (s *Store) Newest(ctx context.Context, p Place, how Search) (metadata.Head, error) {
	objects, err := s.list(ctx, p.Prefix)
	if err != nil {
		return metadata.Head{}, err
	}
	objects = slices.DeleteFunc(objects, func(o objectstore.Object) bool {
		w, isOurs := writerOf(strings.TrimPrefix(o.Name, p.Prefix))
		return isOurs && w.generation == p.Head.Generation+1 && w.epoch < how.Epoch
	})
	var rivals []string
	latest, highest := writer{p.Head.Generation + 1, model.NoEpoch}, writer{}
	for _, o := range objects {
		name := strings.TrimPrefix(o.Name, p.Prefix)
		w, isOurs := writerOf(name)
		if isOurs {
			highest = writer{max(highest.generation, w.generation), max(highest.epoch, w.epoch)}
		}
		// A leader writes a generation only after it has seen that no earlier leader has committed that generation.
		switch order := cmp.Or(cmp.Compare(w.generation, latest.generation), cmp.Compare(w.epoch, latest.epoch)); {
		case !isOurs || !strings.HasPrefix(name, manifests):
		case order > 0:
			rivals, latest = []string{name}, w
		case order == 0:
			rivals = append(rivals, name)
		}
	}
	// Any of the rival manifests may have been committed. Replicas may then have deleted their records up to its end,
	// and a sweep may have deleted the objects before its start.
	best, start := *p.Head, p.Head.Start
	for _, name := range rivals {
		m, err := s.manifest(ctx, p.Prefix+name, false)
		if err != nil {
			return metadata.Head{}, err
		}
		head := m.head(name, latest.generation)
		if start = max(start, head.Start); head.End >= best.End {
			best = head
		}
	}
	best.Start = min(start, best.End)
	if highest.generation > best.Generation+1 || highest.generation > best.Generation && best.Manifest == "" {
		highest.generation++
		if best, err = s.salvage(ctx, Place{Prefix: p.Prefix, Head: &best}, objects, highest, how); err != nil {
			return metadata.Head{}, err
		}
	}
	return best, s.confirm(ctx)
}

// Producers returns the producer state at the end of a head, for segment.Log.ResetTo.
func (s *Store) Producers(ctx context.Context, p Place) ([]byte, error) {
	m, err := s.current(ctx, p)
	if err != nil {
		return nil, err
	}
	return m.Producers, nil
}
