package run

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
	"github.com/ister-mq/ister/setups"
)

var aboutLeaders = runfile.About{Kind: "partitions", Subject: "the leaders of the partitions"}

// outageState matches the codes by which a condition asks for a cluster that does not serve.
var outageState = regexp.MustCompile(`\b(PARTITIONS_OFFLINE|QUORUM_LOST|NOT_READ)\b`)

// findOffline finds the partitions that a run leaves without a leader.
func (e *engine) findOffline(ctx context.Context) {
	brokers := e.env.Cluster.Brokers()
	wipesAll := func(s runfile.Step) bool { return s.Use == "broker.wipe" && s.Outputs["count"] == int64(len(brokers)) }
	runs := func(b setups.Broker) bool { return b.Running }
	isGone := slices.ContainsFunc(e.record.Steps, wipesAll) && !slices.ContainsFunc(brokers, runs)
	if !e.hasDisturbed || !e.env.HasStarted() || isGone {
		return
	}
	began, within := time.Now(), resumeWithin
	if e.isLeftImpaired() {
		within = impairedWithin
	}
	found, err := verb.CensusOf(e.env.ClusterEnv).Offline(ctx, within)
	if err == nil && len(found.Names) == 0 {
		e.hold(aboutLeaders)
		return
	}
	why := plural.Few(found.Names, namedMax) + " offline at the end"
	if err != nil {
		why = "the cluster does not say whether any is offline: " + short(err.Error())
	}
	line := fmt.Sprintf("{cluster.status: {}, until: offline == %d}", len(found.Names))
	switch hindered := e.hinderedWait(began); {
	case e.expectsOutage(len(found.Names)):
		e.note(aboutLeaders, why+", as the file expects")
	case err != nil:
		e.unprove(aboutLeaders, why, "a last step that starts it, cluster.restart, or one that expects the outage: "+
			`{cluster.health: {}, expect: 'any(codes, # in ["QUORUM_LOST", "NOT_READ"])'}`)
	case hindered != "" && !found.IsStranded:
		e.unprove(aboutLeaders, why+provesNothing+hindered, "a leader for every partition")
	case e.isLeftImpaired() && !found.IsStranded:
		e.unprove(aboutLeaders, why+", while a fault lasts", "its undo, or a last step such as "+line)
	default:
		e.violate(aboutLeaders, "partitions that stay offline", len(found.Names), why+"; if that is meant, end with "+line)
	}
}

// expectsOutage reports a condition that expects so many partitions offline, or a cluster that does not serve. One that
// came before the last fault or undo of the file says nothing of the end.
func (e *engine) expectsOutage(offline int) bool {
	var last []string
	for _, s := range slices.Backward(e.record.Steps) {
		if v, isKnown := verb.Lookup(s.Use); isKnown && v.Disturbs && s.Stage != stageEnding {
			break
		}
		last = append(last, s.ID)
	}
	values := e.proven()
	return slices.ContainsFunc(conditionsOf(e.options.Scenario), func(c *spec.Check) bool {
		return slices.ContainsFunc(c.Reads(), func(ref spec.Ref) bool {
			holdsWith := func(count int) bool { return holdsIn(c, replaced(values, ref, int64(count))) }
			isCount := ref.Output == "offline" && !holdsWith(0) && (offline == 0 || holdsWith(offline))
			return slices.Contains(last, e.recordID(ref.Step)) && (isCount || asksFor(c, values, outageState))
		})
	})
}
