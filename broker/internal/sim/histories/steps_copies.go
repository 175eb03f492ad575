package histories

import (
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/xslices"
)

func init() {
	steps = append(steps,
		&step{"follow", standbys, 7, false, []string{"topics create"}, follow},
		&step{"promote", standbys, 5, true, []string{"topics promote"}, promote},
		&step{"back-up", backups, 7, true, []string{"backup create"}, backUp},
		&step{"restore-topic", backups, 4, true, []string{"backup restore"}, restoreTopic},
		&step{"restore-cluster", backups, 3, false, []string{"backup restore"}, restoreCluster},
		&step{"copy-schemas", schemas, 2, true, []string{"schemas import"}, copySchemas},
		&step{"lose-cluster", standbys, 1, false, nil, loseCluster},
	)
}

// otherSite is any site but s, which is started if there is none.
func (h *history) otherSite(s *site) *site {
	if other, isThere := xslices.Find(h.sites, func(other *site) bool { return other != s }); isThere {
		return other
	}
	other := h.newSite(pick(h, []int{1, 1, 3}), h.has(tiering))
	createTopic(h, other)
	return other
}

// follow makes a standby of a topic, in its cluster or in another.
func follow(h *history, s *site) bool {
	source := h.pickTopic(s, standbys, anyTopic)
	if source == nil {
		return false
	}
	at, link := s, following{site: s, source: source.id}
	words := line("--follow %v", source.name)
	if h.oneIn(2) && !s.Image().Access.Enabled {
		at, link.seeds = h.otherSite(s), slices.Clone(s.machines)
		words = line("--follow %s --source-cluster %s", source.name.Kafka(), strings.Join(s.brokerAddrs(), ","))
	}
	if h.oneIn(3) {
		link.keys = regexp.MustCompile("^k[1-4]$")
		words = append(words, "--filter", link.keys.String())
	}
	if link.isHeldBack = h.oneIn(5); link.isHeldBack {
		words = append(words, "--delay", "1h")
	} else if h.oneIn(5) {
		words = append(words, "--delay", "2s")
	}
	if at.store != nil && !source.wasCompacted {
		words = append(words, h.orNot(h.tieringFlags()...)...)
	}
	name := h.topicName(at)
	t, o := h.create(at, name, func() *topic {
		t := newTopic()
		t.follows, t.touched = &link, maps.Clone(source.touched)
		return t
	}, append(line("topics create %s", name), words...))
	if t != nil {
		t.isWarned = source.isWarned || strings.Contains(o.stdout+o.stderr, "schema")
	}
	return true
}

func promote(h *history, s *site) bool {
	t := h.pickTopic(s, standbys, func(t *topic) bool { return t.follows != nil })
	if t == nil {
		return false
	}
	how := pick(h, []string{"--force", "--force", "--accept-data-loss"})
	if t.follows.isDetached && h.oneIn(2) {
		how = ""
	}
	h.may(s, line("topics promote %v %s", t.name, how)...)
	return true
}

// copySchemas imports the schemas of another cluster, whose ids may mean others here.
func copySchemas(h *history, s *site) bool {
	if len(h.sites) < sitesMax {
		return false
	}
	file := filepath.Join(h.dir, "schemas.json")
	if export := h.admin(h.otherSite(s), "schemas", "export"); export.isDone() {
		h.writeFile(s, file, export.stdout)
		h.admin(s, "schemas", "import", file)
	}
	return true
}

func loseCluster(h *history, s *site) bool {
	if len(h.sites) < sitesMax {
		return false
	}
	h.abandon(s)
	return true
}

// savedBackup is the model of a backup.
type savedBackup struct {
	id, location string
	of           *site
	// topics are what a restore has to give, by their full names.
	topics map[string]*topic
	acls   []string // nil if they are not known
}

// backUp makes a backup while clients write, and at times while the operator does other things.
func backUp(h *history, s *site) bool {
	if len(s.topics) == 0 {
		return false
	}
	s.touch(backups)
	saved := &savedBackup{location: "/backups-of-" + s.name, of: s, topics: map[string]*topic{}, acls: h.describeACLs(s)}
	h.reconcile(s)
	before := xslices.Map(s.topics, (*topic).clone)
	words := line("backup create %s --output json", saved.location)
	isSlow, isWhole := h.depth == 1 && h.oneIn(2), !s.isTroubled() && s.unsettled() == "" && len(s.damages) == 0
	if isSlow {
		words = append(words, "--rate", fmt.Sprint(10_000+s.bytes()/3))
	}
	var o *outcome
	h.spawn(func() { o = new(h.admin(s, words...)) })
	if isSlow {
		h.sleep(h.upTo(time.Second))
		h.meanwhile(s)
	}
	for o == nil {
		h.sleep(poll)
	}
	var said struct {
		Backup  string
		LeftOut []string `json:"left_out"`
	}
	if !o.decode(&said) && isWhole && !strings.Contains(o.stderr, "BACKUP_COMPACTED") {
		h.failf(s, "backup-made", "no backup of a sound cluster: %s", oneLine(o.stderr))
	}
	if !o.isDone() || len(said.LeftOut) > 0 {
		return true
	}
	for _, then := range before {
		if now := s.topic(then.id); now != nil && now.losses == then.losses {
			saved.topics[then.name.String()] = asSaved(then, now)
		}
	}
	if !slices.Equal(saved.acls, h.describeACLs(s)) || isSlow {
		saved.acls = nil
	}
	saved.id, h.backups = said.Backup, append(h.backups, saved)
	h.must(s, "backup", "verify", saved.location, "--backup", saved.id)
	return true
}

// bytes is about how much the topics of a site hold.
func (s *site) bytes() (sum int) {
	for _, p := range s.partitions() {
		for e := range p.log().claims {
			sum += len(e.value)
		}
	}
	return sum
}

// asSaved is what a backup has of a topic that was as then when the backup began, and is as now at its end.
func asSaved(then, now *topic) *topic {
	then.grow(len(now.logs))
	for i, l := range then.logs {
		l.release(func(e *entry) bool { return now.logs[i].claims[e] != required })
		l.allowLater(now.logs[i])
		if then.follows != nil || l.rewinds != now.logs[i].rewinds {
			clear(l.positions)
		}
		for group, at := range l.positions {
			l.positions[group] = min(at, l.end) // The log has lost records, and a restore puts the group at its end.
		}
		l.end = 0 // An open transaction is left out.
	}
	then.wasCompacted, then.touched = now.wasCompacted, maps.Clone(now.touched)
	then.isUnknown = then.isUnknown || now.isUnknown
	then.follows, then.schema, then.mayGo, then.isTiered = nil, nil, false, false
	return then
}

// restored makes the model of a topic that comes out of a backup.
func (b *savedBackup) restored(name string, hasGroups bool) func() *topic {
	return func() *topic {
		if b.topics[name] == nil {
			return unknownTopic()
		}
		t := b.topics[name].clone()
		t.lineage += b.location + "/" + b.id
		for _, l := range t.logs {
			if !hasGroups {
				clear(l.positions)
			}
		}
		return t
	}
}

// pickBackup draws a backup, mostly the newest.
func (h *history) pickBackup() *savedBackup {
	if len(h.backups) > 0 && h.oneIn(2) {
		return h.backups[len(h.backups)-1]
	}
	return pick(h, h.backups)
}

// restoreTopic brings one topic back: under its name if that is free, else beside it.
func restoreTopic(h *history, s *site) bool {
	b := h.pickBackup()
	if b == nil || len(b.topics) == 0 || s.isTroubled() || len(s.topics) > topicsMax {
		return false
	}
	from := pick(h, slices.Sorted(maps.Keys(b.topics)))
	name, words := from, line("backup restore %s --backup %s --topic %s", b.location, b.id, from)
	if s.topicNamed(from) != nil {
		name = h.newName("/default/restored")
		words = append(words, "--as", name)
	}
	if t, o := h.create(s, name, b.restored(from, name == from), words); t != nil && !o.isDone() {
		h.failf(s, "backup-made", "the restore of %s has begun, and does not end: %s", name, oneLine(o.stderr))
	}
	return true
}

// restoreCluster brings a whole backup back into a new cluster, which takes the place of the youngest.
func restoreCluster(h *history, _ *site) bool {
	if len(h.backups) == 0 {
		return false
	}
	if len(h.sites) == sitesMax {
		h.abandon(h.sites[sitesMax-1])
	}
	h.restoreAnew(h.pickBackup())
	return true
}

func (h *history) restoreAnew(b *savedBackup) {
	s := h.newSite(pick(h, []int{1, 1, 3}), h.has(tiering))
	words := line("backup restore %s --backup %s --access --output json", b.location, b.id)
	var said struct{ Topics []struct{ Name string } }
	h.must(s, append(words, "--dry-run")...).decode(&said)
	for _, t := range said.Topics {
		s.expected[t.Name] = b.restored(t.Name, true)
	}
	h.must(s, words...)
	clear(s.expected)
	for _, name := range slices.Sorted(maps.Keys(b.topics)) {
		if s.topicNamed(name) == nil {
			h.failf(s, "acked-kept", "the restore of backup %s does not bring %s back", b.id, name)
		}
	}
	if got := h.describeACLs(s); b.acls != nil && got != nil && !slices.Equal(got, b.acls) {
		h.failf(s, "meaning-kept", "the backup was made with the ACLs %q, and its restore gives %q", b.acls, got)
	}
}
