package shape

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// joinSteps use the verbs that Apache Kafka has too, which broker.join is not.
const joinSteps = `  - run.wait: 5s
  - id: joiner
    title: Start one more broker
    broker.start:
    timeout: 2m
  - id: admitted
    cluster.add_node: {address: "${joiner.admin}"}
    feature: admission
  - broker.activate: {node_id: "${admitted.node_id}"}
  - id: rebalance
    title: Move its share to it
    brokers.rebalance:
    timeout: 5m
  - cluster.status:
    until: under_replicated == 0
  - id: objective
    when: rebalance.replica_moves >= 1
    load.objective: {step: rebalance, window: 5s, p99_ms: "${params.p99_ms}", lag_ms: 5000, rate_share: 0.99}

# The runner also fails the run if a record is lost, duplicated or out of order.
criteria:
  - {title: seconds of the rebalance that missed the objective, that: objective.missed_seconds == 0, timed: true}
guards:
  - {title: the rebalance moved replicas, that: rebalance.replica_moves >= 1}
`

// File is the text of the scenario with an id. origin says which cluster was surveyed, and when.
func (s *Shape) File(id, origin string) string {
	var b strings.Builder
	line := func(format string, args ...any) { _, _ = fmt.Fprintf(&b, format+"\n", args...) } // A Builder never fails.

	busiest := slices.Max(xslices.Map(s.Topics, func(t Topic) float64 { return t.RecordsPerSecond }))

	line("apiVersion: scenario/v1")
	line("id: %s", scalar(id))
	line("title: A broker joins a cluster of this shape under its load")
	line("\n# The shape of %s.\n#", text.Line(origin))
	for _, summary := range s.Summary() {
		line("# %s", summary)
	}
	line("\nparams:")
	line("  rate: %s # records per second on a topic of weight 1", decimal(busiest))
	line("  p99_ms: 1000")

	line("\ncluster:\n  brokers: %d", s.Brokers)
	if len(s.Racks) > 0 {
		line("  racks: %s", list(s.Racks))
	}
	line("topics:")
	for _, t := range s.Topics {
		line("  %s: {partitions: %d, replication_factor: %d}", scalar(t.Name), t.Partitions, t.ReplicationFactor)
	}
	line("load:\n  rate: ${params.rate}\n  per_topic:")
	for _, t := range s.Topics {
		traffic := "weight: " + decimal(t.RecordsPerSecond/busiest)
		if t.RecordsPerSecond > 0 {
			traffic += fmt.Sprintf(", size: %.0f", t.RecordBytes)
		}
		line("    %s: {%s, stored_bytes: %.0f}%s", scalar(t.Name), traffic, t.StoredBytes, t.comment())
	}

	line("\nsteps:")
	if len(s.GroupKinds) > 0 {
		line("  - groups.start: {kinds: %s, members: %d}", list(s.GroupKinds), s.Members)
		line("  - groups.wait # until they have read the stored bytes")
	}
	return b.String() + joinSteps
}

func (t Topic) comment() string {
	var remarks []string
	if t.merged > 0 {
		remarks = append(remarks, fmt.Sprint(t.merged, " topics"))
	}
	if t.RecordsPerSecond == 0 {
		remarks = append(remarks, "idle")
	}
	if len(t.guessed) > 0 {
		remarks = append(remarks, "guessed: "+strings.Join(t.guessed, ", "))
	}
	if len(remarks) == 0 {
		return ""
	}
	return " # " + strings.Join(remarks, "; ")
}

var (
	plainName = regexp.MustCompile(`^[A-Za-z][\w.-]*$`)
	yamlWord  = regexp.MustCompile(`(?i)^(true|false|null|yes|no|on|off|y|n)$`)
)

// scalar writes a name so that neither YAML nor the scenario language reads it as anything but text.
func scalar(name string) string {
	if plainName.MatchString(name) && !yamlWord.MatchString(name) {
		return name
	}
	return strconv.Quote(spec.Literal(name))
}

func list(names []string) string { return "[" + strings.Join(xslices.Map(names, scalar), ", ") + "]" }
