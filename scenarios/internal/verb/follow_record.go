package verb

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
)

// wantedChangesMax bounds the output changes. The other outputs count those beyond it too.
const wantedChangesMax = 1000

type wantedChange struct {
	AtMS    int64  `json:"at_ms" doc:"from the step's start"`
	Wanted  int64  `json:"wanted" doc:"the number that was wanted"`
	Brokers int64  `json:"brokers" doc:"that number within min and max"`
	Reason  string `json:"reason" doc:"the controller's reason, or HPA"`
}

type clusterFollowOutputs struct {
	Changes []wantedChange `json:"changes" doc:"the first wanted number and each change of it; at most 1000"`

	PeakBrokers int64 `json:"peak_brokers" doc:"the most members at one time"`
	EndBrokers  int64 `json:"end_brokers" doc:"members at the end, also those that are leaving"`

	DirectionChanges int64 `json:"direction_changes" doc:"how often a fall came after a rise, or a rise after a fall"`

	HighestWanted   *int64 `json:"highest_wanted" doc:"the highest wanted number, also above max"`
	HighestWantedMS *int64 `json:"highest_wanted_ms" doc:"from the step's start until that was first wanted"`
	FirstRiseMS     *int64 `json:"first_rise_ms" doc:"from the step's start until the first rise"`

	FirstRiseLeadTimeMS *int64 `json:"first_rise_lead_time_ms" doc:"the controller's lead time at the first rise"`
	LeadTimeMaxMS       *int64 `json:"lead_time_max_ms" doc:"the highest lead time that the controller gave"`

	KnownReads   int64 `json:"known_reads" doc:"reads that gave a number; there is about one read a second"`
	UnknownReads int64 `json:"unknown_reads" doc:"reads that gave none, and so changed nothing"`

	Failed   int64  `json:"failed" doc:"requests that were refused, and rebalances and drains that failed"`
	Failure  string `json:"failure" doc:"the first of those"`
	UnderWay string `json:"under_way" doc:"what is not finished at the end, and goes on; empty if nothing"`
}

// followRecord collects the outputs of cluster.follow.
type followRecord struct {
	out clusterFollowOutputs

	last      wantedChange    // before the first number, only its Brokers is set: those that stayed at the start
	direction int             // of the latest rise or fall: 1 or -1; 0 before the first
	failures  map[string]bool // A refused request is repeated at each read, and counts once.
	hadEnded  map[uint64]bool // the operations that were over before the step, by id
}

func newFollowRecord(first sizeView, operations []*adminv1.Operation) *followRecord {
	r := &followRecord{
		last:     wantedChange{Brokers: int64(len(first.staying()))},
		failures: map[string]bool{},
		hadEnded: map[uint64]bool{},
	}
	for _, op := range operations {
		r.hadEnded[op.GetOperationId()] = client.Ended(op.GetState())
	}
	r.noteView(first)
	return r
}

func (r *followRecord) noteView(view sizeView) {
	r.out.EndBrokers = int64(len(view.members))
	r.out.PeakBrokers = max(r.out.PeakBrokers, r.out.EndBrokers)
	if view.wanted == nil || view.wanted.LeadTimeMs == nil {
		return
	}
	if highest := r.out.LeadTimeMaxMS; highest == nil || view.wanted.GetLeadTimeMs() > *highest {
		r.out.LeadTimeMaxMS = view.wanted.LeadTimeMs
	}
}

// noteWanted takes the number of one read, and reports whether it differs from the one before.
func (r *followRecord) noteWanted(now wantedChange, leadTimeMS *int64) (isNew bool) {
	r.out.KnownReads++
	if now.Wanted == r.last.Wanted {
		return false
	}
	if len(r.out.Changes) < wantedChangesMax {
		r.out.Changes = append(r.out.Changes, now)
	}
	if r.out.HighestWanted == nil || now.Wanted > *r.out.HighestWanted {
		r.out.HighestWanted = &now.Wanted
		r.out.HighestWantedMS = &now.AtMS
	}
	direction := cmp.Compare(now.Brokers, r.last.Brokers)
	if direction > 0 && r.out.FirstRiseMS == nil {
		r.out.FirstRiseMS = &now.AtMS
		r.out.FirstRiseLeadTimeMS = leadTimeMS
	}
	if direction*r.direction < 0 {
		r.out.DirectionChanges++
	}
	r.direction = cmp.Or(direction, r.direction)
	r.last = now
	return true
}

func (r *followRecord) fail(what string) {
	r.failures[what] = true
	r.out.Failed = int64(len(r.failures))
	r.out.Failure = cmp.Or(r.out.Failure, what)
}

// noteEnd finds the changes that have failed, and those that go on. The operations come newest first.
func (r *followRecord) noteEnd(view sizeView, headedFor int, operations []*adminv1.Operation) {
	var left []string
	if headedFor != len(view.members) {
		left = append(left, fmt.Sprintf("the cluster is on its way from %d to %d brokers", len(view.members), headedFor))
	}
	for _, m := range view.members {
		if m.GetGoal() != "" {
			goal := goalOf(m)
			left = append(left, goal.name+" "+goal.progress)
		}
	}
	for _, op := range slices.Backward(operations) {
		isOfScaling := op.GetKind() == adminv1.Operation_REBALANCE || op.GetKind() == adminv1.Operation_UNLOAD
		c := changeOf(op)
		switch {
		case !isOfScaling || r.hadEnded[op.GetOperationId()]:
		case op.GetState() == adminv1.Operation_FAILED:
			r.fail(fmt.Sprintf("%s has failed with %s: %s", c.name, op.GetReason(), op.GetMessage()))
		case !client.Ended(op.GetState()):
			left = append(left, c.name+" "+c.progress)
		}
	}
	r.out.UnderWay = strings.Join(left, "; ")
}
