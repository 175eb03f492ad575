package mcp

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/kafkaops"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// kafkaPlans is the directory of saved plans, in that of the runs.
const kafkaPlans = "kafka-plans"

var (
	kafkaTopicArguments = []argument{
		{name: "topics", kind: kindStrings, doc: "balance only these, among themselves; * stands for any text", split: splitNames},
		{name: "exclude", kind: kindStrings, doc: "topics that count, but do not move", split: splitNames},
	}
	kafkaPlanArguments = []argument{
		{name: "to_broker_ids", kind: kindString, pattern: `^[0-9]{1,9}(,[0-9]{1,9})*$`, doc: "the only brokers that get new replicas, such as 4,5"},
		{name: "save_as", kind: kindString, pattern: patternNewRun, doc: "save the plan by this name, for review and for " + kafkaRunName},
	}
	kafkaSavedArgument = argument{name: "plan", kind: kindString, pattern: patternNewRun, required: true, doc: "the name that save_as gave it"}
)

func (s *Server) kafkaPlanFile(name string) string {
	return filepath.Join(s.config.RunsDir, kafkaPlans, name+".json")
}

func kafkaInvalid(message, advice string) error {
	return kafkaRefused(&client.Refusal{
		Kind: adminv1.Refusal_INVALID, Reason: "INVALID_ARGUMENT", Message: message, Advice: advice,
	})
}

func (s *Server) kafkaGoal(in input) (goal kafkaops.Goal, err error) {
	if in.tool.name == kafkaRunName {
		if goal, err = kafkaops.LoadGoal(s.kafkaPlanFile(in.text("plan"))); err != nil {
			return goal, kafkaInvalid(err.Error(), "save a plan with save_as of kafka_rebalance or kafka_decommission")
		}
		return goal, nil
	}
	goal = kafkaops.Goal{Kind: kafkaops.Rebalance, MovesMax: int(in.number("max_moves"))}
	if _, isGiven := in.values["broker_id"]; isGiven {
		goal = kafkaops.Goal{Kind: kafkaops.Decommission, Brokers: []int32{in.id("broker_id")}}
	}
	if topics, isGiven := in.values["topics"].([]string); isGiven && len(topics) == 0 {
		return goal, kafkaInvalid("topics is empty", "name some, or leave it out for all")
	}
	goal.Topics = slices.Compact(slices.Sorted(slices.Values(in.texts("topics"))))
	goal.Excluded = slices.Compact(slices.Sorted(slices.Values(in.texts("exclude"))))
	for _, word := range splitNames(in.text("to_broker_ids")) {
		id, _ := strconv.ParseInt(word, 10, 32) // The pattern has checked it.
		goal.Receivers = append(goal.Receivers, int32(id))
	}
	slices.Sort(goal.Receivers)
	goal.Receivers = slices.Compact(goal.Receivers)
	return goal, nil
}

// saveKafkaPlan returns the file, or "" if none was asked for. The call that confirms a plan does not save it again.
func (s *Server) saveKafkaPlan(in input, plan *kafkaops.Plan) (string, error) {
	if in.text("save_as") == "" || in.text("plan_id") != "" {
		return "", nil
	}
	file := s.kafkaPlanFile(in.text("save_as"))
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return "", fmt.Errorf("make a directory for the plan: %w", err)
	}
	return file, plan.Save(file)
}

// kafkaRepeats is the call that goes on with a goal, if a tool has it.
func (s *Server) kafkaRepeats(g *kafkaops.Goal) []step {
	call := step{Args: map[string]any{}, Why: "goes on"}
	switch {
	case g == nil:
		return nil
	case g.PlanFile != "":
		name := strings.TrimSuffix(filepath.Base(g.PlanFile), ".json")
		if s.kafkaPlanFile(name) != g.PlanFile {
			return nil
		}
		call.Tool, call.Args["plan"] = kafkaRunName, name
	case g.Kind == kafkaops.Rebalance:
		call.Tool, call.Args["max_moves"] = "kafka_rebalance", g.MovesMax
	case g.Kind == kafkaops.Decommission && len(g.Brokers) == 1:
		call.Tool, call.Args["broker_id"] = "kafka_decommission", g.Brokers[0]
	default:
		return nil
	}
	if len(g.Topics) > 0 {
		call.Args["topics"] = g.Topics
	}
	if len(g.Excluded) > 0 {
		call.Args["exclude"] = g.Excluded
	}
	if len(g.Receivers) > 0 {
		call.Args["to_broker_ids"] = strings.Join(xslices.Map(g.Receivers, func(id int32) string { return fmt.Sprint(id) }), ",")
	}
	return []step{call}
}
