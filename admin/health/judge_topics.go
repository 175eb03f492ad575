package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// partitions checks that each has a leader and all its copies in sync.
func (j *judge) partitions() string {
	if j.facts.Topics == nil {
		return j.unread("topics")
	}
	topics, partitions, offline, under, undersized := len(j.facts.Topics), 0, 0, 0, 0
	for _, t := range j.facts.Topics {
		partitions += int(t.GetPartitionCount())
		offline += int(t.GetOfflinePartitions())
		under += int(t.GetUnderReplicatedPartitions())
		undersized += int(t.GetUndersizedPartitions())
		j.topic(t)
	}
	j.standbys()
	r := &j.report
	r.Topics, r.Partitions, r.Offline, r.UnderReplicated, r.Undersized = &topics, &partitions, &offline, &under, &undersized
	return fmt.Sprintf("%d, %d offline, %d under-replicated, %d below their replication factor", partitions, offline, under, undersized)
}

// internalTopics hold the cluster's own records. They are created with internalReplicas, and may have been given fewer
// so that the cluster could shrink.
var internalTopics = []string{"/default/__consumer_offsets", "/default/__transaction_state", "/default/__ister_schemas"}

const internalReplicas = 3

// topic tells of one topic at most one thing, the gravest, and of which partitions.
func (j *judge) topic(t *adminv1.Topic) {
	name, total, wanted := t.GetName(), t.GetPartitionCount(), int(t.GetReplicationFactor())
	offline := func(p *adminv1.Partition) bool { return p.GetLeader() == 0 }
	behind := func(p *adminv1.Partition) bool {
		return slices.ContainsFunc(p.GetReplicas(), func(id int32) bool {
			return !slices.Contains(p.GetIsr(), id) && !slices.Contains(p.GetAdding(), id)
		})
	}
	minISR := func(p *adminv1.Partition) int {
		return min(int(cmp.Or(p.GetMinInsyncReplicas(), t.GetMinInsyncReplicas())), len(p.GetReplicas())-len(p.GetAdding()))
	}
	below := func(p *adminv1.Partition) bool { return !offline(p) && len(p.GetIsr()) < minISR(p) }
	undersized := func(p *adminv1.Partition) bool { return len(p.GetReplicas()) < wanted }
	staying := xslices.Filter(j.facts.Brokers, func(b *adminv1.Broker) bool { return !j.leaves(b.GetBrokerId()) })
	isActive := func(b *adminv1.Broker) bool { return b.GetState() == adminv1.Node_ACTIVE }
	var down int32          // the broker that explains it
	var steps advice.Advice // in place of f.Remedy
	f := Finding{Severity: Warning}
	switch {
	case t.GetOfflinePartitions() > 0:
		f.Code, f.Severity, f.alike = "PARTITIONS_OFFLINE", Error, "have offline partitions"
		f.Message = fmt.Sprintf("%d of %d partitions of %s are offline%s%s", t.GetOfflinePartitions(), total, name, which(t, offline), j.whyOffline(t))
		down, steps = j.missing(t, offline), j.offlineAdvice(t, offline)
	case slices.ContainsFunc(t.GetPartitions(), below):
		f.Code, f.Severity, f.alike = "PARTITIONS_BELOW_MIN_ISR", Error, "refuse writes with acks=all, since their ISR is below min.insync.replicas"
		first, _ := xslices.Find(t.GetPartitions(), below)
		f.Message = fmt.Sprintf("%d of %d partitions of %s refuse writes with acks=all: their ISR is below min.insync.replicas=%d%s", number(t, below), total, name, minISR(first), which(t, below))
		down = j.missing(t, below)
		steps = j.orHomes(t, advice.Do(advice.StartBroker, "start the brokers that hold the other replicas"))
	case t.GetConfig()["restore.in.progress"] == "true":
		f.Code, f.alike = "TOPIC_RESTORING", "are closed to clients until their restore has ended"
		f.Message = name + " is closed to clients until its restore has ended"
		f.Remedy = "wait for `backup restore`; if it was interrupted, run it again"
	case t.GetUnderReplicatedPartitions() > 0:
		f.Code, f.alike = "PARTITIONS_UNDER_REPLICATED", "have under-replicated partitions"
		f.Message = fmt.Sprintf("%d of %d partitions of %s are under-replicated%s", t.GetUnderReplicatedPartitions(), total, name, which(t, behind))
		down = j.missing(t, behind)
		steps = j.orHomes(t, advice.Say("wait while the replicas catch up"),
			advice.Do(advice.StartBroker, "if it stays so, start the brokers that hold them").If("it stays so"))
	case t.GetUndersizedPartitions() > 0 && j.facts.Brokers != nil && len(staying) < wanted:
		f.Code, f.Severity, f.alike = "TOO_FEW_BROKERS", Info, fmt.Sprintf("have replication factor %d, and the cluster has only %s", wanted, plural.Count(len(staying), "broker"))
		f.Message = name + " has" + strings.TrimPrefix(f.alike, "have")
		steps = do(advice.AddBroker, "add brokers: the replicas follow by themselves")
	case t.GetUndersizedPartitions() > 0:
		f.Code, f.alike = "PARTITIONS_UNDERSIZED", "have fewer replicas than their replication factor"
		f.Message = fmt.Sprintf("%d of %d partitions of %s have fewer replicas than the replication factor of %d%s", t.GetUndersizedPartitions(), total, name, wanted, which(t, undersized))
		f.Remedy = "wait while replicas are added; if it stays so, `brokers list` shows brokers that are not active"
		if idle, ok := xslices.Find(staying, func(b *adminv1.Broker) bool { return !isActive(b) && !b.GetFenced() }); ok {
			f.Remedy = fmt.Sprintf("`brokers activate --broker-id %d` lets one more broker take replicas", idle.GetBrokerId())
		}
	case wanted < internalReplicas && slices.Contains(internalTopics, name) &&
		xslices.Count(staying, isActive) >= internalReplicas:
		f.Code, f.Severity = "INTERNAL_TOPIC_FEW_REPLICAS", Info
		f.Message = fmt.Sprintf("%s has %s, and there are brokers for %d", name, plural.Count(wanted, "replica"), internalReplicas)
		steps = advice.Advice{advice.Run("%s, unless brokers are about to leave",
			"topics", "set-replication", name, fmt.Sprint(internalReplicas), "--wait").If("no broker is about to leave")}
	default:
		return
	}
	if down != 0 {
		f.Cause, f.Remedy = node(down).name, "nothing: it ends when "+broker(down)+" is back"
	} else if steps != nil {
		f.Remedy, f.Steps = steps.String(), steps
	}
	j.add(object{name, Subject{Topic: name}}, f)
}

// offlineAdvice is for a topic with offline partitions. Starting brokers does not help where all of them run.
func (j *judge) offlineAdvice(t *adminv1.Topic, offline func(*adminv1.Partition) bool) advice.Advice {
	dryRun := func(says, condition string) advice.Step {
		return advice.Run(says+", %s says what is left", "topics", "recover", t.GetName(), "--dry-run").If(condition)
	}
	waitsForBroker := func(p *adminv1.Partition) bool {
		return offline(p) && slices.ContainsFunc(p.GetReplicas(), j.facts.isFenced)
	}
	if j.facts.Brokers == nil || number(t, offline) == 0 || number(t, waitsForBroker) > 0 {
		return advice.Advice{
			advice.Do(advice.StartBroker, "start the brokers that hold its replicas"),
			dryRun("If their disks are lost", "their disks are lost"),
		}
	}
	return advice.Advice{
		advice.Run("the brokers of its replicas run, and %s says what each one lacks", "verify", "--topic", t.GetName()),
		advice.Do(advice.RestoreFiles, "repair the disk or put lost files back, and restart that broker"),
		dryRun("If the files are lost for ever", "the files are lost for ever"),
	}
}

// missing is a broker that is down and holds a copy of each of the partitions in question; 0 without one.
func (j *judge) missing(t *adminv1.Topic, is func(*adminv1.Partition) bool) int32 {
	for _, b := range j.facts.Brokers {
		id := b.GetBrokerId()
		without := func(p *adminv1.Partition) bool { return is(p) && !slices.Contains(p.GetReplicas(), id) }
		if b.GetFenced() && !j.leaves(id) && number(t, is) > 0 && !slices.ContainsFunc(t.GetPartitions(), without) {
			return id
		}
	}
	return 0
}

// whyOffline is what the cluster itself says of the first partition without a leader.
func (j *judge) whyOffline(t *adminv1.Topic) string {
	for _, p := range t.GetPartitions() {
		if p.GetLeader() == 0 && p.GetOfflineReason() != "" {
			return ": " + p.GetOfflineReason()
		}
	}
	return ""
}

func number(t *adminv1.Topic, is func(*adminv1.Partition) bool) int {
	return xslices.Count(t.GetPartitions(), is)
}

// partitionsNamed bounds the partitions that one finding names.
const partitionsNamed = 10

// which names the partitions of a finding. Only topics with something wrong have been looked into, and
// of very many not all: then it is empty.
func which(t *adminv1.Topic, is func(*adminv1.Partition) bool) string {
	n := number(t, is)
	if n == 0 {
		return ""
	}
	var names []string
	for _, p := range t.GetPartitions() {
		if is(p) && len(names) < partitionsNamed {
			names = append(names, fmt.Sprint(p.GetIndex()))
		}
	}
	if more := n - len(names); more > 0 {
		names = append(names, fmt.Sprintf("%d more", more))
	}
	return " (" + strings.Join(names, ", ") + ")"
}

// standbyBehind is for how long a standby topic may lack something that is due.
const standbyBehind = time.Minute

// standbys looks for topics that follow others and do not get on.
func (j *judge) standbys() {
	behind := map[string]float64{} // seconds, by topic; several brokers lead its partitions
	for _, n := range j.facts.Nodes {
		for name, seconds := range n.Metrics {
			if topic, ok := strings.CutPrefix(name, `ister_standby_lag_seconds{topic="`); ok && seconds > standbyBehind.Seconds() {
				topic = strings.TrimSuffix(topic, `"}`)
				behind[topic] = max(behind[topic], seconds)
			}
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(behind)) {
		name := j.fullName(topic)
		const hasStopped = "its source is lost for good, or has lost records"
		steps := advice.Advice{
			advice.Run("%s says why", "topics", "standby", name),
			advice.Run("%s lets clients write to it when its source was deleted", "topics", "promote", name).
				If("its source was deleted"),
			advice.Run("If "+hasStopped+", keep what it has with %s", "topics", "promote", name, "--accept-data-loss").
				If(hasStopped).Losing(),
			advice.Say(", or delete it and follow anew, which loses the records that only the standby has").
				If(hasStopped).Losing(),
		}
		j.advise(Warning, "STANDBY_BEHIND", object{name, Subject{Topic: name}}, steps,
			"standby topic %s has lagged behind its source for %s", name, time.Duration(behind[topic]*float64(time.Second)).Truncate(time.Second))
	}
}
