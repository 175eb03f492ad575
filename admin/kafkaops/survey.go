package kafkaops

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/broker/planner"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Unmeasured stands for a figure of a survey that the cluster has not told.
const Unmeasured = -1

// surveyIntervals is the number of parts of a sample. A log that shrinks spoils only one of them.
const surveyIntervals = 4

// Survey is the size and the traffic of a cluster.
type Survey struct {
	// Racks has an entry for each broker, which is "" for one without a rack.
	Racks []string
	// Topics are sorted by name. The internal ones are only counted.
	Topics         []SurveyedTopic
	InternalTopics int
	// Groups are the consumer groups that have members.
	Groups []SurveyedGroup
	// Unknown says, in one sentence each, what the cluster has not told and why.
	Unknown []string
}

// SurveyedTopic is a topic of a survey. A partition that was not measured counts as the mean of the others.
type SurveyedTopic struct {
	Name                          string
	Partitions, ReplicationFactor int
	// RecordsPerSecond is the rate during the sample, or Unmeasured.
	RecordsPerSecond float64
	// RecordBytes is what a record adds to the log, after compression. It is Unmeasured for an idle topic too.
	RecordBytes float64
	// StoredBytes is the size of one replica of every partition, without the remote tier, or Unmeasured.
	StoredBytes float64
}

// Survey watches the cluster for the time of sample. It reads only metadata, offsets and the sizes of logs, so it
// fetches no record, and it also works on Ister.
func (c *Cluster) Survey(ctx context.Context, sample time.Duration) (*Survey, error) {
	v := newView()
	if err := c.kafka.readBrokers(ctx, v, []string{}); err != nil {
		return nil, err
	}
	mayHideTopics, err := c.kafka.mayHideTopics(ctx)
	if err != nil {
		return nil, err
	}
	s := &Survey{}
	if mayHideTopics {
		s.unknown("any topics that the user may not see", lacks(aclDescribeTopics).Message)
	}
	groups, unknownGroups := c.kafka.surveyGroups(ctx, v)

	logs := logGrowths{}
	v, err = c.kafka.sampleLogs(ctx, logs)
	for i := 0; i < surveyIntervals && err == nil; i++ {
		// The pause counts from the answers, so that slow brokers lengthen the sample and never shorten it.
		if err = sleep.For(ctx, sample/surveyIntervals); err == nil {
			v, err = c.kafka.sampleLogs(ctx, logs)
		}
	}
	if err != nil {
		return nil, err
	}
	if len(unknownGroups) > 0 { // A rebalance or an election may be over by now.
		groups, unknownGroups = c.kafka.surveyGroups(ctx, v)
	}
	s.Groups = groups
	s.Unknown = append(s.Unknown, unknownGroups...)
	s.Racks = xslices.Map(v.Brokers, func(b planner.Broker) string { return b.Rack })
	s.addTopics(v, logs)
	return s, ctx.Err()
}

func (s *Survey) unknown(what, why string) { s.Unknown = append(s.Unknown, what+": "+why) }

// isInternal reports a topic of the brokers, of a schema registry, of Confluent's tools, or of an operation of ours.
func isInternal(topic string) bool {
	isReserved := strings.HasPrefix(topic, "__") || strings.HasPrefix(topic, "_confluent") || topic == "_schemas"
	return isReserved || isTransient(topic)
}

// addTopics takes the topics of the last view.
func (s *Survey) addTopics(v *View, logs logGrowths) {
	var noRate, noStored, noRecordBytes []string
	for _, partitions := range v.byTopic() {
		name := partitions[0].Topic
		if isInternal(name) {
			s.InternalTopics++
			continue
		}
		topic, rated, sized := logs.topic(partitions)
		s.Topics = append(s.Topics, topic)
		if rated < topic.Partitions {
			noRate = append(noRate, name)
		}
		if sized < topic.Partitions {
			noStored = append(noStored, name)
		} else if topic.RecordsPerSecond > 0 && topic.RecordBytes == Unmeasured {
			noRecordBytes = append(noRecordBytes, name)
		}
	}
	if len(noRate) > 0 {
		s.unknown("the rate of "+some(noRate), "a partition is new, or no leader has told its offsets")
	}
	if len(noStored) > 0 {
		s.unknown("the stored bytes and the record size of "+some(noStored), v.whyNoLogSizes())
	}
	if len(noRecordBytes) > 0 {
		s.unknown("the record size of "+some(noRecordBytes),
			"retention, compaction or a new leader has hidden how the logs grew; take a longer sample")
	}
}

func (v *View) whyNoLogSizes() string {
	for _, id := range slices.Sorted(maps.Keys(v.silent)) {
		if client.IsReason(v.silent[id], reasonDenied) {
			return lacks(aclDescribe).Message
		}
	}
	return "no leader has told the size of a partition's log"
}
