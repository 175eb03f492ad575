package tier

import (
	"context"

	"github.com/ister-mq/ister/broker/internal/model"
)

// Retention is how much of a partition is kept. A negative number is no bound.
type Retention struct {
	Ms, Bytes int64
	// ClockMs is the time of the tier, and PendingBytes the size of the records that follow those in the store.
	ClockMs, PendingBytes int64
}

// Expiry is what retention does to the chunks of a head.
type Expiry struct {
	// To is the end of the chunks that go, and 0 if none does.
	To model.Offset
	// first is the oldest chunk that stays.
	first entry
	place Place
}

// Holds reports that nothing goes, by what an earlier call of Expire has seen. It spares the store the requests for
// partitions that nobody writes to.
func (e Expiry) Holds(p Place, r Retention) bool {
	return e.To == 0 && e.place.Prefix == p.Prefix && e.place.Head != nil && *e.place.Head == *p.Head &&
		!r.drops(e.first, p.Head.Bytes+r.PendingBytes)
}

// drops reports whether the oldest entry of a log of that size goes.
func (r Retention) drops(e entry, size int64) bool {
	return r.Ms >= 0 && r.ClockMs-e.AtMs >= r.Ms || r.Bytes >= 0 && size-e.Bytes >= r.Bytes
}

// Expire finds the chunks that are too old or too many, or are below the head's start already.
func (s *Store) Expire(ctx context.Context, p Place, r Retention) (Expiry, error) {
	out := Expiry{place: p}
	m, err := s.current(ctx, p)
	if err != nil {
		return Expiry{}, err
	}
	size := p.Head.Bytes + r.PendingBytes
	goes := func(e entry) bool {
		if e.End > p.Head.Start && !r.drops(e, size) {
			return false
		}
		size, out.To = size-e.Bytes, e.End
		return true
	}
	err = s.walk(ctx, p, m, goes, func(chunk entry) error {
		if goes(chunk) {
			return nil
		}
		out.first = chunk
		return errStop
	})
	if err != nil {
		return Expiry{}, err
	}
	return out, nil
}
