package verb

import (
	"context"
	"os"
	"sync"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/history"
)

// publishTraffic keeps a file up to date with how the loads fare. stop removes it, and waits for that.
func publishTraffic(ctx context.Context, recorder *history.Recorder, file string) (stop func(), err error) {
	var before history.Progress
	baseline := meanAckMS(before, recorder.Progress())
	publish := func() error {
		now := recorder.Progress()
		defer func() { before = now }()
		return runfile.Traffic{
			At: time.Now().UTC(), GapMS: float64(now.GapNS) / 1e6, AckMS: meanAckMS(before, now), BaselineAckMS: baseline,
		}.Save(file)
	}
	if err := publish(); err != nil {
		return nil, &EnvironmentError{err}
	}
	ctx, cancel := context.WithCancel(ctx)
	var publishing sync.WaitGroup
	publishing.Go(func() {
		for range sleep.Every(ctx, runfile.TrafficEvery) {
			_ = publish() // A reader sees by the time in the file that it is stale.
		}
		_ = os.Remove(file)
	})
	return func() {
		cancel()
		publishing.Wait()
	}, nil
}

func meanAckMS(before, now history.Progress) *float64 {
	if now.Acked == before.Acked {
		return nil
	}
	return new(float64(now.AckNS-before.AckNS) / float64(now.Acked-before.Acked) / 1e6)
}
