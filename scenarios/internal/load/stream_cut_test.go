package load

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"runtime"
	"testing"

	"github.com/ister-mq/ister/scenarios/internal/history"
)

// The end of the context fails the records too, so the client's flush may find nothing left to wait for.
func TestASendThatIsCutShortIsNoRefusal(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = silent.Close() })
	batch := Batch{
		Bootstrap: Bootstrap{Addresses: []string{silent.Addr().String()}}, Topics: []string{"t"},
		Count: 1, Size: 20, Codec: "none",
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for range 100 {
		sent, err := NewStream("s", history.NewRecorder()).Send(preempted{ended}, batch)
		if !errors.Is(err, context.Canceled) {
			t.Fatalf("got %v and %+v, want the context's error", err, sent)
		}
	}
}

// preempted lets other goroutines run before each look at its end.
type preempted struct{ context.Context }

func (p preempted) Done() <-chan struct{} {
	for range rand.IntN(200) {
		runtime.Gosched()
	}
	return p.Context.Done()
}
