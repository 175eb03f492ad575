package leader

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/share"
)

// batchLog answers each read with one of its batches.
type batchLog struct {
	Log
	batches [][]byte
}

func (l *batchLog) Fetch(_ context.Context, r *dataapi.FetchRequest) dataapi.FetchResponse {
	var out dataapi.FetchResult
	for _, b := range l.batches {
		h, _, _ := record.Parse(b)
		if out.HighWatermark = h.NextOffset(); out.Records == nil && h.LastOffset() >= r.Partitions[0].Offset {
			out.Records = b
		}
	}
	return dataapi.FetchResponse{Partitions: []dataapi.FetchResult{out}}
}

type configured struct {
	control
	settings map[string]string
}

func (c *configured) Image() *metadata.Image {
	im := c.control.Image()
	im.Groups = map[string]map[string]string{"g": c.settings}
	return im
}

type noPeers struct{ Peers }

func (noPeers) Handle(string, peer.Access, peer.Handler) {}

// receiving is a leader with receivers of the group g.
type receiving struct {
	*Sharing
	t      *testing.T
	states *coordinator
	tokens byte
}

var inOrder = map[string]string{metadata.KeyShareKeyOrder: "true"}

func startReceiving(t *testing.T, settings map[string]string, batches ...[]byte) *receiving {
	r := &receiving{t: t, states: &coordinator{}}
	r.Sharing = Start(Config{
		Control: &configured{settings: settings}, States: r.states, Peers: noPeers{}, Log: &batchLog{batches: batches},
	})
	t.Cleanup(r.Close)
	return r
}

// batchOf has a record for each letter, which is its key; a dot has none.
func batchOf(base model.Offset, codec record.Codec, keys string) []byte {
	records := make([]record.Rec, len(keys))
	for i, key := range []byte(keys) {
		if records[i].Value = make([]byte, 100); key != '.' {
			records[i].Key = []byte{key}
		}
	}
	return record.Build(record.BuildOptions{BaseOffset: base, Codec: codec}, records...)
}

func brokenBatchOf(base model.Offset, keys string) []byte {
	b := batchOf(base, record.Gzip, keys)
	clear(b[record.HeaderSize+2:])
	record.Seal(b)
	return b
}

// take expects offsets, each with a ' for every earlier delivery and a ! when it is unreadable.
func (r *receiving) take(bytes int, want string) Token {
	r.t.Helper()
	r.tokens++
	token, from := Token{r.tokens}, Source{Partitions: []model.Partition{{}}}
	var got []string
	for _, p := range r.Take(r.t.Context(), "g", TakeRequest{from, token, 100, bytes}).Partitions {
		for _, deliveries := range p.Deliveries {
			var v record.View
			v, p.Records, _ = record.CutView(p.Records)
			got = append(got, fmt.Sprint(v.Offset, strings.Repeat("'", int(deliveries)-1)))
			if slices.Contains(p.Unreadable, v.Offset) {
				got[len(got)-1] += "!"
			}
		}
	}
	if strings.Join(got, " ") != want {
		r.t.Fatalf("got %v, want %s", got, want)
	}
	return token
}

func (r *receiving) say(token Token, answer share.Answer, offsets ...model.Offset) Settled {
	return r.Settle(r.t.Context(), "g", []Claim{{Token: token, Answer: answer, Offsets: offsets}})[0]
}

const plenty = 1 << 20

func TestKeysOfOneCompressedBatchGoOutInOrder(t *testing.T) {
	for codec := record.None; codec <= record.Zstd; codec++ {
		batch := batchOf(0, codec, "aab..bac") // The encoder of zstd is kept, and must belong to no bubble.
		synctest.Test(t, func(t *testing.T) {
			r := startReceiving(t, inOrder, batch)
			first := r.take(plenty, "0 2 3 4 7")
			r.take(plenty, "")
			r.say(first, share.Release, 0)
			r.say(first, share.Reject, 2)
			r.say(r.take(plenty, "0' 5"), share.Accept, 0)
			r.take(plenty, "1")
		})
	}
}

func TestKeyStaysBlockedUntilTheAcknowledgementIsCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startReceiving(t, inOrder, batchOf(0, record.None, "aa"))
		token := r.take(plenty, "0")
		r.states.fail(refusal.New(refusal.CoordinatorUnavailable, "", "", ""))
		if got := r.say(token, share.Accept, 0); got.Refusal == nil || got.Refusal.Reason != refusal.OutcomeUnknown {
			t.Errorf("without a coordinator the outcome is %+v", got)
		}
		r.take(plenty, "")
		r.states.fail(nil)
		time.Sleep(2 * tickInterval)
		r.take(plenty, "1")
	})
}

func TestReplacedLeaderDeliversNothingWithOrderPerKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startReceiving(t, inOrder, batchOf(0, record.None, "ab"))
		r.take(1, "0")
		r.states.fail(refusal.New(refusal.FencedLeaderEpoch, "", "", ""))
		r.take(plenty, "")
	})
}

func TestRecordsOfABrokenBatchGoOutAloneAndAreMarked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startReceiving(t, inOrder, batchOf(0, record.None, "a"), brokenBatchOf(1, "bc"), batchOf(3, record.None, "d."))
		token := r.take(plenty, "0")
		r.take(plenty, "")
		r.take(plenty, "4")
		r.say(token, share.Accept, 0)
		r.say(r.take(plenty, "1!"), share.Reject, 1)
		r.say(r.take(plenty, "2!"), share.Reject, 2)
		r.take(plenty, "3")
	})
}

func TestTokenSettlesOnlyItsOwnDelivery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startReceiving(t, map[string]string{metadata.KeyShareLock: "100000"}, batchOf(0, record.None, ".."))
		first := r.take(plenty, "0 1")
		time.Sleep(2 * receiversStay)
		if got := r.say(first, share.Renew, 1); got.Refusal != nil || len(got.Stale) > 0 {
			t.Fatalf("a lock that outlasts the stay of receivers: %+v", got)
		}
		time.Sleep(2 * receiversStay)
		second := r.take(plenty, "0'")
		if got := r.say(first, share.Accept, 0, 1, 2); !slices.Equal(got.Stale, []model.Offset{0, 2}) {
			t.Errorf("stale are %v, want 0 and 2", got.Stale)
		}
		for _, stale := range []int{0, 1} {
			if got := r.say(second, share.Accept, 0); len(got.Stale) != stale {
				t.Errorf("stale are %v, want %d", got.Stale, stale)
			}
		}
		time.Sleep(2 * receiversStay)
		if left := r.all(); len(left) > 0 {
			t.Errorf("%d partitions are held without receivers", len(left))
		}
	})
}

func TestRecordsThatReachNobodyCountNoDelivery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startReceiving(t, map[string]string{metadata.KeyShareDeliveries: "1"}, batchOf(0, record.LZ4, "...."))
		token := r.take(150, "0 1")
		r.GiveBack("g", TakeRequest{Source: Source{Partitions: []model.Partition{{}}}, Token: token})
		r.take(plenty, "0 1 2 3")
	})
}

func TestReceiverGetsNoOffsetThatCompactionEmptied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		batch, err := record.Filter(batchOf(0, record.None, "abab"), plenty, func(k record.Keyed) bool { return k.Offset == 1 })
		if err != nil {
			t.Fatal(err)
		}
		r := startReceiving(t, nil, batch)
		r.say(r.take(plenty, "1"), share.Accept, 1)
		if start := r.held("g", model.Partition{}).state.Start(); start != 4 {
			t.Errorf("the group is at %d, want 4", start)
		}
	})
}
