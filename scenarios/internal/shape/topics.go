package shape

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/ister-mq/ister/admin/kafkaops"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// What is assumed of a topic if no topic at all has told.
const (
	recordsPerSecondGuess = 10
	recordBytesGuess      = 1000
	storedBytesGuess      = 1 << 20
)

// The figures of a topic, as the file names those that are guessed.
const (
	guessedRate   = "rate"
	guessedSize   = "size"
	guessedStored = "stored bytes"
)

// namesShown is how many topics a note names.
const namesShown = 3

// Topic is a topic of a shape. None of its figures is unmeasured.
type Topic struct {
	kafkaops.SurveyedTopic
	// merged counts the topics that it stands for, if they are several.
	merged int
	// guessed names the figures that the cluster has not told.
	guessed []string
}

type totals struct {
	partitions                       int
	recordsPerSecond, bytesPerSecond float64
	storedBytes                      float64
	// guessed has the figures that are a guess for any of the topics.
	guessed map[string]bool
}

func totalsOf(topics []Topic) totals {
	sum := totals{guessed: map[string]bool{}}
	for _, t := range topics {
		for _, figure := range t.guessed {
			sum.guessed[figure] = true
		}
		sum.partitions += t.Partitions
		sum.recordsPerSecond += t.RecordsPerSecond
		sum.bytesPerSecond += t.bytesPerSecond()
		sum.storedBytes += t.StoredBytes
	}
	return sum
}

func (t Topic) bytesPerSecond() float64 { return t.RecordsPerSecond * t.RecordBytes }

// guessUnknown takes the mean of the other topics for a figure that is unknown, since zero would make the rehearsal
// easier than the real thing.
func guessUnknown(surveyed []kafkaops.SurveyedTopic) []Topic {
	topics := xslices.Map(surveyed, func(t kafkaops.SurveyedTopic) Topic { return Topic{SurveyedTopic: t} })
	guess := func(name string, fallback float64, figureOf func(*Topic) *float64) {
		var sum, count float64
		for i := range topics {
			if figure := *figureOf(&topics[i]); figure != kafkaops.Unmeasured {
				sum += figure
				count++
			}
		}
		for i := range topics {
			if figure := figureOf(&topics[i]); *figure == kafkaops.Unmeasured {
				*figure = cmp.Or(sum/max(count, 1), fallback)
				topics[i].guessed = append(topics[i].guessed, name)
			}
		}
	}
	guess(guessedRate, recordsPerSecondGuess, func(t *Topic) *float64 { return &t.RecordsPerSecond })
	guess(guessedSize, recordBytesGuess, func(t *Topic) *float64 { return &t.RecordBytes })
	guess(guessedStored, storedBytesGuess, func(t *Topic) *float64 { return &t.StoredBytes })
	for i, t := range topics {
		if t.RecordsPerSecond == 0 { // An idle topic has no record whose size could be wrong.
			topics[i].guessed = xslices.Filter(t.guessed, func(figure string) bool { return figure != guessedSize })
		}
	}
	return topics
}

func (s *Shape) capReplication(topics []Topic) []Topic {
	var capped []string
	for i, t := range topics {
		if t.ReplicationFactor > s.Brokers {
			topics[i].ReplicationFactor = s.Brokers
			capped = append(capped, t.Name)
		}
	}
	if len(capped) > 0 {
		s.note("The replication factor of %s is lowered to %d.", plural.Few(capped, namesShown), s.Brokers)
	}
	return topics
}

// merge keeps the topics with the largest share of the records, the bytes or the stored bytes, and sums up the others.
func (s *Shape) merge(topics []Topic) []Topic {
	share := func(t Topic) float64 {
		all := s.original
		return max(
			t.RecordsPerSecond/cmp.Or(all.recordsPerSecond, 1),
			t.bytesPerSecond()/cmp.Or(all.bytesPerSecond, 1),
			t.StoredBytes/cmp.Or(all.storedBytes, 1),
		)
	}
	slices.SortStableFunc(topics, func(a, b Topic) int { return cmp.Compare(share(b), share(a)) })
	kept := slices.Clone(topics[:min(len(topics), namedTopicsMax)])
	others := map[int][]Topic{}
	for _, t := range topics[len(kept):] {
		others[t.ReplicationFactor] = append(others[t.ReplicationFactor], t)
	}
	for _, replicas := range slices.Sorted(maps.Keys(others)) {
		if len(others[replicas]) == 1 {
			kept = append(kept, others[replicas][0])
			continue
		}
		name := fmt.Sprintf("others-rf%d", replicas)
		for slices.ContainsFunc(topics, func(t Topic) bool { return t.Name == name }) {
			name += "-merged"
		}
		kept = append(kept, sumOf(name, others[replicas]))
		s.note("%s stands for %d small topics.", name, len(others[replicas]))
	}
	return kept
}

// sumOf takes topics of one replication factor.
func sumOf(name string, topics []Topic) Topic {
	sum := totalsOf(topics)
	t := Topic{merged: len(topics), guessed: slices.Sorted(maps.Keys(sum.guessed))}
	t.SurveyedTopic = kafkaops.SurveyedTopic{
		Name: name, Partitions: sum.partitions, ReplicationFactor: topics[0].ReplicationFactor,
		RecordsPerSecond: sum.recordsPerSecond, RecordBytes: topics[0].RecordBytes, StoredBytes: sum.storedBytes,
	}
	if sum.recordsPerSecond > 0 {
		t.RecordBytes = sum.bytesPerSecond / sum.recordsPerSecond
	}
	return t
}

// scalePartitions leaves a topic a partition for each broker, the new one included, if it had as many. With fewer, a
// topic that the cluster spreads would be a hot partition here.
func (s *Shape) scalePartitions() {
	s.PartitionFactor = roundFactor(max(1, float64(s.original.partitions)/partitionsMax))
	for i, t := range s.Topics {
		scaled := int(math.Round(float64(t.Partitions) / s.PartitionFactor))
		s.Topics[i].Partitions = max(scaled, min(t.Partitions, s.Brokers+1))
	}
}

// scaleTraffic divides the rates, and keeps the sizes of records.
func (s *Shape) scaleTraffic() {
	var capped []string
	for i, t := range s.Topics {
		if t.RecordBytes > recordBytesMax {
			capped = append(capped, t.Name)
		}
		s.Topics[i].RecordBytes = min(max(1, math.Round(t.RecordBytes)), recordBytesMax)
	}
	if len(capped) > 0 {
		s.note("The records of %s are cut to %d bytes.", plural.Few(capped, namesShown), recordBytesMax)
	}
	if s.original.recordsPerSecond == 0 {
		s.note("No topic got a record during the sample, so all get the same rate.")
		for i := range s.Topics {
			s.Topics[i].RecordsPerSecond = recordsPerSecondGuess
		}
	}
	sum := totalsOf(s.Topics)
	toFit := max(sum.recordsPerSecond/recordsPerSecondMax, sum.bytesPerSecond/bytesPerSecondMax)
	toJudge := min(1, sum.recordsPerSecond/recordsPerSecondMin)
	s.TrafficFactor = roundFactor(max(toFit, toJudge))
	for i := range s.Topics {
		s.Topics[i].RecordsPerSecond /= s.TrafficFactor
	}
}

// scaleStored has a factor of its own: a week of traffic would not fit at the factor of the traffic.
func (s *Shape) scaleStored() {
	s.StoredFactor = roundFactor(max(1, s.original.storedBytes/storedBytesMax))
	for i, t := range s.Topics {
		s.Topics[i].StoredBytes = math.Ceil(t.StoredBytes / s.StoredFactor)
	}
}
