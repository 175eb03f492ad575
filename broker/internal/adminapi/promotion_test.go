package adminapi

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// scriptedStandby answers each look by the number of looks before it.
type scriptedStandby struct {
	status     func(looks int, isPromoted bool) StandbyStatus
	carried    error
	looks      int
	isPromoted bool
}

func (s *scriptedStandby) StandbyStatus(context.Context, *metadata.Topic) StandbyStatus {
	s.looks++
	return s.status(s.looks-1, s.isPromoted)
}

func (s *scriptedStandby) CarryGroups(context.Context, *metadata.Topic) error { return s.carried }

func (s *scriptedStandby) Propose(context.Context, metadata.Command) (any, error) {
	s.isPromoted = true
	return nil, nil
}

func TestPromotionNeverLeavesRecordsBehindWithoutAWord(t *testing.T) {
	type script = func(looks int, isPromoted bool) StandbyStatus
	has := func(end, source int) StandbyPartition {
		return StandbyPartition{
			Start: new(model.Offset), End: new(model.Offset(end)), SourceEnd: new(model.Offset(source)),
			Seen: time.Now(),
		}
	}
	of := func(p ...StandbyPartition) StandbyStatus { return StandbyStatus{Partitions: p} }
	always := func(s StandbyStatus) script { return func(int, bool) StandbyStatus { return s } }
	whole := func(int, bool) StandbyStatus { return of(has(9, 9)) }
	unknown := StandbyPartition{Partition: 1, End: new(model.Offset(5)), Behind: time.Minute, Problem: "why"}
	lost := StandbyStatus{IsSourceLost: true, Partitions: []StandbyPartition{unknown}}
	deletedAt := func(end model.Offset) script {
		p := unknown
		p.LastSourceEnd = &end
		return always(StandbyStatus{IsSourceLost: true, IsSourceDeleted: true, Partitions: []StandbyPartition{p}})
	}
	clashes := func(int, bool) StandbyStatus {
		status := of(has(9, 9))
		status.HasSchemaClash, status.SchemasProblem = true, "id 1 is taken"
		return status
	}
	seenByLeaders := func(int, bool) StandbyStatus {
		p := unknown
		p.Seen = time.Now()
		return StandbyStatus{IsSourceLost: true, Partitions: []StandbyPartition{p}}
	}
	for _, c := range []struct {
		name               string
		status             script
		force, acceptsLoss bool
		carried            error
		isPromoted         bool
		says               string
	}{
		{name: "silent", status: always(lost), says: "--accept-data-loss"},
		{name: "silent, forced", status: always(lost), force: true, says: "--accept-data-loss"},
		{name: "silent, accepted", status: always(lost), acceptsLoss: true, isPromoted: true},
		{name: "deleted", status: deletedAt(5), isPromoted: true},
		{name: "deleted, forced", status: deletedAt(5), force: true, says: "was deleted"},
		{name: "deleted with more", status: deletedAt(9), says: "partition 1 lacks the offsets 5 to 8"},
		{name: "deleted with more, accepted", status: deletedAt(9), acceptsLoss: true, isPromoted: true},
		{name: "a schema id clashes", status: clashes, force: true, says: "id 1 is taken"},
		{name: "alive", status: whole, says: "SOURCE_ALIVE"},
		{name: "refuses the login", status: always(of(unknown)), says: "SOURCE_ALIVE"},
		{name: "whole", status: whole, force: true, isPromoted: true},
		{name: "catches up", force: true, isPromoted: true,
			status: func(looks int, _ bool) StandbyStatus { return of(has(min(5+looks, 9), 9)) }},
		{name: "stuck", force: true, says: "partition 0 lacks the offsets 5 to 8",
			status: func(int, bool) StandbyStatus { return of(has(5, 9)) }},
		{name: "stalls during the wait", force: true, says: "does not answer",
			status: func(looks int, _ bool) StandbyStatus {
				if looks < 3 {
					return of(has(5, 9))
				}
				return lost
			}},
		{name: "stuck, accepted", acceptsLoss: true, isPromoted: true,
			status: func(int, bool) StandbyStatus { return of(has(5, 9)) }},
		{name: "one partition unknown", force: true, says: "what partition 1 lacks is unknown (why)",
			status: func(int, bool) StandbyStatus { return of(has(9, 9), unknown) }},
		{name: "only the leaders reach it", status: seenByLeaders, force: true, says: "is unknown"},
		{name: "expired here", force: true, says: "has deleted the offsets 1 to 3",
			status: func(int, bool) StandbyStatus {
				p := has(9, 9)
				p.Start, p.Expired = new(model.Offset(4)), 3
				return of(p)
			}},
		{name: "still written", force: true, says: "still takes records",
			status: func(looks int, _ bool) StandbyStatus { return of(has(looks, looks)) }},
		{name: "groups fail", status: whole, force: true, carried: errors.New("why"), says: "positions of groups"},
		{name: "written at the last moment", force: true, isPromoted: true, says: "partition 0, offsets 9 to 10",
			status: func(_ int, isPromoted bool) StandbyStatus {
				if isPromoted {
					return of(has(11, 11)) // Clients have written two records here, too.
				}
				return of(has(9, 9))
			}},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &scriptedStandby{status: c.status, carried: c.carried}
			topic := &metadata.Topic{Follows: &metadata.Source{Topic: "orders"}}
			p := promotion{backend: s, topic: topic, reload: func() (*metadata.Topic, error) { return topic, nil }}
			_, err := p.run(t.Context(), c.force, c.acceptsLoss)
			if s.isPromoted != c.isPromoted || (err == nil) != (c.says == "") ||
				!strings.Contains(fmt.Sprint(err), c.says) {
				t.Errorf("%s: promoted %v, error %v", c.name, s.isPromoted, err)
			}
		})
	}
}
