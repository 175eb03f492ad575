package controlplane

import (
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	// reportReplicasMin is how many replicas a report may always name.
	reportReplicasMin = 300
	// progressPerReplica lets a small node report a leader and two followers for each replica, however slow its link.
	progressPerReplica = 3
	// reportRest is how many times longer than a large report took the node sends only plain heartbeats.
	reportRest = 3
	// restPerFollower spaces reports that name many followers outside the ISR. While a large broker is down, every
	// report of every other broker repeats them all.
	restPerFollower = 5 * time.Millisecond
	// gatherRest is how many times longer than gathering a report took the node waits before it looks for news ahead of
	// the ordinary pace. Each look visits all active replicas.
	gatherRest = 500
	// awaitedRest takes the place of gatherRest for news that the controller waits for.
	awaitedRest = 100
)

// reportPace keeps large reports from costing a node its lease. A report travels with a heartbeat, and is largest when
// the controller is new or many replicas are behind. If it made heartbeats late, the node would be fenced, more
// replicas would fall behind, and every report would grow.
//
// So reports start small, double while they are answered quickly, and take at most a quarter of the time.
type reportPace struct {
	replicasMax int
	restUntil   time.Time
}

func newReportPace() reportPace { return reportPace{replicasMax: reportReplicasMin} }

// learn takes a heartbeat with a report, which began before the report was gathered.
func (p *reportPace) learn(r *membership.Report, began, ended time.Time, interval time.Duration, err error) {
	named := max(len(r.Bytes), len(r.Tails), len(r.Retired), r.Traffic.Len())
	replicas := max(named, len(r.Progress)/progressPerReplica)
	took := ended.Sub(began)
	if replicas >= reportReplicasMin {
		p.restUntil = ended.Add(min(reportRest*took, reportRefresh/2))
	}
	behind := xslices.Count(r.Progress, func(one membership.Progress) bool { return !one.InSync })
	hasMore := err != nil || named >= p.replicasMax
	if behind >= reportReplicasMin && !hasMore {
		p.restUntil = later(p.restUntil, ended.Add(min(time.Duration(behind)*restPerFollower, reportRefresh/2)))
	}
	switch {
	case err != nil:
		p.replicasMax = reportReplicasMin
	case took > interval:
		p.replicasMax = max(p.replicasMax/2, reportReplicasMin)
	case took < interval/2 && replicas >= p.replicasMax:
		p.replicasMax = min(2*p.replicasMax, reportReplicasMax)
	}
}

// cutProgress shortens a list of followers. It drops those in the ISR first.
func cutProgress(all []membership.Progress, replicasMax int) []membership.Progress {
	most := min(progressPerReplica*replicasMax, reportReplicasMax)
	if len(all) > most {
		all = slices.DeleteFunc(all, func(p membership.Progress) bool { return p.InSync })
	}
	return all[:min(len(all), most)]
}
