package leader

import (
	"fmt"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/share"
)

// Marks of transactions and records of aborted ones are no records for members; what the same producer
// writes afterwards is.
func TestOnlyCommittedRecordsAreShared(t *testing.T) {
	var log []byte
	at := model.Offset(10)
	add := func(producer model.ProducerID, control bool, n int) {
		options := record.BuildOptions{Transactional: producer >= 0}
		if producer >= 0 {
			options.Producer = &record.Producer{ID: producer}
		}
		c := record.BuildMarker(record.Marker{Producer: producer}, 0)
		if !control {
			var err error
			if c, err = record.CheckProduce(record.Build(options, make([]record.Rec, n)...)); err != nil {
				t.Fatal(err)
			}
		}
		at = c.Stamp(at, 1).NextOffset()
		log = append(log, c.Bytes()...)
	}
	add(1, false, 2)  // 10-11: aborted
	add(-1, false, 1) // 12
	add(2, false, 3)  // 13-15: committed
	add(1, true, 1)   // 16
	add(1, false, 2)  // 17-18: another transaction
	got, err := rangesOf(10, log[:len(log)-1], []dataapi.Aborted{{Producer: 1, First: 4}})
	if want := "[{12 12} {13 15}] [{10 11} {16 16}]"; err != nil || fmt.Sprint(got.ranges, got.marks) != want {
		t.Errorf("records %v, nothing at %v, error %v; want %s", got.ranges, got.marks, err, want)
	}
	if b := got.between(13, 14); len(b) == 0 || len(b) >= len(log) {
		t.Errorf("%d of %d bytes hold the records 13 and 14", len(b), len(log))
	}
}

// Members get every record between the markers of transactions, however few they ask for at a time.
func TestRecordsBeforeAMarkerAreDelivered(t *testing.T) {
	var log []byte
	for at := model.Offset(0); at < 9; at += 3 {
		options := record.BuildOptions{Transactional: true, Producer: &record.Producer{ID: 1}}
		batch, err := record.CheckProduce(record.Build(options, make([]record.Rec, 2)...))
		if err != nil {
			t.Fatal(err)
		}
		marker := record.BuildMarker(record.Marker{Producer: 1}, 0)
		batch.Stamp(at, 1)
		marker.Stamp(at+2, 1)
		log = append(append(log, batch.Bytes()...), marker.Bytes()...)
	}
	for _, most := range []int{1, 2, 3, 100} {
		for _, locksMax := range []int{1, 4, 100} {
			p := &partition{state: share.New(share.Limits{Deliveries: 5, LocksMax: locksMax}, share.State{})}
			var got []model.Offset
			for range 9 {
				for _, l := range p.lock(time.Now(), "m", 0, dataapi.FetchResult{Records: log}, most, false).Locked {
					for at := l.First; at <= l.Last; at++ {
						got = append(got, at)
					}
					accept := share.Acknowledgement{First: l.First, Last: l.Last, Answers: []share.Answer{share.Accept}}
					if err := p.state.Acknowledge(time.Now(), "m", []share.Acknowledgement{accept}); err != nil {
						t.Fatal(err)
					}
				}
			}
			if fmt.Sprint(got) != "[0 1 3 4 6 7]" || p.state.Start() != 9 {
				t.Errorf("%d at a time, %d locks: delivered %v, and then %v", most, locksMax, got, p.state)
			}
		}
	}
}
