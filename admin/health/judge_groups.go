package health

import (
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// groupLimitNear is the part of a limit from which its use is a warning.
const groupLimitNear = 0.8

// groupLimit is one value of the label of ister_group_limit_used.
type groupLimit struct {
	name    string
	what    string // takes the use and the limit
	beyond  string // what happens once it is reached
	setting string // that raises it; "": there is none
	remedy  string // what else helps
	isBytes bool
	// losesData reports that the remedy does.
	losesData bool
}

const stateBytesSetting = "group.coordinator.state.max.bytes"

// groupLimits leave out that of transactional ids, which makes room by itself.
var groupLimits = []groupLimit{
	{
		name: "stored_bytes", what: "the offsets in a partition of __consumer_offsets take %s of %s", isBytes: true,
		beyond: "new groups are refused there", setting: stateBytesSetting,
		remedy: "delete groups that are not used, and so their committed offsets, many at once with --prefix of groups delete", losesData: true,
	},
	{
		name: "active_bytes", what: "the members in a partition of __consumer_offsets take %s of %s", isBytes: true,
		beyond: "new groups are refused there", setting: stateBytesSetting, remedy: "stop clients that are not needed",
	},
	{
		name: "members", what: "a group has %s of %s members", beyond: "further members are refused",
		setting: "group.max.size", remedy: "run fewer clients in the group",
	},
	{
		name: "member_bytes", what: "the members of a classic group take %s of %s", isBytes: true,
		beyond: "further members are refused",
		remedy: "run fewer clients in the group, or give them group.protocol=consumer",
	},
	{
		name: "configured_groups", what: "%s of %s groups have settings of their own",
		beyond: "further groups get none",
		remedy: "take back those of groups that are not used, with --delete-config of groups alter",
	},
}

func groupLimitMetric(which, limit string) string {
	return "ister_group_limit_" + which + `{limit="` + limit + `"}`
}

// hasGroupMetrics reports whether any broker is of a build that has them.
func (j *judge) hasGroupMetrics() bool {
	return slices.ContainsFunc(j.facts.Nodes, func(n Node) bool {
		_, has := n.Metrics[groupLimitMetric("max", "members")]
		return has
	})
}

// groups checks that groups are within their limits, and that their dead letters are written.
func (j *judge) groups() string {
	fullest, waiting := 0.0, 0
	for _, l := range groupLimits {
		fullest = max(fullest, j.groupLimit(l))
	}
	for _, n := range j.facts.Nodes {
		waiting += j.deadLetters(n)
	}
	return fmt.Sprintf("at most %.0f%% of a limit is used; dead letters that wait: %d", 100*fullest, waiting)
}

// groupLimit judges one limit at the broker that is nearest to it, and returns how much of it is used there.
func (j *judge) groupLimit(l groupLimit) (part float64) {
	var at int32
	var used, most, needed float64
	for _, n := range j.facts.Nodes {
		u, m := n.Metrics[groupLimitMetric("used", l.name)], n.Metrics[groupLimitMetric("max", l.name)]
		if needed = max(needed, 2*u); m > 0 && u/m > part {
			at, used, most, part = n.ID, u, m, u/m
		}
	}
	// A few members are all that an operator wants who has set a small limit.
	if part < groupLimitNear || l.name == "members" && most < 1000 {
		return part
	}
	show := func(n float64) string {
		if l.isBytes {
			return userinput.FormatSize(int64(n))
		}
		return fmt.Sprint(int64(n))
	}
	steps := advice.Advice{{Says: l.remedy, LosesData: l.losesData}}
	if l.setting != "" {
		steps[0].Says = "or " + l.remedy
		raise := fmt.Sprintf("%s=%d", l.setting, int64(min(needed, math.MaxInt32)))
		steps = slices.Insert(steps, 0, advice.Run("%s makes room", "config", "set", raise))
	}
	severity, code, outlook := Warning, "GROUP_LIMIT_NEAR", "; beyond that, "
	if part >= 1 {
		severity, code, outlook = Error, "GROUP_LIMIT_REACHED", ", so "
	}
	j.advise(severity, code, node(at), steps, "at %s %s%s%s",
		broker(at), fmt.Sprintf(l.what, show(used), show(most)), outlook, l.beyond)
	return part
}

// deadLetters tells of the letters that a broker cannot write, or not whole. It returns how many wait.
func (j *judge) deadLetters(n Node) (waiting int) {
	for _, series := range slices.Sorted(maps.Keys(n.Metrics)) {
		name, _, _ := strings.Cut(series, "{")
		switch value := int(n.Metrics[series]); {
		case value == 0:
		case name == "ister_share_dead_letters_waiting_records":
			waiting += value
			j.lettersWait(n, labelsOf(series), value)
		case name == "ister_share_dead_letter_needed_bytes":
			topic := labelsOf(series)["topic"]
			j.found(Warning, "DEAD_LETTER_TOPIC_SMALL", object{name: topic},
				fmt.Sprintf("`topics alter %s --config max.message.bytes=%d`", j.fullName(topic), j.mostNeeded(series)),
				"%s had a dead letter of %s, for which %s has no room",
				broker(n.ID), userinput.FormatSize(int64(value)), topic)
		case series == `ister_share_dead_letters_total{content="without_record"}`:
			j.found(Info, "DEAD_LETTERS_INCOMPLETE", node(n.ID),
				"their header __dlq.errors.omitted and the broker's log say why, and where the records were",
				"%s has written %s without the record since its start",
				broker(n.ID), plural.Count(value, "dead letter"))
		}
	}
	return waiting
}

// mostNeeded is the largest value that any broker has in a series, so that one remedy helps them all.
func (j *judge) mostNeeded(series string) (most int64) {
	for _, n := range j.facts.Nodes {
		most = max(most, int64(n.Metrics[series]))
	}
	return most
}

func (j *judge) lettersWait(n Node, labels map[string]string, records int) {
	group, topic := labels["group"], labels["topic"]
	another := fmt.Sprintf(
		"`groups alter %s --config errors.deadletterqueue.topic.name=%s` gives the group another topic",
		text.Word(text.Decode(group)), j.freeTopicName())
	why, remedy := "does not take them", "bring back the brokers of that topic; the letters are then written"
	switch labels["cause"] {
	case "not_created":
		why, remedy = "cannot be created, for which the broker's log has the reason", another
	case "standby":
		why, remedy = "is a standby", another+"; or promote the standby"
	case "restoring":
		why, remedy = "is being restored", "let the restore end; the letters are then written"
	case "too_small":
		why, remedy = "has no room for any", "raise its max.message.bytes, as DEAD_LETTER_TOPIC_SMALL says"
	case "source_unreadable":
		why, remedy = "waits for records that cannot be read", "mend the remote store or the disk that holds them"
	}
	j.found(Error, "DEAD_LETTERS_WAITING", object{name: "group " + group}, remedy,
		"share group %q has given up %s at %s, and stalls unless its dead letters are written: %s %s",
		group, plural.Count(records, "record"), broker(n.ID), topic, why)
}

// fullName is how commands name a topic that Kafka clients know by a name.
func (j *judge) fullName(kafkaName string) string {
	for _, t := range j.facts.Topics {
		if t.GetKafkaName() == kafkaName {
			return t.GetName()
		}
	}
	return text.Word(kafkaName)
}

// freeTopicName is a name for dead letters that no topic has.
func (j *judge) freeTopicName() string {
	name := "dead-letters"
	for i := 2; j.fullName(name) != name; i++ {
		name = fmt.Sprint("dead-letters-", i)
	}
	return name
}

var labelPair = regexp.MustCompile(`(\w+)=("(?:[^"\\]|\\.)*")`)

// labelsOf reads the labels of a series, such as name{a="b"}.
func labelsOf(series string) map[string]string {
	out := map[string]string{}
	for _, pair := range labelPair.FindAllStringSubmatch(series, -1) {
		out[pair[1]], _ = strconv.Unquote(pair[2]) // Prometheus escapes a subset of what Go does.
	}
	return out
}
