package verb

import (
	"errors"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/testkit/s3test"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/setups"
)

// storeCluster notes the store that it is given.
type storeCluster struct {
	setups.Cluster
	brokers []setups.Broker
	store   setups.RemoteStore
}

func (c *storeCluster) Brokers() []setups.Broker          { return c.brokers }
func (c *storeCluster) UseStore(store setups.RemoteStore) { c.store = store }

func storeEnv(t *testing.T, cluster *storeCluster) *Env {
	env := NewEnv(Config{Dir: t.TempDir(), Cluster: cluster, Recorder: history.NewRecorder()})
	t.Cleanup(env.closeResources)
	return env
}

func TestDirectoryStoreFailsWhileAwayAndKeepsItsObjects(t *testing.T) {
	cluster := &storeCluster{}
	env := storeEnv(t, cluster)
	if _, err := storeStart(t.Context(), env.Processes, storeStartInputs{}); err != nil {
		t.Fatal(err)
	}
	object := filepath.Join(cluster.store.Location, "object")
	if err := os.WriteFile(object, []byte("kept"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := storeStop(t.Context(), env.Faults, none{}); err != nil {
		t.Fatal(err)
	}
	if _, err := os.ReadFile(object); err == nil || errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a read during the outage gave %v, expected an error that does not say that the object is gone", err)
	}
	if err := os.MkdirAll(filepath.Join(cluster.store.Location, "folder"), 0o700); err == nil {
		t.Error("a folder was made during the outage")
	}
	if lasts := env.Recorder.Snapshot().Disturbances; len(lasts) != 1 || lasts[0].End != 0 {
		t.Errorf("disturbances during the outage: %+v", lasts)
	}
	if _, err := storeStart(t.Context(), env.Processes, storeStartInputs{}); err != nil {
		t.Fatal(err)
	}
	if data, err := os.ReadFile(object); string(data) != "kept" {
		t.Errorf("after the outage: %q, %v", data, err)
	}
	if env.Recorder.Snapshot().Disturbances[0].End == 0 {
		t.Error("the outage has no end in the history")
	}
}

func TestStoreStepsInTheWrongOrderSayWhatToDo(t *testing.T) {
	cluster := &storeCluster{brokers: []setups.Broker{{Name: "b1"}}}
	env := storeEnv(t, cluster)
	start := func(kind string) error {
		_, err := storeStart(t.Context(), env.Processes, storeStartInputs{Kind: kind})
		return err
	}
	stop := func() error {
		_, err := storeStop(t.Context(), env.Faults, none{})
		return err
	}
	expect := func(err error, says string) {
		t.Helper()
		if (err == nil) != (says == "") || err != nil && !strings.Contains(err.Error(), says) {
			t.Errorf("got %v, expected %q", err, says)
		}
	}
	expect(stop(), "this run has no store")
	expect(start(""), "put store.start before cluster.start")
	cluster.brokers = nil
	expect(start("directory"), "")
	expect(start(""), "available already")
	expect(stop(), "")
	expect(stop(), "away already")
	expect(start("s3"), "leave kind out")
	expect(start("directory"), "")
}

func TestColdReadsAreToldApart(t *testing.T) {
	batchAt := func(offset byte) []byte { return []byte{7: offset, 60: 0} }
	for name, c := range map[string]struct {
		answer                   kmsg.FetchResponseTopicPartition
		served, retriable, wrong int64
	}{
		"the record":      {answer: kmsg.FetchResponseTopicPartition{RecordBatches: batchAt(5)}, served: 1},
		"a batch with it": {answer: kmsg.FetchResponseTopicPartition{RecordBatches: batchAt(3)}, served: 1},
		"a gap":           {answer: kmsg.FetchResponseTopicPartition{RecordBatches: batchAt(6)}, wrong: 1},
		"out of range":    {answer: kmsg.FetchResponseTopicPartition{ErrorCode: kerr.OffsetOutOfRange.Code}, wrong: 1},
		"a failure":       {answer: kmsg.FetchResponseTopicPartition{ErrorCode: kerr.KafkaStorageError.Code}, retriable: 1},
		"another leader":  {answer: kmsg.FetchResponseTopicPartition{ErrorCode: kerr.NotLeaderForPartition.Code}},
		"nothing yet":     {},
	} {
		var out coldReadOutputs
		isCounted := out.count(tiers{earliest: 5}, c.answer)
		if out.Served != c.served || out.Retriable != c.retriable || out.Wrong != c.wrong ||
			isCounted != (c.served+c.retriable+c.wrong == 1) || (out.FirstWrong != "") != (c.wrong == 1) {
			t.Errorf("%s: %+v, counted %v", name, out, isCounted)
		}
	}
}

func TestCopiedBytesSurviveDeparturesAndRestarts(t *testing.T) {
	var c copiedBytes
	for _, look := range []struct {
		process        brokerProcess
		counter, total int64
	}{
		{brokerProcess{"b1", 1}, 10, 10},
		{brokerProcess{"b4", 4}, 5, 15},
		{brokerProcess{"b1", 1}, 30, 35}, // b4 has left
		{brokerProcess{"b1", 9}, 40, 75}, // restarted, and past its old count
		{brokerProcess{"b2", 0}, 20, 95},
		{brokerProcess{"b2", 0}, 1, 96}, // restarted, with no process id known
	} {
		c.see(look.process, look.counter)
		if c.total != look.total {
			t.Errorf("after %+v: total %d", look, c.total)
		}
	}
}

func TestASlowStoreAnswersLateUntilThatEnds(t *testing.T) {
	cluster := &storeCluster{}
	env := storeEnv(t, cluster)
	env.SlowsStore = true
	if _, err := storeStart(t.Context(), env.Processes, storeStartInputs{Kind: "directory"}); err == nil {
		t.Error("a directory was taken for a store that is to be slowed")
	}
	if _, err := storeStart(t.Context(), env.Processes, storeStartInputs{}); errors.Is(err, s3test.ErrNotInstalled) {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
	location, err := url.Parse(cluster.store.Location)
	if err != nil {
		t.Fatal(err)
	}
	ask := func(within time.Duration) error {
		client := http.Client{Timeout: within, Transport: &http.Transport{DisableKeepAlives: true}}
		response, err := client.Head(location.Query().Get("endpoint"))
		if err != nil {
			return err
		}
		return response.Body.Close()
	}
	outer := mustStep(t, env, "store.slow", map[string]any{"delay": time.Hour})
	mustStep(t, env, "store.unslow", mustStep(t, env, "store.slow", map[string]any{"delay": time.Millisecond}))
	if ask(300*time.Millisecond) == nil {
		t.Error("the store answered at once, while the outer fault lasts")
	}
	mustStep(t, env, "store.unslow", outer)
	if err := ask(time.Minute); err != nil {
		t.Error(err)
	}
}
