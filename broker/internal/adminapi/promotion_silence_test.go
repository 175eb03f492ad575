package adminapi

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// silentLeaders are what the leader of a standby may report once the source has been silent for some time.
var silentLeaders = map[string]func(silent time.Duration) StandbyPartition{
	"began with the silence": func(silent time.Duration) StandbyPartition {
		return StandbyPartition{End: new(model.Offset(5)), Behind: silent}
	},
	"changes all the time": func(time.Duration) StandbyPartition {
		return StandbyPartition{End: new(model.Offset(5))}
	},
	"has seen all of it": func(silent time.Duration) StandbyPartition {
		end := new(model.Offset(5))
		return StandbyPartition{End: end, LastSourceEnd: end, Seen: time.Now().Add(-silent), Behind: silent}
	},
	"does not report": func(time.Duration) StandbyPartition { return StandbyPartition{} },
}

// silentSource answers again after a silence. The standby then catches up at once.
func silentSource(silence time.Duration, leader func(time.Duration) StandbyPartition) *scriptedStandby {
	began := time.Now()
	return &scriptedStandby{status: func(int, bool) StandbyStatus {
		if silent := time.Since(began); silent < silence {
			return StandbyStatus{IsSourceLost: true, Partitions: []StandbyPartition{leader(silent)}}
		}
		end := new(model.Offset(9))
		whole := StandbyPartition{Start: new(model.Offset), End: end, SourceEnd: end, Seen: time.Now()}
		return StandbyStatus{Partitions: []StandbyPartition{whole}}
	}}
}

// The rule: without accept_data_loss, no promotion succeeds while the source may have records that the standby lacks,
// however long the source is silent. A forced one succeeds if the source answers within its wait.
func TestNoPromotionTakesASilentSourceForAnEmptyOne(t *testing.T) {
	const step = 700 * time.Millisecond
	for name, leader := range silentLeaders {
		for silence := step; silence < 3*sourceAliveFor; silence += step {
			for typedAfter := time.Duration(0); typedAfter < silence; typedAfter += step {
				for _, force := range []bool{false, true} {
					synctest.Test(t, func(t *testing.T) {
						began, s := time.Now(), silentSource(silence, leader)
						time.Sleep(typedAfter)
						topic := &metadata.Topic{Follows: &metadata.Source{Topic: "orders"}}
						p := promotion{backend: s, topic: topic}
						p.reload = func() (*metadata.Topic, error) { return topic, nil }
						status, err := p.run(t.Context(), force, false)
						took := time.Since(began)
						isBlind := s.isPromoted && shortfall(status.Partitions[0]) != ""
						isLate := took-typedAfter > catchUpWait+quietFor
						answersInTime := silence-typedAfter <= catchUpWait-quietFor
						if isBlind || isLate || s.isPromoted != (err == nil) || force && answersInTime && err != nil {
							t.Errorf("the leader %s, force %v, %v into a silence of %v: promoted %v at %v: %v",
								name, force, typedAfter, silence, s.isPromoted, took, err)
						}
					})
				}
			}
		}
	}
}
