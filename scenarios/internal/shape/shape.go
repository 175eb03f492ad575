package shape

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/ister-mq/ister/admin/kafkaops"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// The limits of a shape. Two cores carry them with one more broker, also if each broker is a JVM.
const (
	brokersMax = 4
	// namedTopicsMax topics keep their names. The others are merged into one for each replication factor.
	namedTopicsMax = 10
	// partitionsMax is exceeded only by the partitions that small topics keep.
	partitionsMax = 100

	recordsPerSecondMax = 1000
	bytesPerSecondMax   = 1 << 20
	// recordsPerSecondMin gives each window of the objective records to judge.
	recordsPerSecondMin = 20
	// recordBytesMax leaves room in a batch of Kafka's default size.
	recordBytesMax = 900_000

	storedBytesMax = 64 << 20

	groupsMax  = 3
	membersMax = 3
)

// Shape is a cluster that fits one small machine.
type Shape struct {
	Brokers int
	// Racks has the rack of each broker, or is empty.
	Racks  []string
	Topics []Topic
	// GroupKinds has an entry for each group. Each group has Members members, and reads every topic.
	GroupKinds []string
	Members    int

	// The figures of the surveyed cluster were divided by these. Only TrafficFactor may be below 1.
	PartitionFactor, TrafficFactor, StoredFactor float64

	survey *kafkaops.Survey
	// original sums up the surveyed topics, with the guesses for what is unknown.
	original totals
	// notes say where the shape differs from the cluster by more than its factors.
	notes []string
}

// Of scales a survey that has at least one broker and one topic.
func Of(survey *kafkaops.Survey) *Shape {
	s := &Shape{survey: survey}
	topics := guessUnknown(survey.Topics)
	s.original = totalsOf(topics)
	s.chooseBrokers(topics)
	s.chooseGroups(topics)
	s.Topics = s.merge(s.capReplication(topics))
	s.scalePartitions()
	s.scaleTraffic()
	s.scaleStored()
	if survey.InternalTopics > 0 {
		s.note("It leaves out %s.", plural.Count(survey.InternalTopics, "internal topic"))
	}
	return s
}

func (s *Shape) note(format string, args ...any) {
	s.notes = append(s.notes, fmt.Sprintf(format, args...))
}

// chooseBrokers keeps a small cluster as it is. A larger one gets equal racks, unless its replicas need more brokers.
func (s *Shape) chooseBrokers(topics []Topic) {
	racks := s.survey.Racks
	if without := xslices.Count(racks, func(rack string) bool { return rack == "" }); without > 0 {
		if without < len(racks) {
			s.note("It has no racks, since %s of the cluster show none.", plural.Count(without, "broker"))
		}
		s.Brokers = min(len(racks), brokersMax)
		return
	}
	racks = xslices.Map(racks, text.Line) // A rack is given to its broker as a flag.
	if len(racks) <= brokersMax {
		s.Brokers, s.Racks = len(racks), racks
		return
	}
	names := mostFrequent(racks)
	names = names[:min(len(names), brokersMax)]
	s.Brokers = brokersMax - brokersMax%len(names)
	for _, t := range topics {
		s.Brokers = max(s.Brokers, min(t.ReplicationFactor, brokersMax))
	}
	for i := range s.Brokers {
		s.Racks = append(s.Racks, names[i%len(names)])
	}
}

// mostFrequent returns each word once: by how often it occurs, and then by the alphabet.
func mostFrequent(words []string) []string {
	counts := map[string]int{}
	for _, word := range words {
		counts[word]++
	}
	distinct := slices.Sorted(maps.Keys(counts))
	slices.SortStableFunc(distinct, func(a, b string) int { return counts[b] - counts[a] })
	return distinct
}

// roundFactor returns the least of ..., 0.5, 1, 2, 5, 10, 20, ... that is not below least, which is positive.
func roundFactor(least float64) float64 {
	power := math.Pow10(int(math.Floor(math.Log10(least))))
	for _, digit := range []float64{1, 2, 5} {
		if digit*power >= least {
			return digit * power
		}
	}
	return 10 * power
}
