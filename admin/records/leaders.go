package records

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	newLeaderPause = 100 * time.Millisecond
	newLeaderWait  = 10 * time.Second
	// pageEndWait is how long Read waits for an end, before it reads what is known to be committed.
	pageEndWait = time.Second
)

// awaitEnds retries a request for the end offsets of partitions while a leader is too new to know its end, for at most
// newLeaderWait. A new leader knows its end once its followers have fetched. The Kafka client does not retry this error
// by itself.
func awaitEnds[T any](ctx context.Context, ask func() (T, error)) (T, error) {
	for began := time.Now(); ; {
		answer, err := ask()
		isLeaderNew := errors.Is(err, kerr.OffsetNotAvailable)
		if !isLeaderNew || time.Since(began) >= newLeaderWait || sleep.For(ctx, newLeaderPause) != nil {
			return answer, err
		}
	}
}
