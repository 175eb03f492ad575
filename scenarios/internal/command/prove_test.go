package command

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/run"
)

func TestAProofFoldsItsHistoryAndComparesTheOwnersTopics(t *testing.T) {
	t.Parallel()
	for change, want := range map[string]runfile.Verdict{"move": runfile.Pass, "delete": runfile.Inconclusive} {
		t.Run(change, func(t *testing.T) {
			t.Parallel()
			kafka, runs, traffic := foreign(t), t.TempDir(), filepath.Join(t.TempDir(), "traffic")
			client, err := kgo.NewClient(kgo.SeedBrokers(kafka.ListenAddrs()...), kgo.DefaultProduceTopic("mine"))
			if err == nil {
				err = client.ProduceSync(t.Context(), kgo.StringRecord("kept")).FirstErr()
				client.Close()
			}
			// A topic of the owner that only has the prefix of the run's is none of the run's.
			if err = errors.Join(err, kafka.CreateTopic("delivery-check-old", 1, nil)); err != nil {
				t.Fatal(err)
			}
			// The command goes on until the traffic has been folded, which the journal shows.
			folded := moving(t, func() {
				for t.Context().Err() == nil && !isFolded(runs) {
					_ = sleep.For(t.Context(), 50*time.Millisecond)
				}
				if change == "delete" {
					_ = kafka.DeleteRecords("mine", 0, -1)
					_ = kafka.DeleteRecords("mine", 1, -1)
				}
				_ = kafka.MoveTopicPartition("mine", 0, (kafka.LeaderFor("mine", 0)+1)%3) // The verdict shows a failure.
			})
			r, log := checked(t, kafka, runs, "-p", "fold_every=100", "-p", "within=40h",
				"-p", `during=cp "$SCENARIO_TRAFFIC" '`+traffic+"'; "+folded)
			if r.Verdict != want {
				t.Fatalf("%s: %+v\n%s", r.Verdict, r.Failures, log)
			}
			if seen, err := runfile.LoadTraffic(traffic); err != nil || seen.BaselineAckMS == nil {
				t.Errorf("the command saw %+v, %v", seen, err)
			}
			page, _ := os.ReadFile(filepath.Join(r.Directory, "report.html"))
			if !isFolded(runs) || !bytes.Contains(page, []byte("3 partitions are the same")) {
				t.Errorf("the history is not folded, or the report lacks the comparison")
			}
			if code, out, errOut := attached(t, "verify", "--runs-dir", runs, r.ID); code != r.ExitCode ||
				!strings.Contains(out, "0 violations") {
				t.Errorf("verify: exit %d:\n%s%s", code, out, errOut)
			}
		})
	}
}

func isFolded(runs string) bool {
	files, _ := filepath.Glob(filepath.Join(runs, "*", run.HistoryFile))
	if len(files) == 0 {
		return false
	}
	h, err := history.Load(files[0])
	return err == nil && len(h.Spans) > 0
}

func TestAProofFailsForAnOutageOfTheOwnersPartition(t *testing.T) {
	t.Parallel()
	kafka := foreign(t)
	// The metadata shows the partition without a leader, for well over the gap.
	during := moving(t, func() {
		client, err := kgo.NewClient(kgo.SeedBrokers(kafka.ListenAddrs()...))
		if err != nil {
			t.Error(err)
			return
		}
		defer client.Close()
		down, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), client)
		if err != nil {
			t.Error(err)
			return
		}
		for _, topic := range down.Topics {
			for i, p := range topic.Partitions { // in any order
				if *topic.Topic == "mine" && p.Partition == 1 {
					topic.Partitions[i].Leader = -1
				}
			}
		}
		var first time.Time
		over := make(chan struct{})
		kafka.ControlKey(int16(kmsg.Metadata), func(request kmsg.Request) (kmsg.Response, error, bool) {
			if request.(*kmsg.MetadataRequest).Topics != nil {
				return nil, nil, false
			}
			if first = cmp.Or(first, time.Now()); time.Since(first) > 4*time.Second {
				kafka.DropControl()
				close(over)
				return nil, nil, false
			}
			kafka.KeepControl()
			answer := *down
			answer.Version = request.GetVersion()
			return &answer, nil, true
		})
		select {
		case <-over:
		case <-t.Context().Done():
		}
	})
	r, log := checked(t, kafka, t.TempDir(), "-p", "gap_max=1500", "-p", "during="+during)
	at := slices.IndexFunc(r.Criteria, func(c runfile.Check) bool { return c.ID == "available" })
	if r.Verdict != runfile.Fail || at < 0 || r.Criteria[at].Status == runfile.CheckPass ||
		!strings.Contains(r.Criteria[at].Detail, "mine/1 had no leader") {
		t.Fatalf("%s: %+v\n%s", r.Verdict, r.Criteria, log)
	}
}

func TestARepeatedCompareDropsNoTopic(t *testing.T) {
	flags := NewProveCommand().Flags()
	if err := flags.Parse([]string{"--compare", "orders", "--compare", "a,b"}); err != nil {
		t.Fatal(err)
	}
	same(t, "topics", flags.Lookup("compare").Value.String(), "orders,a,b")
}

func TestTheCommandOfAProofAsksTheClusterOfTheFlag(t *testing.T) {
	server := httptest.NewServer(nil)
	defer server.Close()
	t.Setenv("ISTER_CONTEXT_FILE", filepath.Join(t.TempDir(), "none"))
	t.Setenv(client.ContextVariable, "prod")
	t.Setenv(client.EndpointVariable, "")
	if _, _, err := (&proof{endpoint: server.URL}).admin(t.Context(), io.Discard); err != nil {
		t.Fatal(err)
	}
	if as, err := client.Resolve(client.Given{}); err != nil || !slices.Equal(as.Endpoints, []string{server.URL}) {
		t.Errorf("the command would ask %v: %v", as.Endpoints, err)
	}
}
