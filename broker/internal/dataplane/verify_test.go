package dataplane

import (
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/verify"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// closingHost closes its log as soon as a reader has got it.
type closingHost struct {
	t   *testing.T
	log *segment.Log
}

func (closingHost) local(model.Partition) *local { return nil }

func (h closingHost) LogOf(model.Partition) *segment.Log {
	if err := h.log.Close(false); err != nil {
		h.t.Fatal(err)
	}
	return h.log
}

// A replica may be moved away while it is compared. That says nothing of its disk.
func TestALogThatIsClosedUnderAComparisonIsNotOpen(t *testing.T) {
	log, _, err := segment.Open(segment.Config{FS: vfs.NewMemory(), Dir: "/p", Now: time.Now})
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := log.AppendLeader(batch("record"), 0); err != nil {
		t.Fatal(err)
	}
	v := &Verifier{host: closingHost{t, log}, ctx: t.Context()}
	if got := v.Sums(t.Context(), []verify.Question{{To: 1, Step: 1}})[0]; got.Fault != verify.NotOpen {
		t.Fatalf("got %+v", got)
	}
}
