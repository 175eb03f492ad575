package load

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/verdict"
)

// Each reader finds 40 records of 100 kB, which take several fetches.
const (
	overtakenCount = 40
	overtakenSize  = 100_000
)

type completeRead func(ctx context.Context) (string, error)

func writtenByLoad(t *testing.T, bootstrap Bootstrap, recorder *history.Recorder) completeRead {
	l, err := Start(t.Context(), Config{ID: "l", Bootstrap: bootstrap, Topics: []string{"a"}, Keys: 1,
		Shapes: []Shape{{Rate: 1000, Sizes: []int{overtakenSize}}}, Messages: overtakenCount}, recorder)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.Close)
	if err := l.WaitAcked(t.Context(), overtakenCount); err != nil {
		t.Fatal(err)
	}
	return func(ctx context.Context) (string, error) { return l.Read(ctx, bootstrap) }
}

func writtenByStream(t *testing.T, bootstrap Bootstrap, recorder *history.Recorder) completeRead {
	s := NewStream("l", recorder)
	batch := Batch{Bootstrap: bootstrap, Topics: []string{"a"}, Count: 1, Size: overtakenSize, Codec: "none", Keys: 1}
	for range overtakenCount {
		if sent, err := s.Send(t.Context(), batch); err != nil || sent.Acked != 1 {
			t.Fatalf("%+v, %v", sent, err)
		}
	}
	return func(ctx context.Context) (string, error) {
		id, _, err := s.Read(ctx, bootstrap, false)
		return id, err
	}
}

// overtake judges a read, before one of whose fetches the log loses all that is below start.
func overtake(
	t *testing.T, write func(*testing.T, Bootstrap, *history.Recorder) completeRead, retention string, fetch int32, start int64,
) *verdict.Verdict {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	admin, recorder := kadm.NewClient(client), history.NewRecorder()
	if _, err := admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"retention.bytes": &retention}, "a"); err != nil {
		t.Fatal(err)
	}
	read := write(t, Bootstrap{Addresses: cluster.ListenAddrs()}, recorder)
	var fetches atomic.Int32
	cluster.ControlKey(kmsg.Fetch.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		if fetches.Add(1) == fetch {
			cluster.SleepControl(func() {
				var before kadm.Offsets
				before.AddOffset("a", 0, start, -1)
				if deleted, err := admin.DeleteRecords(t.Context(), before); err != nil || deleted.Error() != nil {
					t.Errorf("delete records: %v, %v", err, deleted.Error())
				}
			})
		}
		return nil, nil, false
	})
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	id, err := read(ctx)
	if err != nil || fetches.Load() < fetch {
		t.Fatalf("after %d fetches: %v", fetches.Load(), err)
	}
	v, err := verdict.Judge(recorder.Snapshot(), "l", id)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func TestRetentionDuringAReadIsNoLoss(t *testing.T) {
	for _, fetch := range []int32{1, 2} {
		for _, start := range []int64{3, 30, overtakenCount} {
			t.Run(fmt.Sprintf("fetch %d/start %d", fetch, start), func(t *testing.T) {
				t.Parallel()
				// Retention leaves at least its bound in the log.
				v := overtake(t, writtenByLoad, fmt.Sprint((overtakenCount-start)*overtakenSize), fetch, start)
				if v.Violations() != 0 || int64(v.InLog) < overtakenCount-start {
					t.Errorf("%d records are read: %+v", v.InLog, v.Findings)
				}
			})
		}
	}
}

func TestDeletionDuringAReadIsALossWhereRetentionAllowsNone(t *testing.T) {
	writers := map[string]func(*testing.T, Bootstrap, *history.Recorder) completeRead{
		"load": writtenByLoad, "stream": writtenByStream,
	}
	for name, write := range writers {
		for _, start := range []int64{30, overtakenCount} {
			t.Run(fmt.Sprintf("%s/start %d", name, start), func(t *testing.T) {
				t.Parallel()
				if v := overtake(t, write, "-1", 2, start); v.Counts[verdict.AckedLost] == 0 {
					t.Errorf("the verdict has no loss: %+v", v.Findings)
				}
			})
		}
	}
}
