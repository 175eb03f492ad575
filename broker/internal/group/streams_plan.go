package group

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/ister-mq/ister/internal/leaf/plural"
)

// StatusCode says why a member gets no tasks, or what else it has to know. The numbers are the protocol's.
type StatusCode int8

// The status codes.
const (
	StaleTopology         StatusCode = 0
	MissingSourceTopics   StatusCode = 1
	IncorrectPartitions   StatusCode = 2
	MissingInternalTopics StatusCode = 3
	ShutdownApplication   StatusCode = 4
	AssignmentDelayed     StatusCode = 5
	MissingClientTags     StatusCode = 6
)

// StreamsStatus is a code with a sentence for the client's log.
type StreamsStatus struct {
	Code   StatusCode
	Detail string
}

// tasksMax bounds the active tasks of a group.
const tasksMax = 100_000

// topologyPlan is the tasks and internal topics that a topology needs, given the cluster's topics at one moment.
type topologyPlan struct {
	// Problem says why there are no tasks. It is nil when the plan is ready.
	Problem *StreamsStatus
	// Missing are the internal topics to create, with their partitions, sorted by name.
	Missing []InternalTopic
	// Tasks is how many tasks each subtopology has, by its id. It is empty unless the plan is ready.
	Tasks map[string]int32
}

// IsReady reports that every topic is there with the right partitions, so that tasks can be assigned.
func (p *topologyPlan) IsReady() bool { return p.Problem == nil }

// Has reports whether a task exists.
func (p *topologyPlan) Has(t Task) bool {
	return t.Partition >= 0 && t.Partition < p.Tasks[t.Subtopology]
}

func planWithProblem(code StatusCode, format string, args ...any) topologyPlan {
	return topologyPlan{Problem: &StreamsStatus{code, fmt.Sprintf(format, args...)}}
}

// plan derives the internal topics and the tasks of a valid topology. existing returns a topic's number of partitions,
// or 0 if the topic does not exist.
func (t *Topology) plan(existing func(topic string) int32) topologyPlan {
	absent := slices.DeleteFunc(t.Sources(), func(topic string) bool { return existing(topic) > 0 })
	if len(absent) > 0 {
		return planWithProblem(MissingSourceTopics, "Source topics %s are missing.", SummarizeTopics(absent))
	}
	wanted := t.repartitionCounts(existing)
	partitions := func(topic string) int32 { return cmp.Or(existing(topic), wanted[topic]) }
	for i := range t.Subtopologies {
		if unequal := t.Subtopologies[i].copartition(wanted, partitions); unequal != "" {
			return planWithProblem(IncorrectPartitions,
				"Topics that are joined need the same number of partitions: %s.", unequal)
		}
	}
	tasks, total, missing := map[string]int32{}, 0, map[string]InternalTopic{}
	for _, sub := range t.Subtopologies {
		for _, topic := range sub.Inputs() {
			tasks[sub.ID] = max(tasks[sub.ID], partitions(topic))
		}
		total += int(tasks[sub.ID])
		for i, topic := range slices.Concat(sub.RepartitionSources, sub.Changelogs) {
			if topic.Partitions = tasks[sub.ID]; i < len(sub.RepartitionSources) {
				topic.Partitions = wanted[topic.Name]
			}
			if has := existing(topic.Name); has == 0 {
				missing[topic.Name] = topic
			} else if has != topic.Partitions {
				return planWithProblem(IncorrectPartitions,
					"Internal topic %s has %d partitions, expected %d. Reset the application, or add partitions.",
					topic.Name, has, topic.Partitions)
			}
		}
	}
	if total > tasksMax {
		return planWithProblem(IncorrectPartitions, "The topics make %d tasks, at most %d are allowed.", total, tasksMax)
	}
	if len(missing) == 0 {
		return topologyPlan{Tasks: tasks}
	}
	sorted := slices.Sorted(maps.Keys(missing))
	p := planWithProblem(MissingInternalTopics, "Internal topics are missing: %s", SummarizeTopics(sorted))
	for _, name := range sorted {
		p.Missing = append(p.Missing, missing[name])
	}
	return p
}

// repartitionCounts gives each repartition topic the partitions that it asks for, or else as many as the largest input
// of a subtopology that writes to it. Topics that no source topic leads to are left out.
func (t *Topology) repartitionCounts(existing func(topic string) int32) map[string]int32 {
	counts := map[string]int32{}
	for _, sub := range t.Subtopologies {
		for _, topic := range sub.RepartitionSources {
			if topic.Partitions > 0 {
				counts[topic.Name] = topic.Partitions
			}
		}
	}
	resolve := func(sub Subtopology) bool {
		largest := int32(0)
		for _, topic := range sub.Sources {
			largest = max(largest, existing(topic))
		}
		for _, topic := range sub.RepartitionSources {
			largest = max(largest, counts[topic.Name])
		}
		for _, sink := range sub.RepartitionSinks {
			counts[sink] = cmp.Or(counts[sink], largest)
		}
		return largest > 0
	}
	pending := slices.Clone(t.Subtopologies)
	for before := -1; before != len(pending); {
		before = len(pending)
		pending = slices.DeleteFunc(pending, resolve)
	}
	return counts
}

// copartition sizes the repartition topics of each copartition group like the group's topics of fixed size. Those are
// the source topics, and the repartition topics that ask for a number of partitions. If the fixed sizes differ, it
// returns a list of them.
func (s *Subtopology) copartition(wanted map[string]int32, partitions func(string) int32) (unequal string) {
	for _, group := range s.Copartitions {
		var given []string
		size := int32(0)
		for _, i := range group.Sources {
			given = append(given, s.Sources[i])
		}
		for _, i := range group.RepartitionSources {
			topic := s.RepartitionSources[i]
			if size = max(size, partitions(topic.Name)); topic.Partitions > 0 {
				given = append(given, topic.Name)
			}
		}
		if len(given) > 0 {
			size = partitions(given[0])
		}
		if i := slices.IndexFunc(given, func(topic string) bool { return partitions(topic) != size }); i >= 0 {
			return fmt.Sprintf("%s has %d, %s has %d", given[0], size, given[i], partitions(given[i]))
		}
		for _, i := range group.RepartitionSources {
			if topic := s.RepartitionSources[i]; topic.Partitions == 0 {
				wanted[topic.Name] = size
			}
		}
	}
	return ""
}

// SummarizeTopics names the first few of a list of topics.
func SummarizeTopics(topics []string) string { return plural.Few(topics, 3) }
