package statemachine

import (
	"testing"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// slowLog commits records when the test says so. It answers markers at once, as a log does that has them already.
type slowLog struct {
	Log
	markerErr error
	commit    func()
}

func (l *slowLog) Produce(r *dataapi.ProduceRequest, done func()) {
	if r.Partitions[0].Marker == nil {
		l.commit = done
		return
	}
	r.Results[0].Err = l.markerErr
	done()
}

func TestRepeatedMarkerConfirmsNoEarlierBatch(t *testing.T) {
	for _, markerErr := range []error{nil, refusal.New(refusal.InvalidProducerEpoch, "", "", "")} {
		log := &slowLog{markerErr: markerErr}
		p := &Partition[Machine]{host: &Host[Machine]{}}
		p.host.cfg.Log = log
		confirmed := 0
		count := func(err error) {
			if err == nil {
				confirmed++
			}
		}
		p.Write([]record.Rec{{Key: []byte("offset")}})
		p.WhenCommitted(count)
		for range 2 {
			p.WriteMarker(record.Marker{Producer: 1})
			p.WhenCommitted(count)
		}
		if confirmed != 0 {
			t.Errorf("%d steps are confirmed before the first is committed", confirmed)
		}
		if log.commit(); confirmed != 3 {
			t.Errorf("%d of 3 steps are confirmed after the commit", confirmed)
		}
	}
}
