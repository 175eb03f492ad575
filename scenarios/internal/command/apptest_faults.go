package command

import (
	"slices"
	"strings"

	"github.com/ister-mq/ister/scenarios/internal/effect"
	"github.com/ister-mq/ister/scenarios/internal/intercept"
)

// defaultFaults is the plan of `ister test`, in order. The run ends at the first certain violation, so the faults that
// find the most in the least time come first. Those that the cluster cannot do are left out.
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

// defaultPlan is defaultFaults in the order for an expectation.
func defaultPlan(expect effect.Expectation) []string {
	leading := leadingFaults[expect]
	rest := slices.DeleteFunc(slices.Clone(defaultFaults), func(name string) bool {
		return slices.Contains(leading, name)
	})
	return slices.Concat(leading, rest)
}

// testFault is a fault that `ister test` can inject.
type testFault struct {
	name, doc string
	brokers   int // the fewest with which the cluster stays available
	// steps do it. In their ids and inputs, @ stands for the id of the fault's own step, which has the id "@".
	steps []testStep
}

func protocolFault(kind intercept.Kind, doc string) testFault {
	use := "protocol." + strings.ReplaceAll(string(kind), "-", "_")
	return testFault{string(kind), doc, 1, []testStep{{"@", use, ""}}}
}

// Steps that broker faults share. inputTopic stands for the full name of the input topic.
const (
	inputTopic = "<input>"
	picked     = `broker: "${@_pick.name}"`
)

var (
	pickLeader     = testStep{"@_pick", "broker.pick", `role: leader, topic: "` + inputTopic + `"`}
	pickController = testStep{"@_pick", "broker.pick", "role: controller"}
	restartPicked  = testStep{"@_restart", "broker.restart", picked + ", within: 60s"}
	awaitProgram   = testStep{"@_wait", "app.wait", ""}
	awaitInSync    = testStep{"@_sync", "cluster.in_sync", "within: 60s"}
)

// hindrance is the steps of a fault that lasts until the program has worked in spite of it.
func hindrance(use, with, undo string) []testStep {
	return []testStep{pickLeader, {"@", use, picked + with}, awaitProgram, {"@_undo", undo, ""}, awaitInSync}
}

// testFaults are all faults, in the order of --faults all.
var testFaults = []testFault{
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
	{"kill", "SIGKILL at any moment", 1, []testStep{{"@", "app.kill", ""}}},
	{"restart", "SIGTERM, as in a deployment", 1, []testStep{{"@", "app.restart", ""}}},
	{"move-leaders", "the input's partitions get other leaders", 2, []testStep{
		{"@", "topic.move", `name: "` + inputTopic + `"`}, awaitProgram,
	}},
	{"kill-broker", "a leader of the input is killed and restarted", 3, []testStep{
		pickLeader, {"@", "broker.kill", picked}, awaitProgram, restartPicked, awaitInSync,
	}},
	{"kill-controller", "the controller is killed and restarted", 3, []testStep{
		pickController, {"@", "broker.kill", picked}, awaitProgram, restartPicked, awaitInSync,
	}},
	{"freeze-broker", "a leader is frozen until it has been replaced", 3, []testStep{
		pickLeader, {"@", "broker.pause", picked}, awaitReplaced,
		{"@_undo", "broker.unpause", ""}, awaitInSync, awaitProgram,
	}},
	{"cut-off-broker", "a leader is cut off from the other brokers until it has been replaced", 3, []testStep{
		pickLeader, {"@", "network.cut_off", picked}, awaitReplaced,
		{"@_undo", "network.heal", ""}, awaitInSync, awaitProgram,
	}},
	{"slow-broker", "a leader's links get 100 ms of delay", 3,
		hindrance("network.slow", ", delay: 100ms", "network.heal")},
	{"fill-disk", "a leader's disk is full (as root on Linux)", 3, hindrance("disk.fill", "", "disk.free")},
	{"rolling-restart", "every broker is restarted in turn", 3, []testStep{{"@", "cluster.roll", ""}, awaitProgram}},
	{"kill-cluster", "all brokers are killed and restarted", 1, []testStep{
		{"@", "cluster.kill", ""}, {"@_restart", "cluster.restart", ""}, awaitInSync, awaitProgram,
	}},
	{"scale-up", "a broker joins, and partitions move to it", 1, []testStep{
		{"@", "broker.join", ""}, {"@_move", "brokers.rebalance", ""}, awaitProgram,
	}},
	{"scale-down", "a broker joins, and a leader is drained and removed", 3, []testStep{
		pickLeader, {"@_join", "broker.join", ""},
		{"@", "cluster.decommission", `brokers: ["${@_pick.name}"], within: 2m`}, awaitProgram,
	}},
}

// awaitReplaced does not wait for the program: clients take a minute to give up on a broker that stays silent.
var awaitReplaced = testStep{"@_replaced", "topic.describe", `name: "` + inputTopic + `"` +
	untilKey + `path: leader, op: "!=", value: "${@_pick.node_id}", within: 60s`}
