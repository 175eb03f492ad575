package backup

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/admin/client"
)

// holdCalls reports the calls about a hold.
type holdCalls struct {
	adminv1connect.TopicsServiceClient
	calls chan string
}

func (h holdCalls) HoldCompaction(_ context.Context,
	request *adminv1.HoldCompactionRequest) (*adminv1.HoldCompactionResponse, error) {
	h.calls <- "hold " + request.GetHoldId()
	return &adminv1.HoldCompactionResponse{HoldId: "h"}, nil
}

func (h holdCalls) ReleaseCompaction(ctx context.Context,
	request *adminv1.ReleaseCompactionRequest) (*adminv1.ReleaseCompactionResponse, error) {
	if ctx.Err() == nil {
		h.calls <- "release " + request.GetHoldId()
	}
	return nil, ctx.Err()
}

func TestHoldIsRenewedAndACancelledBackupReleasesIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := make(chan string, 1)
		ctx, cancel := context.WithCancel(t.Context())
		topics := []Topic{{Config: map[string]string{"cleanup.policy": "compact"}}}
		hold, err := holdCompaction(ctx, &client.Client{Topics: holdCalls{calls: calls}}, topics, 1)
		if err != nil {
			t.Fatal(err)
		}
		got := [4]string{<-calls, <-calls, <-calls}
		cancel()
		hold.release()
		if got[3] = <-calls; got != [4]string{"hold ", "hold h", "hold h", "release h"} {
			t.Errorf("got the calls %q", got)
		}
	})
}
