package broker

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The transaction lasts an hour, which the broker has to be set to allow, so that only the tool can end it.
func TestWriteTxnMarkersAbortsAWholeTransaction(t *testing.T) {
	t.Parallel()
	c := (&testCluster{t: t}).form(1, map[string]string{"transaction-timeout-max": "1h"})
	topics := c.topics(2)
	cl := c.client(kgo.TransactionalID("writer"), kgo.TransactionTimeout(time.Hour))
	if err := cl.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	plain := c.client()
	var open *kgo.Record
	for _, topic := range topics {
		open = &kgo.Record{Topic: topic, Value: []byte("aborted")}
		if err := cl.ProduceSync(c.context(), open).FirstErr(); err != nil {
			t.Fatal(err)
		}
		behind := &kgo.Record{Topic: topic, Value: []byte("behind")}
		if err := plain.ProduceSync(c.context(), behind).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	for _, step := range []struct {
		epoch  int16
		commit bool
		want   error
	}{
		{open.ProducerEpoch, true, kerr.InvalidRequest},
		{open.ProducerEpoch + 1, false, kerr.InvalidProducerEpoch},
		{open.ProducerEpoch, false, nil},
	} {
		req := kmsg.NewPtrWriteTxnMarkersRequest()
		req.Markers = []kmsg.WriteTxnMarkersRequestMarker{{
			ProducerID: open.ProducerID, ProducerEpoch: step.epoch, Committed: step.commit,
			Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: open.Topic, Partitions: []int32{open.Partition}}},
		}}
		resp, err := req.RequestWith(c.context(), plain)
		if err != nil {
			t.Fatal(err)
		}
		if got := kerr.ErrorForCode(resp.Markers[0].Topics[0].Partitions[0].ErrorCode); !errors.Is(got, step.want) {
			t.Fatalf("%+v: got %v", step, got)
		}
	}
	if err := cl.EndTransaction(c.context(), kgo.TryCommit); err == nil {
		t.Error("the aborted transaction was committed")
	}
	for _, topic := range topics {
		if got := c.committedValues(topic, 1); !slices.Equal(got, []string{"behind"}) {
			t.Errorf("%s has %v", topic, got)
		}
	}
}
