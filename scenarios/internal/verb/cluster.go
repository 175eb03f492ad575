package verb

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

// lookEvery is the pace of looks at a cluster.
const lookEvery = 100 * time.Millisecond

type none struct{}

type startInputs struct {
	Brokers int64 `json:"brokers" default:"0" min:"0" max:"48" doc:"how many brokers; 0: as many as the scenario's cluster says"`
	Least   int64 `json:"least" default:"0" min:"0" max:"256" doc:"fewest brokers that an attached cluster must have; 0: as many as the scenario starts"`

	Settings map[string]string `json:"settings" doc:"settings of every broker: Kafka's names, such as max.connections, and flags of ister broker without dashes, such as disk-reserve-bytes"`
	Racks    []string          `json:"racks" doc:"the rack of each broker, in the order of their first start; for further brokers, the list starts over"`
}

type startOutputs struct {
	Names   []string `json:"names" doc:"names of the brokers"`
	First   string   `json:"first" doc:"name of the first"`
	Middle  string   `json:"middle" doc:"name of a broker in the middle, or the first or last if there are fewer than three"`
	Last    string   `json:"last" doc:"name of the last"`
	NodeIDs []int64  `json:"node_ids" doc:"their node ids, in the same order"`
	Admin   []string `json:"admin" doc:"admin addresses"`
	Kafka   []string `json:"kafka" doc:"Kafka addresses"`
	Count   int64    `json:"count" doc:"how many"`
	TookMS  float64  `json:"took_ms" doc:"until every broker was ready"`
}

type addNodeInputs struct {
	Address string `json:"address" required:"true" doc:"admin address of a broker that was started to join"`
}

type addNodeOutputs struct {
	NodeID  int64  `json:"node_id" doc:"the id that it was given"`
	Already bool   `json:"already" doc:"it was a member before"`
	Role    string `json:"role" doc:"learner or voter"`
}

// nodeInputs name one node. Resolve sets the id from the broker.
type nodeInputs struct {
	Broker string `json:"broker" doc:"name or role of the broker"`
	NodeID int64  `json:"node_id" min:"1" doc:"its node id, in place of broker"`
}

type votersOutputs struct {
	Voters  []int64 `json:"voters" doc:"node ids of the voters afterwards"`
	Count   int64   `json:"count" doc:"how many voters"`
	TookMS  float64 `json:"took_ms" doc:"time until it was done, including the waiting"`
	Already bool    `json:"already" doc:"nothing had to be changed"`
}

type removeInputs struct {
	Broker string `json:"broker" doc:"name or role of the broker"`
	NodeID int64  `json:"node_id" min:"1" doc:"its node id, in place of broker"`
	Via    string `json:"via" doc:"name of the broker that is asked; default: any"`
	Reason string `json:"reason" default:"scenario" doc:"a note that is stored with the removal"`
}

type removeOutputs struct {
	Removed       bool    `json:"removed" doc:"it is no longer a member"`
	WasController bool    `json:"was_controller" doc:"it was the controller when it was removed"`
	Voters        []int64 `json:"voters" doc:"node ids of the voters afterwards"`
	Count         int64   `json:"count" doc:"how many voters"`
	Refusals      int64   `json:"refusals" doc:"times that it was refused for a transient reason"`
	TookMS        float64 `json:"took_ms" doc:"until it was removed"`
}

type transferOutputs struct {
	From   int64   `json:"from" doc:"controller before"`
	To     int64   `json:"to" doc:"controller afterwards"`
	TookMS float64 `json:"took_ms" doc:"until the new controller answered"`
}

type statusOutputs struct {
	Controller      int64   `json:"controller" doc:"node id of the controller, 0 when none is known"`
	Voters          []int64 `json:"voters" doc:"node ids of the voters"`
	VoterCount      int64   `json:"voter_count" doc:"how many voters"`
	WantedVoters    int64   `json:"wanted_voters" doc:"the number of voters that the controller maintains; 0: the operator chooses them"`
	Learners        []int64 `json:"learners" doc:"node ids of the learners"`
	Brokers         []int64 `json:"brokers" doc:"node ids of all registered brokers"`
	BrokerCount     int64   `json:"broker_count" doc:"how many are registered"`
	Active          []int64 `json:"active" doc:"node ids of the active brokers that are alive"`
	ActiveCount     int64   `json:"active_count" doc:"how many are active and alive"`
	Topics          int64   `json:"topics" doc:"topics"`
	Partitions      int64   `json:"partitions" doc:"partitions"`
	Offline         int64   `json:"offline" doc:"partitions without a leader"`
	UnderReplicated int64   `json:"under_replicated" doc:"partitions with a replica that is not in sync"`
	TookMS          float64 `json:"took_ms" doc:"until the response came"`
}

func init() {
	define(meta{
		name: "cluster.start", risk: spec.Additive, doc: "Start the brokers that form the cluster, and wait until each is ready.",
		command: "ister broker --seed-nodes <raft addresses> --data-dir <dir of each broker> --broker-addr <addr> --admin-addr <addr> --raft-addr <addr>[ --rack <each of {racks}>][ <with {settings}>]",
		note:    "{names}",
		main:    "brokers",
	}, clusterStart, nil)
	define(meta{
		op: ops.AddNode.Entry, doc: "Admit a broker that waits to be added, as a learner.",
		command: "ister admin cluster add-node --node-addr http://{address}",
		note:    "node id {node_id}, role {role}",
	}, addNode, nil)
	define(meta{
		op: ops.PromoteNode.Entry, main: "broker",
		doc: "Make a learner a voter. It waits until the node is reachable and caught up, and no other change is " +
			"pending.",
		command: "ister admin cluster promote-node {node_id}",
		note:    "voters {voters}",
	}, promote, nil)
	define(meta{
		op: ops.TransferLeadership.Entry, main: "broker", doc: "Hand the controller role to a voter, and wait until it has it.",
		command: "ister admin cluster transfer-leadership --to {node_id}",
		note:    "from {from}, to {to}",
	}, transfer, nil)
	define(meta{
		op: ops.RemoveNode.Entry, main: "broker",
		doc:     "Remove an empty broker from the cluster for good. That is refused while it has replicas.",
		command: "ister admin cluster remove-node {node_id}",
		note:    "voters {voters}, was controller {was_controller}",
		done:    outcomes{isTrue("removed", "")},
	}, remove, nil)
	define(meta{
		op: ops.Status.Entry,
		doc: "Report the controller, the voters, the brokers, and how many partitions are offline or " +
			"under-replicated.",
		command: "ister admin cluster status",
		note:    "voters {voters}, active {active}, under replicated {under_replicated}",
		core:    true,
	}, status, nil)
}

func since(start time.Time) float64 { return tenth(float64(time.Since(start).Microseconds()) / 1000) }

// tenth rounds to one decimal, which is as much as a time in ms means here.
func tenth(ms float64) float64 { return math.Round(ms*10) / 10 }

func int64s(ids []int32) []int64 {
	out := xslices.Map(ids, func(id int32) int64 { return int64(id) })
	slices.Sort(out)
	return out
}

func clusterStart(ctx context.Context, env *Env, in startInputs) (startOutputs, error) {
	start := time.Now()
	want := env.Brokers
	if in.Brokers > 0 {
		want = int(in.Brokers)
	}
	borrowed, isBorrowed := env.Cluster.(setups.Borrowed)
	if isBorrowed && in.Least > 0 {
		want = int(in.Least)
	}
	if len(in.Racks) > 0 {
		if err := env.useRacks(in.Racks); err != nil {
			return startOutputs{}, err
		}
	}
	live, err := env.configure("", ownSettings{Settings: in.Settings})
	if err != nil {
		return startOutputs{}, err
	}
	brokers, err := env.Cluster.Form(ctx, want)
	if err != nil {
		return startOutputs{}, &EnvironmentError{fmt.Errorf("start the cluster: %w", err)}
	}
	if isBorrowed && in.Least == 0 && len(brokers) > want {
		return startOutputs{}, &EnvironmentError{fmt.Errorf("expected a cluster of %d brokers, which the scenario counts, observed %d; nothing was changed; attach to one of that size", want, len(brokers))}
	}
	if env.TLS != nil && !isBorrowed {
		if err := requireLogins(ctx, env.ClusterEnv); err != nil {
			return startOutputs{}, &EnvironmentError{fmt.Errorf("have clients log in: %w", err)}
		}
	}
	if isBorrowed {
		if err := nothingInTheWay(ctx, env.ClusterEnv, borrowed); err != nil {
			return startOutputs{}, &EnvironmentError{err}
		}
	}
	if err := alterSettings(ctx, env.ClusterEnv, "", live); err != nil {
		return startOutputs{}, err
	}
	if env.StartsGroups && !isBorrowed && !env.kafkaOnly() && !setsInitialDelay(in.Settings) {
		if err := shortenInitialRebalance(ctx, env.ClusterEnv); err != nil {
			return startOutputs{}, &EnvironmentError{err}
		}
	}
	out := startOutputs{Count: int64(len(brokers)), TookMS: since(start)}
	if env.kafkaOnly() {
		out.NodeIDs, err = idsOnKafka(ctx, env.ClusterEnv, brokers)
	}
	for _, b := range brokers {
		if !env.kafkaOnly() && err == nil {
			var id int64
			id, err = env.nodeID(ctx, b.Name)
			out.NodeIDs = append(out.NodeIDs, id)
		}
		out.Names, out.Admin, out.Kafka = append(out.Names, b.Name), append(out.Admin, b.Admin), append(out.Kafka, b.Kafka)
	}
	if err != nil {
		return out, &EnvironmentError{err}
	}
	if n := len(out.Names); n > 0 {
		out.First, out.Middle, out.Last = out.Names[0], out.Names[n/2], out.Names[n-1]
	}
	noteVersion(ctx, env.ClusterEnv, out.First)
	env.Processes.noteRemoteBrokers(ctx)
	env.Changes.noteOwnersChanges(ctx)
	env.Changes.noteOwnersForks(ctx)
	env.hasStarted = true
	return out, nil
}

// noteVersion adds a broker's version to the run's record, where that has only a digest of the build.
func noteVersion(ctx context.Context, env *ClusterEnv, name string) {
	if env.Versions["broker_sha256"] == "" || env.Versions["broker_version"] != "" {
		return
	}
	if version, err := versionOf(ctx, env, name); err == nil { // No verdict rests on it.
		env.Versions["broker_version"] = version
	}
}

// nothingInTheWay refuses a cluster that has topics of the names that the run
// uses: it could neither tell its records from others, nor delete only its own.
func nothingInTheWay(ctx context.Context, env *ClusterEnv, cluster setups.Borrowed) error {
	there, err := cluster.Existing(ctx, env.Topics)
	if err != nil {
		return err
	}
	if len(there) == 0 {
		return nil
	}
	more := ""
	if len(there) > 5 {
		there, more = there[:5], fmt.Sprintf(" and %d more", len(there)-5)
	}
	return fmt.Errorf("expected a cluster without the topics that this run creates, observed: it has %s%s; nothing was changed; delete them when they are left from an earlier run (`ister scenario clean RUN` does), or use another cluster",
		strings.Join(there, ", "), more)
}

func addNode(ctx context.Context, env *ClusterEnv, in addNodeInputs) (addNodeOutputs, error) {
	// The controller calls the node, so it gets the address that brokers reach.
	address := in.Address
	for _, b := range env.Cluster.Brokers() {
		if b.Admin == in.Address {
			address = setups.AdminForBrokers(env.Cluster, b)
		}
	}
	// The runner may reach a new broker before the controller does, as while Kubernetes routes its Service.
	var passing []string
	if address != in.Address {
		passing = []string{"NODE_UNREACHABLE"}
	}
	answer, err := perform(ctx, env, ops.AddNode, ops.AddNodeInput{NodeAddr: "http://" + address}, passing...)
	if err != nil {
		return addNodeOutputs{}, fmt.Errorf("add the node at %s: %w", address, err)
	}
	for _, b := range env.Cluster.Brokers() {
		if b.Admin == in.Address {
			env.learn(b.Name, int64(answer.GetNodeId()))
		}
	}
	return addNodeOutputs{NodeID: int64(answer.GetNodeId()), Already: answer.GetAlready(), Role: roleName(answer.GetRole())}, nil
}

func roleName(r adminv1.Member_Role) string {
	switch r {
	case adminv1.Member_VOTER:
		return "voter"
	case adminv1.Member_LEARNER:
		return "learner"
	default:
		return "none"
	}
}

// insist makes a call, and again while its refusal goes away by itself. Brokers may come and go meanwhile.
func insist(ctx context.Context, env *ClusterEnv, reasons []string, call func(*client.Client) error) error {
	return ops.Cluster{Tell: env.Say}.Insist(ctx, reasons, func() error {
		admin, err := env.Admin()
		if err != nil {
			return err
		}
		return call(admin)
	})
}

func promote(ctx context.Context, env *ClusterEnv, in nodeInputs) (votersOutputs, error) {
	start := time.Now()
	r, err := perform(ctx, env, ops.PromoteNode, ops.RoleInput{NodeID: int32(in.NodeID)}, ops.Passing...)
	if err != nil {
		err = fmt.Errorf("promote node %d: %w", in.NodeID, err)
	}
	return votersOutputs{int64s(r.GetVoters()), int64(len(r.GetVoters())), since(start), r.GetAlready()}, err
}

func transfer(ctx context.Context, env *ClusterEnv, in nodeInputs) (transferOutputs, error) {
	start := time.Now()
	before, err := status(ctx, env, none{})
	if err != nil {
		return transferOutputs{}, err
	}
	out := transferOutputs{From: before.Controller}
	if before.Controller != in.NodeID {
		if _, err := perform(ctx, env, ops.TransferLeadership, ops.TransferInput{To: int32(in.NodeID)}); err != nil {
			return out, fmt.Errorf("transfer the controller role to node %d: %w", in.NodeID, err)
		}
	}
	err = pollStatus(ctx, env, func(now statusOutputs) (bool, string, error) {
		out.To = now.Controller
		return now.Controller == in.NodeID, fmt.Sprintf("the controller is node %d", now.Controller), nil
	})
	out.TookMS = since(start)
	return out, err
}

func remove(ctx context.Context, env *ClusterEnv, in removeInputs) (removeOutputs, error) {
	admin, err := env.Admin()
	if err != nil {
		return removeOutputs{}, err
	}
	if in.Via != "" {
		if admin, err = env.AdminOf(in.Via); err != nil {
			return removeOutputs{}, err
		}
		defer admin.Close()
	}
	before, err := status(ctx, env, none{})
	if err != nil {
		return removeOutputs{}, err
	}
	start := time.Now()
	out := removeOutputs{WasController: before.Controller == in.NodeID}
	err = ops.Cluster{Tell: env.Say}.Insist(ctx, ops.Passing, func() error {
		answer, err := ops.RemoveNode.Call(ctx, admin, ops.RemoveNodeInput{NodeID: int32(in.NodeID), Reason: in.Reason})
		if err != nil {
			out.Refusals++
			return fmt.Errorf("remove node %d: %w", in.NodeID, err)
		}
		out.Removed, out.Voters, out.Count = answer.GetRemoved(), int64s(answer.GetVoters()), int64(len(answer.GetVoters()))
		return nil
	})
	out.TookMS = since(start)
	return out, err
}

// controllerWait bounds how long a status waits for a controller, which an election
// needs a moment for.
const controllerWait = 10 * time.Second

func status(ctx context.Context, env *ClusterEnv, _ none) (statusOutputs, error) {
	admin, err := env.Admin()
	if err != nil {
		return statusOutputs{}, err
	}
	start := time.Now()
	// Without a controller it is not known who is alive, nor what is in sync.
	var s *adminv1.GetStatusResponse
	wait, cancel := context.WithTimeout(ctx, controllerWait)
	defer cancel()
	err = poll(wait, lookEvery, func() (bool, string, error) {
		s, err = ops.Status.Call(ctx, admin, ops.None{})
		return s.GetUnderReplicatedPartitions() != nil, "no controller answers", err
	})
	if err != nil {
		return statusOutputs{}, fmt.Errorf("cluster status: %w", err)
	}
	brokers, err := admin.Brokers.ListBrokers(ctx, &adminv1.ListBrokersRequest{})
	if err != nil {
		return statusOutputs{}, fmt.Errorf("list brokers: %w", err)
	}
	out := statusOutputs{
		Controller: int64(s.GetControllerId()), Voters: int64s(s.GetVoters()), VoterCount: int64(len(s.GetVoters())), Learners: int64s(s.GetLearners()),
		Topics: int64(s.GetTopics()), Partitions: int64(s.GetPartitions()), Offline: int64(s.GetOfflinePartitions().GetValue()), UnderReplicated: int64(s.GetUnderReplicatedPartitions().GetValue()),
		Brokers: []int64{}, Active: []int64{}, WantedVoters: int64(s.GetWantedVoters()),
	}
	for _, b := range brokers.GetBrokers() {
		out.Brokers = append(out.Brokers, int64(b.GetBrokerId()))
		if b.GetState() == adminv1.Node_ACTIVE && !b.GetFenced() {
			out.Active = append(out.Active, int64(b.GetBrokerId()))
		}
	}
	out.BrokerCount, out.ActiveCount, out.TookMS = int64(len(out.Brokers)), int64(len(out.Active)), since(start)
	return out, nil
}
