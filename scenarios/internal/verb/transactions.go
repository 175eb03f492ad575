package verb

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/load"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verdict"
)

type transactionsStartInputs struct {
	ID         string `json:"id" default:"transfers" doc:"name of the entries in the history, and of the consumer group"`
	Load       string `json:"load" doc:"name of the load whose records are processed; each is a transfer between two accounts; default: the only one, or the one called load"`
	Into       string `json:"into" required:"true" doc:"topic for the entries, with as many partitions as that of the load"`
	Processors int64  `json:"processors" default:"3" min:"1" max:"50" doc:"members of the group"`
}

type transactionsOutputs struct {
	ID string `json:"id" doc:"name of the entries"`
}

type transactionsWaitInputs struct {
	ID   string `json:"id" doc:"name of the entries; default: those of the only transactions.start"`
	More int64  `json:"more" default:"0" min:"0" doc:"wait for this many more committed transactions; 0: until everything that the load wrote, which has stopped, is processed"`
}

type transactionsCounts struct {
	Committed int64   `json:"committed" doc:"transactions that were committed"`
	Aborted   int64   `json:"aborted" doc:"transactions that were aborted, on purpose or by a rebalance"`
	Failed    int64   `json:"failed" doc:"times that a processor had to begin again with a new client"`
	TookMS    float64 `json:"took_ms" doc:"time waited"`
}

type transactionsInputs struct {
	ID string `json:"id" doc:"name of the entries; default: those of the only transactions.start"`
}

type transactionsVerifyOutputs struct {
	Transactions   int64  `json:"transactions" doc:"transactions that are visible"`
	Aborted        int64  `json:"aborted" doc:"transactions that were aborted"`
	Entries        int64  `json:"entries" doc:"committed entries read"`
	Looks          int64  `json:"looks" doc:"how often the accounts were summed, each time that a reader had caught up"`
	SumChanges     int64  `json:"sum_changes" doc:"how often that sum differed from the initial one"`
	NeverProcessed int64  `json:"never_processed" doc:"transfers that were acknowledged and not made"`
	Twice          int64  `json:"processed_twice" doc:"transfers that were made twice"`
	Torn           int64  `json:"torn" doc:"transactions that are visible in part"`
	AbortedVisible int64  `json:"aborted_visible" doc:"entries of aborted transactions that a reader of committed records saw"`
	CommittedLost  int64  `json:"committed_lost" doc:"entries of committed transactions that are missing"`
	Violations     int64  `json:"violations" doc:"all violations together"`
	FirstViolation string `json:"first_violation" doc:"the most severe violation, in words"`
}

func init() {
	define(meta{
		name: "transactions.start", risk: spec.Additive,
		doc: "Start a consumer group that turns each record of a load into a transfer between two accounts, in " +
			"transactions. One in ten is aborted on purpose.",
		command: "<a Kafka client that consumes, processes and produces in transactions>",
	}, transactionsStart, nil)
	define(meta{
		name: "transactions.wait", risk: spec.ReadOnly, doc: "Wait until transactions are committed, or everything is processed.", command: "ister admin groups lag {id}",
		note: "committed {committed}, aborted {aborted}",
	}, transactionsWait, nil)
	define(meta{
		name: "transactions.coordinator", risk: spec.ReadOnly,
		doc:     "Find the broker that coordinates the transactions of the first processor.",
		command: "<ask for the coordinator of transactional id {id}-1>", note: "{broker}",
	}, transactionsCoordinator, nil)
	define(meta{
		name: "transactions.verify", risk: spec.ReadOnly,
		doc: "Stop the processors, and check that every transfer was made exactly once, and that the sum of the " +
			"accounts never changed.",
		command: "<read the committed entries and add them up>", note: "transactions {transactions}, sum changes {sum_changes}, violations {violations}",
		done: noViolations("first_violation", []string{"committed_lost", "processed_twice"},
			"sum_changes", "never_processed", "torn", "aborted_visible"),
	}, transactionsVerify, nil)
}

func transactionsStart(_ context.Context, env *TrafficEnv, in transactionsStartInputs) (transactionsOutputs, error) {
	l, err := env.load(in.Load)
	if err != nil {
		return transactionsOutputs{}, err
	}
	for _, other := range env.allLoads() {
		isSameCluster := slices.Equal(env.bootstrapFor(other.ID()).Addresses, env.bootstrapFor(l.ID()).Addresses)
		if (other == l || other.Sending() && isSameCluster) && slices.Contains(other.Topics(), in.Into) {
			return transactionsOutputs{}, fmt.Errorf("load %s writes to %s, expected a topic for the transactions "+
				"alone: give the load other topics, or choose another one for into", other.ID(), in.Into)
		}
	}
	t, err := load.StartTransfers(in.ID, l, in.Into, int(in.Processors), env.Recorder)
	if err != nil {
		return transactionsOutputs{}, err
	}
	env.mu.Lock()
	defer env.mu.Unlock()
	env.transfers = append(env.transfers, t)
	return transactionsOutputs{ID: in.ID}, nil
}

func (e *TrafficEnv) transfersOf(id string) (*load.Transfers, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	at, err := chosen("transactions.start", id, xslices.Map(e.transfers, (*load.Transfers).ID))
	if err != nil {
		return nil, err
	}
	return e.transfers[at], nil
}

func transactionsWait(ctx context.Context, env *TrafficEnv, in transactionsWaitInputs) (transactionsCounts, error) {
	t, err := env.transfersOf(in.ID)
	if err != nil {
		return transactionsCounts{}, err
	}
	start := time.Now()
	if in.More > 0 {
		err = t.WaitCommitted(ctx, in.More)
	} else {
		err = t.WaitProcessed(ctx, env.bootstrapFor(t.Source().ID()))
	}
	out := transactionsCounts{TookMS: since(start)}
	out.Committed, out.Aborted, out.Failed = t.Counts()
	return out, err
}

func transactionsCoordinator(ctx context.Context, env *TrafficEnv, in transactionsInputs) (coordinatorOutputs, error) {
	t, err := env.transfersOf(in.ID)
	if err != nil {
		return coordinatorOutputs{}, err
	}
	return findCoordinator(ctx, env.ClusterEnv, func(c *kadm.Client) kadm.FindCoordinatorResponse {
		return c.FindTxnCoordinators(ctx, t.Processor(0))[t.Processor(0)]
	})
}

// findCoordinator asks until somebody coordinates.
func findCoordinator(ctx context.Context, env *ClusterEnv, find func(*kadm.Client) kadm.FindCoordinatorResponse) (coordinatorOutputs, error) {
	client, err := kgo.NewClient(env.bootstrap().Options()...)
	if err != nil {
		return coordinatorOutputs{}, fmt.Errorf("make a client: %w", err)
	}
	defer client.Close()
	var out coordinatorOutputs
	err = poll(ctx, lookEvery, func() (bool, string, error) {
		found := find(kadm.NewClient(client))
		if found.Err != nil {
			return false, found.Err.Error(), nil
		}
		out.NodeID = int64(found.NodeID)
		return true, "", nil
	})
	if err != nil {
		return out, err
	}
	out.Broker, err = env.brokerOf(ctx, out.NodeID)
	return out, err
}

func transactionsVerify(ctx context.Context, env *TrafficEnv, in transactionsInputs) (transactionsVerifyOutputs, error) {
	t, err := env.transfersOf(in.ID)
	if err != nil {
		return transactionsVerifyOutputs{}, err
	}
	if t.Source().IsStopped() && t.Running() {
		// The processors may be behind the load. If they have stalled, they are judged as they are.
		_ = t.ProcessedSteadily(ctx, env.bootstrapFor(t.Source().ID()), groupStall)
	}
	t.Stop()
	read, err := t.Read(ctx, env.bootstrapFor(t.Source().ID()))
	if err != nil {
		return transactionsVerifyOutputs{}, err
	}
	v, err := verdict.Judge(env.Recorder.Snapshot(), t.ID(), read)
	if err != nil {
		return transactionsVerifyOutputs{}, err
	}
	count := counter(v)
	out := transactionsVerifyOutputs{
		Transactions: int64(v.Transactions), Entries: int64(v.InLog), Looks: int64(v.StableLooks), SumChanges: count(verdict.SumChanged),
		NeverProcessed: count(verdict.NeverProcessed), Twice: count(verdict.ProcessedTwice), Torn: count(verdict.TransactionTorn),
		AbortedVisible: count(verdict.FailedVisible), CommittedLost: count(verdict.AckedLost), Violations: int64(v.Violations()),
	}
	_, out.Aborted, _ = t.Counts()
	if len(v.Findings) > 0 {
		out.FirstViolation = fmt.Sprintf("%s: %s", v.Findings[0].Check, v.Findings[0].Message)
	}
	return out, nil
}
