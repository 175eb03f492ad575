package verb

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

type damageInputs struct {
	Broker    string `json:"broker" default:"follower" doc:"name or role of one broker or several"`
	Topic     string `json:"topic" doc:"default: the first topic of the run"`
	Partition int64  `json:"partition" default:"0" min:"-1" doc:"-1: every partition that the broker has"`
	How       string `json:"how" default:"lose" enum:"lose|cut|flip" doc:"lose deletes each file, cut truncates it to half, flip inverts a byte in its middle"`
	Files     string `json:"files" default:"all" enum:"all|oldest|newest|index|producers|checkpoint" doc:"all: the directory, or every segment for cut and flip; oldest, newest: those segments. Set segment.bytes to 16KiB to get several quickly"`
	Count     int64  `json:"count" default:"1" min:"1" doc:"how many of the oldest or newest"`
}

type damageOutputs struct {
	Broker   string   `json:"broker" doc:"name of the broker, or comma-separated names"`
	Damaged  bool     `json:"damaged" doc:"each of the brokers had such files, and they were not empty"`
	Why      string   `json:"why" doc:"why not"`
	Files    []string `json:"files" doc:"the files that were hit, each as BROKER/PARTITION/NAME"`
	Segments int64    `json:"segments" doc:"segments with records that those replicas had before"`
	Back     bool     `json:"back" doc:"the brokers that ran are back, as for broker.restart"`
	Says     string   `json:"says" doc:"why a broker is not back"`
}

// segmentHeaderBytes is the size of an Ister segment without records. Apache Kafka's have no header.
const segmentHeaderBytes = 128

// suffixesOf are the ends of the names of a replica's other files, in Ister and in Apache Kafka.
var suffixesOf = map[string][]string{
	"index": {".index", ".timeindex"}, "producers": {".producers", ".snapshot"}, "checkpoint": {"checkpoint"},
}

func init() {
	define(meta{
		name: "replica.damage", main: "broker", core: true, risk: spec.Destructive, disturbs: true,
		needs: []setups.Ability{setups.AbilityDamage, setups.AbilityStop, setups.AbilityStart},
		doc: "Delete or corrupt files of a replica, as a failing disk or a careless clean-up does. A running " +
			"broker is stopped first, and started again afterwards.",
		command: "<stop {broker}, {how} files ({files}) in its directory of partition {partition}, and start it>",
		note:    "{broker}, damaged {damaged}, segments {segments}",
		done:    outcomes{isTrue("damaged", "why"), waited(isTrue("back", "says"))},
	}, damageReplicas, nil)
}

func damageReplicas(ctx context.Context, env *ProcessEnv, in damageInputs) (damageOutputs, error) {
	out := damageOutputs{Broker: in.Broker, Files: []string{}}
	stored, ok := setups.As[setups.Stored](env.Cluster)
	if !ok {
		return out, &EnvironmentError{errors.New("the files of this setup's brokers are out of reach: use the setup process")}
	}
	names, err := env.brokersNamed(in.Broker)
	if err != nil {
		return out, err
	}
	replicas, err := replicasMeant(ctx, env.ClusterEnv, in)
	if err != nil {
		return out, err
	}
	// A broker that runs would go on with the files that it has open, and write some anew when it stops.
	running := xslices.Filter(names, env.runs)
	if err := env.shutDown(ctx, running); err != nil {
		return out, err
	}
	err = env.hitInTurn(ctx, func() error {
		for _, name := range names {
			if err := out.damageOn(stored, name, replicas, in); err != nil {
				return fmt.Errorf("damage files of %s: %w", name, err)
			}
		}
		return nil
	})
	out.Damaged = err == nil && out.Why == ""
	back, startErr := env.bringBack(ctx, running, returnWait, true)
	out.Back, out.Says = back.Back, back.Says
	return out, errors.Join(err, startErr)
}

// replicasMeant lists the partitions that the inputs mean. A cluster that cannot be asked has the topic as it was last
// seen.
func replicasMeant(ctx context.Context, env *ClusterEnv, in damageInputs) (replicas []setups.Replica, err error) {
	if in.Topic == "" {
		if in.Topic, err = env.firstTopic(); err != nil {
			return nil, err
		}
	}
	look, cancel := context.WithTimeout(ctx, roleLookWait)
	defer cancel()
	layout, err := layoutOf(look, env, in.Topic)
	if _, isBad := errors.AsType[*badInput](err); isBad {
		return nil, err
	}
	if err == nil {
		env.noteLayout(in.Topic, layout)
	}
	env.mu.Lock()
	layout, isKnown := env.layouts[kafkaName(in.Topic)]
	env.mu.Unlock()
	if !isKnown {
		return nil, fmt.Errorf("describe topic %s: %w", in.Topic, err)
	}
	if int(in.Partition) >= len(layout.partitions) {
		return nil, noPartition(in.Topic, int(in.Partition), len(layout.partitions))
	}
	for partition := range layout.partitions {
		if in.Partition < 0 || partition == int(in.Partition) {
			replicas = append(replicas, setups.Replica{Topic: kafkaName(in.Topic), TopicID: layout.id, Partition: partition})
		}
	}
	return replicas, nil
}

func (e *ClusterEnv) noteLayout(topic string, layout topicLayout) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.layouts == nil {
		e.layouts = map[string]topicLayout{}
	}
	e.layouts[kafkaName(topic)] = layout
}

// damageOn damages one broker's replicas, and notes what that hit.
func (out *damageOutputs) damageOn(stored setups.Stored, name string, replicas []setups.Replica, in damageInputs) error {
	before, hasReplica := len(out.Files), false
	for _, replica := range replicas {
		dir, err := stored.ReplicaDir(name, replica)
		if err != nil {
			return err
		}
		hit, segments, err := damageDir(dir, in)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		hasReplica = true
		out.Segments += int64(segments)
		for _, file := range hit {
			out.Files = append(out.Files, fmt.Sprintf("%s/%d/%s", name, replica.Partition, file))
		}
	}
	switch {
	case len(out.Files) > before:
	case hasReplica:
		out.Why = fmt.Sprintf("%s has no such file (%s) with anything in it: write more records first", name, in.Files)
	default:
		out.Why = fmt.Sprintf("%s has no such replica of %s: name it by the role leader or follower", name, replicas[0].Topic)
	}
	return nil
}

// damageDir damages the files of one replica. It returns their names, and how many segments had records.
func damageDir(dir string, in damageInputs) (hit []string, segmentCount int, err error) {
	entries, err := os.ReadDir(dir) // It sorts by name, and segments are named by their first offset.
	if err != nil {
		return nil, 0, err
	}
	var segments, others []fs.FileInfo
	for _, entry := range entries {
		info, err := entry.Info()
		if err != nil {
			return nil, 0, err
		}
		hasSuffix := func(suffix string) bool { return strings.HasSuffix(info.Name(), suffix) }
		if hasSuffix(".log") && info.Size() > segmentHeaderBytes {
			segments = append(segments, info)
		} else if slices.ContainsFunc(suffixesOf[in.Files], hasSuffix) && info.Size() > 0 {
			others = append(others, info)
		}
	}
	chosen, header := segments, int64(segmentHeaderBytes)
	switch count := min(int(in.Count), len(segments)); in.Files {
	case "all":
	case "oldest":
		chosen = segments[:count]
	case "newest":
		chosen = segments[len(segments)-count:]
	default:
		chosen, header = others, 0
	}
	for _, file := range chosen {
		middle := header + (file.Size()-header)/2
		if err := damageFile(filepath.Join(dir, file.Name()), in.How, middle); err != nil {
			return hit, len(segments), err
		}
		hit = append(hit, file.Name())
	}
	if in.Files == "all" && in.How == "lose" && len(hit) > 0 {
		err = os.RemoveAll(dir)
	}
	return hit, len(segments), err
}

func damageFile(path, how string, at int64) error {
	switch how {
	case "lose":
		return os.Remove(path)
	case "cut":
		return os.Truncate(path, at)
	}
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	one := make([]byte, 1)
	if _, err = file.ReadAt(one, at); err == nil {
		_, err = file.WriteAt([]byte{^one[0]}, at)
	}
	return errors.Join(err, file.Close())
}
