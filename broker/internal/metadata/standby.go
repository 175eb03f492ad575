package metadata

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/advice"
)

func init() {
	registerCommand(&PromoteTopic{}, "promote_topic")
	registerCommand(&IdentifySource{}, "identify_source")
	registerCommand(&MarkSource{}, "mark_source")
	registerRecord(&SourceMarked{}, "source_marked")
	registerRecord(&TopicPromoted{}, "topic_promoted")
	registerRecord(&SourceIdentified{}, "source_identified")
}

// Source is the topic that a standby topic follows. Its records arrive at the offsets that they have there, and clients write
// none until the standby is promoted.
type Source struct {
	// Topic is its name as Kafka clients use it.
	Topic string `json:"topic"`
	// Cluster has brokers of another cluster, each host:port, or the name of that cluster in the nodes' files of clusters.
	// Empty: the source is in this cluster.
	Cluster string `json:"cluster,omitempty"`
	// DelayMs is how long after its append a record arrives, in milliseconds.
	DelayMs int64 `json:"delay_ms,omitempty"`
	// Keys, when not empty, is a regular expression: other records do not arrive.
	Keys string `json:"keys,omitempty"`
	// ID tells the source from a later topic of the same name. It is zero until the source of a standby from below
	// Level3, or one in another cluster, has first answered, and when that cluster has no topic ids.
	ID model.TopicID `json:"id,omitzero"`
	// Marks say how far the source of a delayed standby was when, so that the delay outlasts its leaders.
	Marks *SourceMarks `json:"marks,omitempty"`
}

// SourceMarks are the marks of each partition, oldest first. Only the first of them may be older than the delay.
type SourceMarks map[int32][]SourceMark

// SourceMark says that the source had the records before End at a time of the controller's clock.
type SourceMark struct {
	AtMs int64        `json:"at_ms"`
	End  model.Offset `json:"end"`
}

// sourceMarksMax bounds the marks of one partition. Without a mark, records only wait for the next one.
const sourceMarksMax = 64

// MarksOf must not be changed.
func (s *Source) MarksOf(partition int32) []SourceMark {
	if s.Marks == nil {
		return nil
	}
	return (*s.Marks)[partition]
}

// WithoutMarks is what names the source and the records that arrive.
func (s Source) WithoutMarks() Source {
	s.Marks = nil
	return s
}

func (s Source) withID(id model.TopicID) *Source {
	s.ID = id
	return &s
}

// String names the source for people.
func (s *Source) String() string {
	if s.Cluster == "" {
		return s.Topic
	}
	return s.Topic + " at " + s.Cluster
}

// PromoteTopic ends that a topic follows another one: clients may write to it from then on.
type PromoteTopic struct {
	ID model.TopicID `json:"id"`
}

// TopicPromoted is a topic that follows no other one any more.
type TopicPromoted struct {
	ID model.TopicID `json:"id"`
}

func (r *TopicPromoted) apply(d *draft) {
	if t := d.ownTopic(r.ID); t != nil {
		t.Follows = nil
	}
}

// IdentifySource notes the topic id of a standby's source. The first one stays.
type IdentifySource struct {
	ID       model.TopicID `json:"id"`
	SourceID model.TopicID `json:"source_id"`
}

// SourceIdentified sets Source.ID of a standby.
type SourceIdentified struct {
	ID       model.TopicID `json:"id"`
	SourceID model.TopicID `json:"source_id"`
}

func (r *SourceIdentified) apply(d *draft) {
	if t := d.ownTopic(r.ID); t != nil && t.Follows != nil {
		t.Follows = t.Follows.withID(r.SourceID)
	}
}

// MarkSource notes how far some partitions of a delayed standby's source are.
type MarkSource struct {
	ID   model.TopicID          `json:"id"`
	Ends map[int32]model.Offset `json:"ends"`
}

// SourceMarked adds to Source.Marks of a standby.
type SourceMarked struct {
	ID   model.TopicID          `json:"id"`
	AtMs int64                  `json:"at_ms"`
	Ends map[int32]model.Offset `json:"ends"`
}

func (c *MarkSource) decide(im *Image, env Env) (Decision, error) {
	t, err := im.named(c.ID, model.TopicName{})
	if err != nil || t.Follows == nil {
		return Decision{}, err
	}
	return Decision{Records: []Record{&SourceMarked{ID: t.ID, AtMs: env.Now.UnixMilli(), Ends: c.Ends}}}, nil
}

func (r *SourceMarked) apply(d *draft) {
	t := d.ownTopic(r.ID)
	if t == nil || t.Follows == nil {
		return
	}
	source, all := *t.Follows, SourceMarks{}
	for _, p := range t.Partitions {
		marks := source.MarksOf(p.ID.Index)
		if end, isMarked := r.Ends[p.ID.Index]; isMarked {
			marks = withMark(marks, SourceMark{r.AtMs, end}, source.DelayMs)
		}
		if len(marks) > 0 {
			all[p.ID.Index] = marks
		}
	}
	source.Marks = &all
	t.Follows = &source
}

// withMark returns a list of its own. No mark in it lies after the new one: the clock may have gone back, and a source
// that has lost records gives their offsets to new ones.
func withMark(old []SourceMark, last SourceMark, delayMs int64) (out []SourceMark) {
	for i, m := range old[:min(len(old), sourceMarksMax-1)] {
		if i+1 == len(old) || last.AtMs-old[i+1].AtMs < delayMs {
			out = append(out, SourceMark{min(m.AtMs, last.AtMs), min(m.End, last.End)})
		}
	}
	return append(out, last)
}

// delayMax keeps a delay within what a topic can be expected to retain, in milliseconds.
const delayMax = 366 * 24 * 3600 * 1000

// follow checks the source of a new topic. The topic takes over what was not given for it, where the source is in this cluster.
func (im *Image) follow(c *CreateTopic) (*CreateTopic, error) {
	s := c.Follows
	if s == nil {
		return c, nil
	}
	if s.DelayMs < 0 || s.DelayMs > delayMax {
		return nil, refusal.New(refusal.InvalidArgument, "delay", fmt.Sprintf("the delay is %d ms, expected 0 to %d", s.DelayMs, delayMax), "correct the delay")
	}
	if _, err := regexp.Compile(s.Keys); err != nil {
		return nil, refusal.New(refusal.InvalidPattern, "keys", fmt.Sprintf("the keys are no regular expression: %v", err), "correct the expression")
	}
	if s.Topic == "" {
		return nil, refusal.New(refusal.InvalidName, c.Name.String(), "the topic to follow has no name", "name it")
	}
	if s.Cluster != "" {
		return c, nil // the standby gets more partitions once the source was asked
	}
	source := im.TopicByKafkaName(s.Topic)
	switch {
	case source == nil:
		return nil, refusal.New(refusal.TopicNotFound, s.Topic, fmt.Sprintf("there is no topic %s to follow", s.Topic),
			"see `topics list`").Then(refusal.ListTopics)
	case source.Name.IsInternal():
		return nil, refusal.New(refusal.TopicProtected, s.Topic, "the cluster keeps this topic for itself", "follow another one")
	}
	taken := *c
	taken.Partitions = len(source.Partitions)
	taken.Follows = s.withID(source.ID)
	taken.Dispatch = cmp.Or(taken.Dispatch, source.Dispatch)
	if taken.Replicas == 0 && taken.DesiredReplicas == 0 {
		taken.DesiredReplicas = source.DesiredReplicas
	}
	taken.Config = maps.Clone(source.Config)
	if taken.Config == nil {
		taken.Config = map[string]string{}
	}
	delete(taken.Config, KeyRestoring)
	delete(taken.Config, KeyRestoreBackup)
	maps.Copy(taken.Config, c.Config)
	return &taken, nil
}

// keepingKeys are the settings that decide which records a topic keeps.
var keepingKeys = []string{
	KeyCleanup, KeyRetentionMs, KeyRetentionBytes, KeyDeleteRetention, KeyMinCompactionLag, KeyMaxMessage,
}

// KeepsMore reports whether a topic keeps every record with one value of a setting that it keeps with another value,
// and more.
func KeepsMore(name, value, than string) bool {
	if name == KeyCleanup { // Each of the two policies deletes less than both together.
		return strings.Contains(than, ",") && value != "" && !strings.Contains(value, ",")
	}
	a, notA := strconv.ParseInt(value, 10, 64)
	b, notB := strconv.ParseInt(than, 10, 64)
	return notA == nil && notB == nil && b >= 0 && (a < 0 || a > b) // A negative number means no limit.
}

// keeps is a setting as it acts on records: a topic that is only compacted has no limit of age or size.
func (t *Topic) keeps(name string) string {
	isLimit := name == KeyRetentionMs || name == KeyRetentionBytes
	if policy, _ := t.Setting(KeyCleanup); isLimit && policy == CleanupCompact {
		return "-1"
	}
	value, _ := t.Setting(name)
	return value
}

// WithoutCompaction returns the settings with which a topic stops compacting, and deletes nothing that it kept before.
func WithoutCompaction(t *Topic) map[string]string {
	return map[string]string{
		KeyCleanup: CleanupDelete, KeyRetentionMs: t.keeps(KeyRetentionMs), KeyRetentionBytes: t.keeps(KeyRetentionBytes),
	}
}

// standbysKeepingUp configures the standbys of a topic in this cluster, so that they do not delete what the topic keeps
// after a change. A standby that kept less than the topic before was told to, and stays as it is.
func (im *Image) standbysKeepingUp(before, after *Topic) (records []Record) {
	raised := slices.DeleteFunc(slices.Clone(keepingKeys), func(name string) bool {
		return !KeepsMore(name, after.keeps(name), before.keeps(name))
	})
	stopsCompacting := before.Compacts() && !after.Compacts()
	if len(raised) == 0 && !stopsCompacting {
		return nil
	}
	for _, t := range im.SortedTopics() {
		// A standby is younger than its source, so the ids rule out a cycle. One that was made below Level3 has none.
		if t.Follows == nil || t.Follows.Cluster != "" || t.Follows.ID != before.ID {
			continue
		}
		changed := *t
		changed.Config = maps.Clone(t.Config)
		if changed.Config == nil {
			changed.Config = map[string]string{}
		}
		for _, name := range raised {
			was, now, own := before.keeps(name), after.keeps(name), t.keeps(name)
			if own == was || KeepsMore(name, own, was) && KeepsMore(name, now, own) {
				changed.Config[name] = now
			}
		}
		if stopsCompacting && changed.Compacts() {
			maps.Copy(changed.Config, WithoutCompaction(&changed))
		}
		if !maps.Equal(changed.Config, t.Config) {
			records = append(records, &TopicConfigured{ID: t.ID, Config: changed.Config})
			records = append(records, im.standbysKeepingUp(t, &changed)...)
		}
	}
	return records
}

// apart leaves nodes for the copies of a standby that are lost with no copy of its source: those in other racks, or else other nodes. Where
// they are too few for the wanted replicas, all nodes are left.
func (im *Image) apart(eligible []*Node, from *Source, wanted int) []*Node {
	if from == nil || from.Cluster != "" || im.TopicByKafkaName(from.Topic) == nil {
		return eligible
	}
	racks, nodes := map[string]bool{}, map[model.NodeID]bool{}
	for _, p := range im.TopicByKafkaName(from.Topic).Partitions {
		for _, id := range p.Replicas {
			nodes[id] = true
			if n := im.Nodes[id]; n != nil && n.Rack != "" {
				racks[n.Rack] = true
			}
		}
	}
	for _, isNear := range []func(*Node) bool{
		func(n *Node) bool { return nodes[n.ID] || racks[n.Rack] },
		func(n *Node) bool { return nodes[n.ID] },
	} {
		if left := slices.DeleteFunc(slices.Clone(eligible), isNear); len(left) >= max(wanted, 1) {
			return left
		}
	}
	return eligible
}

func (c *PromoteTopic) decide(im *Image, _ Env) (Decision, error) {
	t, err := im.named(c.ID, model.TopicName{})
	if err != nil {
		return Decision{}, err
	}
	if t.Follows == nil {
		return Decision{Result: &TopicResult{Topic: t}}, nil // it was promoted before
	}
	changed := *t
	changed.Follows = nil
	return Decision{Records: []Record{&TopicPromoted{ID: t.ID}}, Result: &TopicResult{Topic: &changed}}, nil
}

func (c *IdentifySource) decide(im *Image, _ Env) (Decision, error) {
	t, err := im.named(c.ID, model.TopicName{})
	if err != nil {
		return Decision{}, err
	}
	if t.Follows == nil || !t.Follows.ID.IsZero() {
		return Decision{Result: &TopicResult{Topic: t}}, nil
	}
	changed := *t
	changed.Follows = t.Follows.withID(c.SourceID)
	identified := &SourceIdentified{ID: t.ID, SourceID: c.SourceID}
	return Decision{Records: []Record{identified}, Result: &TopicResult{Topic: &changed}}, nil
}

// errFollows refuses what would make a standby differ from its source.
func errFollows(t *Topic) error {
	name := strings.TrimPrefix(t.Name.String(), "/"+model.DefaultNamespace+"/")
	return refusal.New(refusal.TopicProtected, t.Name, fmt.Sprintf("the topic follows %s, and is changed with it", t.Follows), "").
		Advise(advice.Run("%s when the source is lost", "topics", "promote", name).If("the source is lost"))
}
