package apptest

import (
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/scenarios/internal/effect"
	"github.com/ister-mq/ister/scenarios/internal/intercept"
)

// Fault is a fault that a test can inject.
type Fault struct {
	Name, Doc string

	brokers int // the fewest with which the cluster stays available
	steps   func(site) []step
}

// site is where in a scenario the steps of a fault stand.
type site struct {
	id    string // of the step that does the fault itself; the ids of the others begin with it
	topic string // the full name of the input
}

// strike is the step that does the fault itself.
func (s site) strike(use string, with ...input) step { return step{ID: s.id, Use: use, With: with} }

// aside is a step that prepares the fault or ends it.
func (s site) aside(part, use string, with ...input) step {
	return step{ID: s.id + "_" + part, Use: use, With: with}
}

const brokerWithin = time.Minute

func (s site) pickLeader() step {
	return s.aside("pick", "broker.pick", input{"role", "leader"}, input{"topic", s.topic})
}

// picked is an output of the step that picked a broker.
func (s site) picked(output string) reference { return reference(s.id + "_pick." + output) }

func (s site) broker() input { return input{"broker", s.picked("name")} }

func (s site) awaitProgram() step { return s.aside("wait", "app.wait") }

func (s site) awaitInSync() step {
	return s.aside("sync", "cluster.in_sync", input{"within", brokerWithin})
}

// awaitReplaced does not wait for the program: clients take a minute to give up on a broker that stays silent.
func (s site) awaitReplaced() step {
	look := s.aside("replaced", "topic.describe", input{"name", s.topic})
	look.Until = &until{Path: "leader", Op: "!=", Value: s.picked("node_id"), Within: brokerWithin}
	return look
}

// single is a fault of one step.
func single(use string, with ...input) func(site) []step {
	return func(s site) []step { return []step{s.strike(use, with...)} }
}

func killAndRestart(pick func(site) step) func(site) []step {
	return func(s site) []step {
		return []step{
			pick(s), s.strike("broker.kill", s.broker()), s.awaitProgram(),
			s.aside("restart", "broker.restart", s.broker(), input{"within", brokerWithin}), s.awaitInSync(),
		}
	}
}

// silence is a fault that lasts until the leader has been replaced.
func silence(use, undo string) func(site) []step {
	return func(s site) []step {
		return []step{
			s.pickLeader(), s.strike(use, s.broker()), s.awaitReplaced(), s.aside("undo", undo), s.awaitInSync(),
			s.awaitProgram(),
		}
	}
}

// hindrance is a fault that lasts until the program has worked in spite of it.
func hindrance(use, undo string, with ...input) func(site) []step {
	return func(s site) []step {
		return []step{
			s.pickLeader(), s.strike(use, append([]input{s.broker()}, with...)...), s.awaitProgram(),
			s.aside("undo", undo), s.awaitInSync(),
		}
	}
}

func protocolFault(kind intercept.Kind, doc string) Fault {
	return Fault{string(kind), doc, 1, single("protocol." + strings.ReplaceAll(string(kind), "-", "_"))}
}

// programFaults hit a copy of the program or its connections. Each has a verb of its own.
var programFaults = []Fault{
	protocolFault(intercept.LoseProduceResponse, "a produce is appended, then its connection breaks"),
	protocolFault(intercept.FailProduce, "a produce gets a retriable error while later ones succeed"),
	protocolFault(intercept.KillAfterCommit, "SIGKILL right after an offset commit, with produces held back"),
	protocolFault(intercept.Rebalance, "another member joins and leaves between poll and commit"),
	protocolFault(intercept.KillBeforeCommit, "SIGKILL between output and offset commit"),
	protocolFault(intercept.KillAfterProduce, "SIGKILL right after a produce"),
	protocolFault(intercept.RejectProduce, "produces get an error that clients do not retry"),
	protocolFault(intercept.LoseCommitResponse, "a commit takes effect, then its connection breaks"),
	protocolFault(intercept.FailCommit, "a commit is refused"),
	protocolFault(intercept.FreezeBeforeCommit, "SIGSTOP before a commit; the copy is expelled, and wakes as a zombie"),
	protocolFault(intercept.TimeOutTransaction, "an open transaction times out"),
	protocolFault(intercept.Expel, "a member is removed from its group with uncommitted records"),
	{"kill", "SIGKILL at any moment", 1, single("app.kill")},
	{"restart", "SIGTERM, as in a deployment", 1, single("app.restart")},
}

// brokerFaults hit the cluster.
var brokerFaults = []Fault{
	{"move-leaders", "the input's partitions get other leaders", 2, func(s site) []step {
		return []step{s.strike("topic.move", input{"name", s.topic}), s.awaitProgram()}
	}},
	{"kill-broker", "a leader of the input is killed and restarted", 3, killAndRestart(site.pickLeader)},
	{"kill-controller", "the controller is killed and restarted", 3, killAndRestart(func(s site) step {
		return s.aside("pick", "broker.pick", input{"role", "controller"})
	})},
	{"freeze-broker", "a leader is frozen until it has been replaced", 3, silence("broker.pause", "broker.unpause")},
	{
		"cut-off-broker", "a leader is cut off from the other brokers until it has been replaced", 3,
		silence("network.cut_off", "network.heal"),
	},
	{
		"slow-broker", "a leader's links get 100 ms of delay", 3,
		hindrance("network.slow", "network.heal", input{"delay", 100 * time.Millisecond}),
	},
	{"fill-disk", "a leader's disk is full (as root on Linux)", 3, hindrance("disk.fill", "disk.free")},
	{"rolling-restart", "every broker is restarted in turn", 3, func(s site) []step {
		return []step{s.strike("cluster.roll"), s.awaitProgram()}
	}},
	{"kill-cluster", "all brokers are killed and restarted", 1, func(s site) []step {
		return []step{s.strike("cluster.kill"), s.aside("restart", "cluster.restart"), s.awaitInSync(), s.awaitProgram()}
	}},
	{"scale-up", "a broker joins, and partitions move to it", 1, func(s site) []step {
		return []step{s.strike("broker.join"), s.aside("move", "brokers.rebalance"), s.awaitProgram()}
	}},
	{"scale-down", "a broker joins, and a leader is drained and removed", 3, func(s site) []step {
		brokers := input{"brokers", []any{s.picked("name")}}
		return []step{
			s.pickLeader(), s.aside("join", "broker.join"),
			s.strike("cluster.decommission", brokers, input{"within", 2 * brokerWithin}), s.awaitProgram(),
		}
	}},
}

// Faults lists every fault that can be named.
func Faults() []Fault { return slices.Concat(programFaults, brokerFaults) }

// IsDefault reports whether every default plan has the fault, where it applies.
func (f Fault) IsDefault() bool { return slices.Contains(defaultFaults, f.Name) }

// defaultFaults are in the order in which they find the most in the least time.
var defaultFaults = []string{
	"lose-produce-response", "fail-produce", "reject-produce", "kill-after-commit", "kill-before-commit",
	"time-out-transaction", "rebalance", "kill-after-produce", "lose-commit-response", "fail-commit",
	"freeze-before-commit", "expel", "restart", "move-leaders", "kill-broker",
}

// leadingFaults come first under an expectation that forbids duplicates. Most faults cost a restart of the program.
var leadingFaults = map[effect.Expectation][]string{
	effect.MinimalDuplicates: {"lose-produce-response", "fail-produce", "rebalance"},
	effect.ExactlyOnce:       {"lose-produce-response", "fail-produce", "kill-before-commit", "time-out-transaction"},
}

// defaultOrder is defaultFaults in the order for an expectation.
func defaultOrder(expect effect.Expectation) []string {
	leading := leadingFaults[expect]
	rest := slices.DeleteFunc(slices.Clone(defaultFaults), func(name string) bool {
		return slices.Contains(leading, name)
	})
	return slices.Concat(leading, rest)
}
