package kafkaops

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/planner"
	"github.com/ister-mq/ister/internal/leaf/atomicfile"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	// planFileVersion is that of Kafka's format.
	planFileVersion = 1
	planFileMax     = 256 << 20
	reasonStale     = "STALE_REVISION"
	planAgain       = "make a new plan with --save"
)

// planFile is a saved plan. It is the JSON that kafka-reassign-partitions takes, which passes over our further keys.
type planFile struct {
	Version   int    `json:"version"`
	ClusterID string `json:"cluster_id"`
	// Kind and Brokers are those of the goal. Its scope has been applied to the partitions.
	Kind       Kind              `json:"kind"`
	Brokers    []int32           `json:"broker_ids,omitempty"`
	TopicIDs   map[string]string `json:"topic_ids"`
	Partitions []savedMove       `json:"partitions,omitempty"`
}

type savedMove struct {
	Topic    string  `json:"topic"`
	Index    *int32  `json:"partition"`
	Replicas []int32 `json:"replicas"`
	From     []int32 `json:"from"`
	// LogDirs is read only to be refused: the directory of each replica is chosen when it moves.
	LogDirs []string `json:"log_dirs,omitempty"`
}

func (m savedMove) move() Move {
	return Move{PartitionID: partitionID{Topic: m.Topic, Index: *m.Index}, From: m.From, To: m.Replicas}
}

func newPlanFile(v *View, goal Goal, moves []Move) planFile {
	f := planFile{
		Version: planFileVersion, ClusterID: v.ClusterID, Kind: goal.Kind, Brokers: goal.Brokers, TopicIDs: map[string]string{},
	}
	byName := func(a, b Move) int { return comparePartitions(a.PartitionID, b.PartitionID) }
	for _, m := range slices.SortedFunc(slices.Values(moves), byName) {
		f.TopicIDs[m.Topic] = v.TopicIDs[m.Topic]
		f.Partitions = append(f.Partitions, savedMove{Topic: m.Topic, Index: &m.Index, Replicas: m.To, From: m.From})
	}
	return f
}

// Save writes the plan into a file for LoadGoal, with one line for each partition.
func (p *Plan) Save(file string) error {
	head := p.file
	head.Partitions = nil
	text, _ := json.MarshalIndent(head, "", "  ") // Strings and numbers always encode.
	lines := xslices.Map(p.file.Partitions, func(m savedMove) string {
		line, _ := json.Marshal(m)
		return "\n    " + string(line)
	})
	text = fmt.Appendf(bytes.TrimSuffix(text, []byte("\n}")), ",\n  \"partitions\": [%s\n  ]\n}\n", strings.Join(lines, ","))
	if err := atomicfile.Write(file, text, 0o644); err != nil {
		return fmt.Errorf("save the plan: %w", err)
	}
	return nil
}

// LoadGoal reads a saved plan, which a person may have edited. The goal is to make exactly its moves.
func LoadGoal(file string) (Goal, error) {
	text, err := userinput.ReadFile(file, planFileMax)
	if err != nil {
		return Goal{}, err
	}
	var f planFile
	if err := json.Unmarshal(text, &f); err != nil {
		if syntax, isSyntax := errors.AsType[*json.SyntaxError](err); isSyntax {
			err = fmt.Errorf("line %d: %w", 1+bytes.Count(text[:syntax.Offset], []byte("\n")), err)
		}
		return Goal{}, fmt.Errorf("%s is no plan in JSON: %w", file, err)
	}
	if err := f.check(); err != nil {
		return Goal{}, fmt.Errorf("%s: %w", file, err)
	}
	canonical, _ := json.Marshal(f) // It has just been decoded.
	digest := sha256.Sum256(canonical)
	return Goal{
		Kind: f.Kind, Brokers: slices.Compact(slices.Sorted(slices.Values(f.Brokers))),
		PlanFile: file, PlanDigest: fmt.Sprintf("%x", digest[:8]), saved: &f,
	}, nil
}

// check judges what needs no cluster.
func (f planFile) check() error {
	switch {
	case f.Version != planFileVersion:
		return fmt.Errorf("got the version %d, expected %d", f.Version, planFileVersion)
	case f.ClusterID == "":
		return errors.New("it has no cluster_id, expected a plan that --save has written")
	case f.Kind != Rebalance && f.Kind != Decommission:
		return fmt.Errorf("got the kind %q, expected %s or %s", f.Kind, Rebalance, Decommission)
	case (f.Kind == Decommission) != (len(f.Brokers) > 0):
		return fmt.Errorf("got the broker_ids %v, expected them for a %s and only for that", f.Brokers, Decommission)
	}
	isSeen := map[partitionID]bool{}
	for i, saved := range f.Partitions {
		if saved.Topic == "" || saved.Index == nil || len(saved.From) == 0 {
			return fmt.Errorf("entry %d of partitions: expected topic, partition, replicas and from", i+1)
		}
		m := saved.move()
		switch {
		case isSeen[m.PartitionID]:
			return fmt.Errorf("%s is listed twice", m)
		case len(m.To) != len(m.From):
			return fmt.Errorf("%s: got %d replicas, expected %d as before", m, len(m.To), len(m.From))
		case len(slices.Compact(slices.Sorted(slices.Values(m.To)))) != len(m.To):
			return fmt.Errorf("%s: got the replicas %v, expected each broker once", m, m.To)
		case len(without(saved.LogDirs, []string{"any"})) > 0:
			return fmt.Errorf(`%s: got the log_dirs %q, expected none or "any"`, m, saved.LogDirs)
		}
		isSeen[m.PartitionID] = true
	}
	return nil
}

// checkCluster refuses another cluster, and topics that were made again.
func (f planFile) checkCluster(v *View) error {
	if f.ClusterID != v.ClusterID {
		return refuse(adminv1.Refusal_PRECONDITION, "WRONG_CLUSTER",
			fmt.Sprintf("the plan is for the cluster %s, and this is %s", f.ClusterID, v.ClusterID),
			"check the address, or "+planAgain)
	}
	for _, m := range f.Partitions {
		if then, now := f.TopicIDs[m.Topic], v.TopicIDs[m.Topic]; then != "" && now != "" && then != now {
			return refuse(adminv1.Refusal_STALE, reasonStale,
				"the topic "+m.Topic+" has been deleted and made again since the plan", planAgain)
		}
	}
	return nil
}

// left returns the moves that are still to be made in a cluster, whose moves under way count as done. One that cannot be
// made is an error among the findings.
func (f planFile) left(v *View, c planner.Cluster) planner.Plan {
	var moves []Move
	var found findings
	var gone []string
	problems := map[problem][]string{}
	room := maps.Clone(c.Rooms)
	for _, saved := range f.Partitions {
		m := saved.move()
		p := find(c.Partitions, m.PartitionID)
		if p == nil {
			gone = append(gone, m.String())
			continue
		}
		isLedWell := p.Leader == m.To[0] || !slices.Contains(p.ISR, m.To[0])
		if slices.Equal(p.Replicas, m.To) && isLedWell {
			continue
		}
		// A move that was cancelled may have left its replicas in another order.
		why := problem{}
		if !isSameSet(p.Replicas, m.From) && !isSameSet(p.Replicas, m.To) {
			why = problem{reasonStale, "have other replicas than at the time of the plan"}
		}
		m.From = p.Replicas
		if why = cmp.Or(why, obstacle(v, c, m, p, room)); why != (problem{}) {
			problems[why] = append(problems[why], m.String())
			continue
		}
		moves = append(moves, m)
	}
	byWords := func(a, b problem) int { return strings.Compare(a.words, b.words) }
	for _, why := range slices.SortedFunc(maps.Keys(problems), byWords) {
		found.add(SeverityError, why.code, "plan", "these partitions "+why.words+": "+some(problems[why]),
			"take their lines out of the file, or "+planAgain)
	}
	if len(gone) > 0 {
		found.add(SeverityWarning, "TOPIC_NOT_FOUND", "plan", "these partitions do not exist, and are left out: "+some(gone), "")
	}
	return planner.Plan{Moves: moves, Findings: found}
}

// problem is why saved moves cannot be made. The zero value is none.
type problem struct{ code, words string }

// obstacle holds a saved move to the hard goals of the planner, and takes the room that it needs.
func obstacle(v *View, c planner.Cluster, m Move, p *planner.Partition, room map[int32][]int64) problem {
	isLeaving := func(id int32) bool {
		return slices.ContainsFunc(c.Brokers, func(b planner.Broker) bool { return b.ID == id && b.Leaving })
	}
	arrivals := adding(m)
	switch {
	case len(arrivals) > 0 && p.Leader < 0:
		return problem{reasonNotInSync, "have no leader to copy from"}
	case slices.ContainsFunc(arrivals, v.isDown):
		return problem{reasonUnreachable, "would go to a broker that is down or unknown"}
	case v.isBarred(m) || slices.ContainsFunc(arrivals, isLeaving) || slices.ContainsFunc(arrivals, v.isClosed):
		return problem{"NODE_STATE_CONFLICT", "would be on a broker that is cordoned or leaves"}
	case v.racks(m.To) < v.racks(m.From) && !slices.ContainsFunc(without(m.From, m.To), v.isDown):
		return problem{"NO_PLACEMENT", "would be on fewer racks"}
	}
	for _, id := range arrivals {
		if len(room[id]) == 0 {
			continue
		}
		left, fits := takeRoom(room[id], p.Bytes)
		if !fits {
			return problem{"DISK_FULL", fmt.Sprintf("would fill a log directory of broker %d beyond %d %%", id, fillPercentMax)}
		}
		room[id] = left
	}
	return problem{}
}
