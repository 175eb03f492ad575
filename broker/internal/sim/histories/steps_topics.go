package histories

import (
	"fmt"
	"path/filepath"
)

const topicsMax = 5

func init() {
	steps = append(steps,
		&step{"create-topic", "", 3, true, []string{"topics create", "namespaces create"}, createTopic},
		&step{"delete-topic", deletion, 3, true, []string{"topics delete", "namespaces delete"}, deleteTopic},
		&step{"delete-records", deletion, 8, true, []string{"topics delete-records"}, deleteRecords},
		&step{"add-partitions", "", 1, true, []string{"topics add-partitions"}, addPartitions},
		&step{"write-much", "", 2, true, nil, writeMuch},
		&step{"switch-compaction", compaction, 3, true, []string{"topics alter"}, switchCompaction},
		&step{"new-schema", schemas, 4, true, []string{"schemas register", "schemas config", "schemas mode"}, newSchema},
		&step{"move-group", positions, 3, true, []string{"groups reset-offsets", "groups delete"}, moveGroup},
	)
}

// furnish gives a new site its first topics, with some records.
func (h *history) furnish(s *site) {
	for range 2 + h.dice.IntN(2) {
		createTopic(h, s)
	}
}

// create types a command that makes a topic, and returns its model if the topic is there.
func (h *history) create(s *site, name string, build func() *topic, words []string) (*topic, outcome) {
	s.expected[name] = build
	o := h.may(s, words...)
	if o.isDone() { // The model reads the metadata only while a broker is ready.
		h.within(readyBound, func() string {
			h.reconcile(s)
			return lacking(s.topicNamed(name) != nil)
		})
	}
	// On slow links it may take longer until a broker is ready.
	isUnseen := o.isDone() && s.topicNamed(name) == nil
	if isUnseen {
		s.expected[name] = func() *topic {
			delete(s.expected, name) // It was created once, and must not return after a deletion.
			return build()
		}
	} else if !o.isUncertain() {
		delete(s.expected, name)
	}
	return s.topicNamed(name), o
}

// topicName draws a name that the site does not have. It may be that of a topic which was deleted.
func (h *history) topicName(s *site) string {
	name := fmt.Sprintf("/%s/t%d", pick(h, []string{"default", "default", "default", "shop"}), h.dice.IntN(topicsMax+2))
	if s.topicNamed(name) != nil || s.expected[name] != nil {
		name = h.newName("/default/u")
	}
	if name[1] == 's' && s.Image().Namespaces["shop"] == nil {
		h.may(s, "namespaces", "create", "shop")
	}
	return name
}

// topicFlags draws replicas and settings for a new topic.
func (h *history) topicFlags(s *site) (words []string) {
	if !h.oneIn(3) {
		words = line("--replication-factor %d", 1+h.dice.IntN(min(3, len(s.machines))))
	}
	words = append(words, h.orNot("--config", "segment.bytes=16384")...)
	switch {
	case h.has(compaction) && h.oneIn(3):
		words = append(words, line("--config cleanup.policy=compact --config segment.ms=1000 "+
			"--config min.cleanable.dirty.ratio=0.01 --config delete.retention.ms=%d", pick(h, []int{2000, 86400000}))...)
	case s.store != nil && !h.oneIn(4):
		words = append(words, h.tieringFlags()...)
	}
	return words
}

func createTopic(h *history, s *site) bool {
	if len(s.topics) >= topicsMax {
		return false
	}
	name := h.topicName(s)
	t, _ := h.create(s, name, newTopic,
		append(line("topics create %s --partitions %d", name, 1+h.dice.IntN(3)), h.topicFlags(s)...))
	if t == nil {
		return true
	}
	t.touched[racks], t.touched[upgrades] = s.racks != nil, h.has(upgrades)
	if h.has(schemas) && h.oneIn(2) {
		h.register(s, t)
	}
	h.fill(s, t, 3, 0)
	return true
}

// fill writes some batches to each partition of a topic, as far as that succeeds.
func (h *history) fill(s *site, t *topic, batches, size int) {
	for _, p := range s.partitions() {
		for left, tries := batches, batches+3; p.topic == t && left > 0 && tries > 0; tries-- {
			if h.write(p, 10, size) == nil {
				left--
			} else {
				h.sleep(poll)
			}
		}
	}
}

func writeMuch(h *history, s *site) bool {
	t := h.pickTopic(s, "", isWritable)
	if t != nil {
		h.fill(s, t, 10, 0)
	}
	return t != nil
}

func deleteTopic(h *history, s *site) bool {
	t := h.pickTopic(s, deletion, anyTopic)
	if t == nil {
		return false
	}
	h.may(s, "topics", "delete", t.name.String())
	if t.name.Namespace != "default" && h.oneIn(2) {
		h.admin(s, "namespaces", "delete", t.name.Namespace) // Its advice would delete the other topics.
	}
	return true
}

func deleteRecords(h *history, s *site) bool {
	t := h.pickTopic(s, deletion, anyTopic)
	if t == nil {
		return false
	}
	index := h.dice.IntN(len(t.logs))
	l := t.logs[index]
	before := fmt.Sprintf("%d --partition %d", l.start+h.dice.Int64N(max(0, l.end-l.start)+1), index)
	h.may(s, line("topics delete-records %v --before %s", t.name, pick(h, []string{before, before, before, "latest"}))...)
	return true
}

func addPartitions(h *history, s *site) bool {
	t := h.pickTopic(s, "", func(t *topic) bool { return len(t.logs) < 4 })
	if t != nil {
		h.may(s, line("topics add-partitions %v --partitions %d", t.name, len(t.logs)+1)...)
	}
	return t != nil
}

func switchCompaction(h *history, s *site) bool {
	t := h.pickTopic(s, "", anyTopic)
	if t != nil {
		h.may(s, line("topics alter %v --config segment.ms=1000 --config min.cleanable.dirty.ratio=0.01 "+
			"--config cleanup.policy=%s", t.name, pick(h, []string{"compact", "compact,delete", "delete"}))...)
	}
	return t != nil
}

// register gives a topic a schema that no other has, for the values that clients write from now on.
func (h *history) register(s *site, t *topic) {
	field, file := h.newName("field"), filepath.Join(h.dir, "schema.avsc")
	text := `{"type":"record","name":"R","fields":[{"name":"` + field + `","type":"string","default":""}]}`
	h.writeFile(s, file, text)
	var said struct{ ID int }
	if o := h.may(s, line("schemas register %s-value %s --output json", t.name.Kafka(), file)...); o.decode(&said) {
		t.schema, t.touched[schemas] = &schema{said.ID, field}, true
	}
}

func newSchema(h *history, s *site) bool {
	t := h.pickTopic(s, "", isWritable)
	if t == nil {
		return false
	}
	if h.oneIn(4) {
		h.may(s, "schemas", "config", "--set", pick(h, []string{"NONE", "FULL", "BACKWARD_TRANSITIVE"}))
		h.may(s, "schemas", "mode", "--set", "READWRITE")
	}
	h.register(s, t)
	h.fill(s, t, 1, 0)
	return true
}

func moveGroup(h *history, s *site) bool {
	s.touch(positions)
	if group := pick(h, groups); h.oneIn(3) {
		h.may(s, "groups", "delete", group)
	} else {
		h.may(s, line("groups reset-offsets %s --to=%s", group, pick(h, []string{"earliest", "latest", "-5"}))...)
	}
	return true
}
