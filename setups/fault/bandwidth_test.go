package fault

import (
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

type discarding struct{ net.Conn }

func (discarding) Write(data []byte) (int, error) { return len(data), nil }

// Each connection carries what a link does in ten seconds.
func TestConnectionsShareTheLinkOfTheirEnd(t *testing.T) {
	for _, one := range []struct {
		ends  []string
		piece int
		want  time.Duration
	}{
		{[]string{"b1", "b1", "b1"}, 10_000, 30*time.Second - catchUp},
		{[]string{"b1", "b2", "b3"}, 10_000, 10*time.Second - catchUp},
		{[]string{"b1", "b1"}, 1000, 20*time.Second - catchUp - overtakenMax},
		{[]string{""}, 10_000, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBandwidth(100_000)
			began := time.Now()
			var writers sync.WaitGroup
			for _, end := range one.ends {
				conn := b.narrow(t.Context(), discarding{}, func() string { return end }, 0)
				writers.Go(func() {
					for range 1_000_000 / one.piece {
						if _, err := conn.Write(make([]byte, one.piece)); err != nil {
							t.Error(err)
						}
					}
				})
			}
			writers.Wait()
			if took := time.Since(began); took != one.want {
				t.Errorf("%+v: took %s", one, took)
			}
		})
	}
}

// Brokers compare how fast their followers take a response. An idle link must not look many times as fast as a full one.
func TestIdleLinkIsLittleFasterThanItsRate(t *testing.T) {
	const rate, piece = 2_000_000, 16_000
	for _, idle := range []time.Duration{0, catchUp / 2, catchUp, time.Minute} {
		for _, pieces := range []int{8, 16, 64} {
			now := time.Now()
			b := newBandwidth(rate)
			began := later(now, b.book("b1", piece, now)).Add(idle)
			now = began
			for range pieces {
				now = later(now, b.book("b1", piece, now))
			}
			if speed := float64(pieces*piece) / now.Sub(began).Seconds(); speed > 1.75*rate {
				t.Errorf("after %s, %d pieces pass at %.0f bytes a second", idle, pieces, speed)
			}
		}
	}
}
