package verb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

type racksInputs struct {
	Racks []string `json:"racks" required:"true" doc:"the rack of each broker, in the order of their first start; for further brokers, the list starts over"`
}

type racksOutputs struct {
	Count int64 `json:"count" doc:"how many different racks"`
}

type spreadInputs struct {
	Topics  []string `json:"topics" required:"true" doc:"topics"`
	Leaving string   `json:"leaving" doc:"name of a broker: poll until it holds none of their replicas; default: poll once"`
}

type spreadOutputs struct {
	Partitions int64  `json:"partitions" doc:"partitions looked at"`
	Racks      int64  `json:"racks" doc:"racks of the brokers that run"`
	Least      int64  `json:"least" doc:"fewest racks that the replicas of a partition were on, at any poll"`
	Where      string `json:"where" doc:"that partition, with its replicas and racks"`
	Looks      int64  `json:"looks" doc:"how often it was polled"`
	VoterRacks int64  `json:"voter_racks" doc:"racks that the voters are in"`
}

type replicasInputs struct {
	Topic string `json:"topic" doc:"a topic; default: every topic"`
}

type replicasOutputs struct {
	Compared  int64   `json:"compared" doc:"partitions compared"`
	Bytes     int64   `json:"bytes" doc:"bytes that each replica read, about"`
	Differing int64   `json:"differing" doc:"partitions with a replica that differs or cannot be read, and brokers whose metadata differs"`
	Unknown   int64   `json:"unknown" doc:"partitions with a replica that could not be compared, and brokers' metadata or a remote store that could not"`
	First     string  `json:"first" doc:"the first of both, in words"`
	TookMS    float64 `json:"took_ms" doc:"until it was done"`
}

func init() {
	define(meta{
		name: "cluster.racks", needs: []setups.Ability{setups.AbilityRacks}, risk: spec.Additive, doc: "Say which rack each broker is in. It comes before cluster.start.",
		command: "ister broker --rack <each of {racks}>", note: "racks {count}",
	}, setRacks, nil)
	define(meta{
		name: "replicas.spread", needs: []setups.Ability{setups.AbilityAdmin}, risk: spec.ReadOnly,
		doc: "Report on how many racks the replicas of each partition are, once or until a broker has given up its " +
			"replicas.",
		command: "kcat -L -b <addr>", note: "least {least}, racks {racks}, looks {looks}",
	}, spread, nil)
	define(meta{
		name: "replicas.verify", needs: []setups.Ability{setups.AbilityAdmin}, risk: spec.ReadOnly,
		doc:     "Check by checksums that the replicas of every partition hold the same records. Writes may go on.",
		command: "ister admin verify[ --topic {topic}]", note: "compared {compared}, differing {differing}, unknown {unknown}, {first}",
		done: outcomes{isZero("differing", "first"), waited(isZero("unknown", "first"))},
	}, withAdmin(compareReplicas), nil)
}

func setRacks(_ context.Context, env *ClusterEnv, in racksInputs) (racksOutputs, error) {
	if len(in.Racks) == 0 {
		return racksOutputs{}, errors.New("no rack is given: name one at least")
	}
	if err := env.useRacks(in.Racks); err != nil {
		return racksOutputs{}, err
	}
	return racksOutputs{Count: int64(len(slices.Compact(slices.Sorted(slices.Values(in.Racks)))))}, nil
}

func spread(ctx context.Context, env *ClusterEnv, in spreadInputs) (spreadOutputs, error) {
	kafka, err := env.kafkaAdmin()
	if err != nil {
		return spreadOutputs{}, err
	}
	defer kafka.Close()
	leaving := int64(-1)
	if in.Leaving != "" {
		if leaving, err = env.nodeID(ctx, in.Leaving); err != nil {
			return spreadOutputs{}, err
		}
	}
	var out spreadOutputs
	racks := map[int32]string{} // also of brokers that were removed between two looks
	err = poll(ctx, lookEvery, func() (bool, string, error) {
		admin, err := env.Admin()
		if err != nil {
			return false, "", err
		}
		brokers, err := admin.Brokers.ListBrokers(ctx, &adminv1.ListBrokersRequest{})
		if err != nil {
			return false, err.Error(), nil
		}
		live, voting := map[string]bool{}, map[string]bool{}
		for _, b := range brokers.GetBrokers() {
			racks[b.GetBrokerId()] = b.GetRack()
			if !b.GetFenced() {
				live[b.GetRack()] = true
			}
			if b.GetRole() == adminv1.Member_VOTER {
				voting[b.GetRack()] = true
			}
		}
		now, err := kafka.Metadata(ctx, in.Topics...)
		if err == nil {
			err = now.Topics.Error()
		}
		if err != nil {
			return false, err.Error(), nil
		}
		out.Racks, out.VoterRacks = int64(len(live)), int64(len(voting))
		held := out.look(now.Topics, racks, int32(leaving))
		return held == 0, fmt.Sprintf("%s still holds %d replicas", in.Leaving, held), nil
	})
	return out, err
}

// look takes the present replicas in, and returns how many the broker that leaves holds.
func (out *spreadOutputs) look(topics kadm.TopicDetails, racks map[int32]string, leaving int32) (held int) {
	out.Partitions = 0
	out.Looks++
	topics.EachPartition(func(p kadm.PartitionDetail) {
		out.Partitions++
		var on []string
		for _, id := range p.Replicas {
			on = append(on, racks[id])
			if id == leaving {
				held++
			}
		}
		different := int64(len(slices.Compact(slices.Sorted(slices.Values(on)))))
		if out.Where == "" || different < out.Least {
			out.Least, out.Where = different, fmt.Sprintf("%s-%d on %v in %s", p.Topic, p.Partition, p.Replicas, strings.Join(on, ", "))
		}
	})
	return held
}

func compareReplicas(ctx context.Context, _ *ClusterEnv, admin *client.Client, in replicasInputs) (replicasOutputs, error) {
	start := time.Now()
	all, err := admin.Verify(ctx, in.Topic, nil)
	if err != nil {
		return replicasOutputs{}, fmt.Errorf("compare replicas: %w", err)
	}
	if len(all.GetPartitions()) == 0 {
		return replicasOutputs{}, errors.New("there is no partition whose replicas could be compared")
	}
	out := compared(ops.Verified(all))
	out.TookMS = since(start)
	return out, nil
}

// compared counts the metadata of a broker, and the remote store, like one partition each.
func compared(v ops.Verification) replicasOutputs {
	out := replicasOutputs{
		Compared: int64(v.Compared), Bytes: v.Bytes,
		Differing: int64(v.Differing + len(v.Metadata.GetDiffering())), Unknown: int64(v.Unknown + len(v.Uncompared)),
	}
	if len(v.Problems) > 0 {
		out.First = v.Problems[0].GetProblems()[0].GetFinding().GetMessage()
	} else if r := client.AsRefusal(v.Err()); r != nil {
		out.First = r.Message
	}
	return out
}
