package backup

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/ister-mq/ister/internal/leaf/plural"
)

// lacks is what a look at the cluster passed over.
type lacks struct {
	restoring, lost, deleted   []string
	hiddenTopics, hiddenGroups int
	hiddenSubjects             int
	// hiddenConfigs counts the topics that are in the backup without their settings.
	hiddenConfigs int
	// isInStore reports that some of lost is in the remote store.
	isInStore bool
}

// The parts of a cluster that only some roles may see.
const (
	accessWords         = "users, ACLs and quotas"
	groupSettingsWords  = "the settings of groups"
	brokerSettingsWords = "the settings of brokers"
	namespacesWords     = "the namespaces without topics"
)

// noteUnseen notes a part of the cluster that the maker's roles do not cover.
func (m *Manifest) noteUnseen(what string) {
	m.LeftOut = append(m.LeftOut, what+", which its maker may not see")
}

// noteLacks writes into the manifest what the backup lacks, so that a restore can say it as well.
func (c *Created) noteLacks() {
	m := c.Manifest
	c.Restoring, c.Lost = m.lacks.restoring, m.lacks.lost
	for _, topic := range c.Restoring {
		m.LeftOut = append(m.LeftOut, fmt.Sprintf("topic %s, whose restore had not ended", topic))
	}
	if len(m.Only) == 0 && m.Access == nil && !m.WithoutQuorum {
		m.noteUnseen(accessWords)
	}
	// A backup of some topics lacks hidden groups and subjects too, since nobody knows which topics they belong to.
	if n := m.lacks.hiddenTopics; n > 0 {
		c.Denied = append(c.Denied, plural.Count(n, "topic")+" that its maker may not see")
	}
	if n := m.lacks.hiddenConfigs; n > 0 {
		c.Denied = append(c.Denied, "the settings of "+plural.Count(n, "topic")+", which its maker may not see")
	}
	if n := m.lacks.hiddenGroups; n > 0 {
		c.Denied = append(c.Denied, "the positions of "+plural.Count(n, "group")+" that its maker may not see")
	}
	if n := m.lacks.hiddenSubjects; n > 0 {
		c.Denied = append(c.Denied, "the schemas of "+plural.Count(n, "subject")+" that its maker may not see")
	}
	tails := m.unknownTails()
	m.LeftOut = slices.Concat(m.LeftOut, c.Denied, c.Lost, tails, c.Expired, m.lacks.deletedWords())
	m.Whole = len(m.Only) == 0 && len(c.Restoring) == 0 && m.lacks.hiddenTopics == 0 && !m.WithoutQuorum &&
		len(tails) == 0
}

// gaps is the kinds of things that a backup lacks, a bit for each. A backup is complete if it has no gaps.
type gaps uint32

const (
	gapTopics gaps = 1 << iota
	gapTopicSettings
	gapGroups
	gapSchemas
	gapGroupSettings
	gapBrokerSettings
	gapNamespaces
	gapAccess
	gapRestoring
	gapDeleted // what the cluster itself deleted while the backup was made
	gapConsistency
	gapQuorum
	gapOther // mostly records: unknown tails, and partitions of which no replica answered
)

// gapWords tell the kind of an entry of Manifest.LeftOut. Manifests of all releases have only these texts.
var gapWords = map[gaps]*regexp.Regexp{
	gapTopics:         regexp.MustCompile(`^\d+ topics? that`),
	gapTopicSettings:  regexp.MustCompile(`^the settings of \d+ topic`),
	gapGroups:         regexp.MustCompile(`^the positions of \d+ group`),
	gapSchemas:        regexp.MustCompile(`^the schemas of \d+ subject`),
	gapGroupSettings:  regexp.MustCompile(`^` + groupSettingsWords),
	gapBrokerSettings: regexp.MustCompile(`^the settings of (groups and )?brokers`),
	gapNamespaces:     regexp.MustCompile(`^` + namespacesWords),
	gapAccess:         regexp.MustCompile(`^` + accessWords),
	gapRestoring:      regexp.MustCompile(`whose restore had not ended$`),
	gapDeleted:        regexp.MustCompile(`deleted while it was made$`),
}

func gapsOf(leftOut string) (found gaps) {
	for gap, words := range gapWords {
		if words.MatchString(leftOut) {
			found |= gap
		}
	}
	if found == 0 {
		return gapOther
	}
	return found
}

func (m *Manifest) gaps() (found gaps) {
	for _, what := range m.LeftOut {
		found |= gapsOf(what)
	}
	isFull := len(m.Only) == 0
	if isFull && m.Access == nil {
		found |= gapAccess
	}
	if isFull && !m.isWhole() && len(m.LeftOut) == 0 {
		found |= gapTopics // An early release did not note the topics that its user could not see.
	}
	if !m.Consistent {
		found |= gapConsistency
	}
	if m.WithoutQuorum {
		found |= gapQuorum
	}
	return found
}

// extent is what pruning has to know of a backup's contents.
type extent struct {
	gaps   gaps
	topics []string // sorted
}

func (m *Manifest) extent() extent {
	e := extent{gaps: m.gaps()}
	for _, t := range m.Topics {
		e.topics = append(e.topics, t.Name)
	}
	slices.Sort(e.topics)
	return e
}

// replaces reports whether a backup lacks no kind of thing that an older one has. If it has left topics out, a topic
// that only the older one has may still exist.
func (e extent) replaces(older extent) bool {
	isMissing := func(topic string) bool {
		_, isThere := slices.BinarySearch(e.topics, topic)
		return !isThere
	}
	hasLeftTopicsOut := e.gaps&(gapTopics|gapRestoring) != 0
	if hasLeftTopicsOut && slices.ContainsFunc(older.topics, isMissing) {
		return false
	}
	return e.gaps&^older.gaps == 0
}

func (e extent) isReplacedBy(newer []extent) bool {
	return slices.ContainsFunc(newer, func(other extent) bool { return other.replaces(e) })
}
