package backup

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ister-mq/ister/admin/client"
)

// omission is one way in which a backup can come to lack something.
type omission struct {
	name  string
	cause func(*Created)
	// fails reports that create ends with BACKUP_INCOMPLETE. isOfCluster marks what only a full backup has.
	fails, isOfCluster bool
}

var omissions = []omission{
	{"topics", func(c *Created) { c.Manifest.lacks.hiddenTopics = 2 }, true, true},
	{"groups", func(c *Created) { c.Manifest.lacks.hiddenGroups = 1 }, true, false},
	{"schemas", func(c *Created) { c.Manifest.lacks.hiddenSubjects = 3 }, true, false},
	{"topic settings", func(c *Created) { c.Manifest.lacks.hiddenConfigs = 1 }, true, false},
	{"a tail", func(c *Created) { c.Manifest.Topics[0].Partitions[0].isTailUnknown = true }, true, false},
	{"users", func(c *Created) { c.Manifest.Access = nil }, true, true},
	{"group settings", func(c *Created) { c.Manifest.noteUnseen(groupSettingsWords) }, true, false},
	{"broker settings", func(c *Created) { c.Manifest.noteUnseen(brokerSettingsWords) }, true, true},
	{"namespaces", func(c *Created) { c.Manifest.noteUnseen(namespacesWords) }, true, true},
	{"a restoring topic", func(c *Created) { c.Manifest.lacks.restoring = []string{"/default/r"} }, true, true},
	{"a deleted topic", func(c *Created) { c.Manifest.lacks.deleted = []string{"/default/d"} }, false, true},
	{"a hold", func(c *Created) { c.Manifest.Consistent = false }, true, false},
}

// putLacking stores a backup as Create would after these omissions, and checks that it says so.
func putLacking(t *testing.T, store Store, hour int, only []string, omitted []omission) {
	t.Helper()
	putBackup(t, store, hour, func(m *Manifest) {
		m.Only, m.Consistent = only, true
		if len(only) == 0 {
			m.Access = &Access{}
		}
		made, fails, named := Created{Manifest: m}, false, len(omitted)
		for _, o := range omitted {
			o.cause(&made)
			fails = fails || o.fails
		}
		made.noteLacks()
		if !m.Consistent {
			named-- // It has a field of its own.
		}
		if len(m.LeftOut) != named || client.IsReason(made.Refusal(), ReasonIncomplete) != fails {
			t.Errorf("a backup of %v without %v lacks %q, and ends with %v", only, omitted, m.LeftOut, made.Refusal())
		}
		if (m.Result() != client.Whole) != fails {
			t.Errorf("a backup of %v without %v is verified as %+v", only, omitted, m.Result())
		}
	})
}

func TestARestoreIsIncompleteIfItsBackupLacksWhatItWasAskedFor(t *testing.T) {
	one := []string{"/default/a"}
	always := []string{"topic settings", "a tail", "a hold"}
	for _, restore := range []struct {
		what   What
		misses []string // besides always
	}{
		{What{}, []string{
			"topics", "groups", "schemas", "group settings", "broker settings", "namespaces", "a restoring topic",
		}},
		{What{Topics: one}, []string{"groups", "schemas", "group settings"}},
		{What{Topics: one, As: "/default/b"}, []string{"schemas"}},
		{What{Topics: one, As: "/default/b", WithoutSchemas: true}, nil},
	} {
		for _, o := range omissions {
			m := &Manifest{Consistent: true, Access: &Access{}, Topics: []Topic{{Partitions: make([]Partition, 1)}}}
			made := Created{Manifest: m}
			o.cause(&made)
			made.noteLacks()
			got := Restored{LeftOut: m.missingFor(restore.what)}.Result()
			if want := slices.Contains(slices.Concat(always, restore.misses), o.name); (got != client.Whole) != want {
				t.Errorf("%+v of a backup without %s: got %+v", restore.what, o.name, got)
			}
		}
	}
}

// A schedule runs while its user's rights and the cluster's state change at random. A backup is pruned exactly when
// it is beyond --keep and a newer one that stays lacks nothing that it has.
func TestNoBackupIsDisplacedByOneThatLacksMore(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		store, keep := newShuffledStore(seed, 0), 1+random.IntN(2)
		only := [][]string{nil, {"/default/a"}}[seed%2]
		var history [][]omission
		var want []int
		for hour := range 8 {
			omitted := slices.DeleteFunc(slices.Clone(omissions), func(o omission) bool {
				return random.IntN(7) > 0 || o.isOfCluster && only != nil
			})
			history = append(history, omitted)
			putLacking(t, store, hour, only, omitted)
		}
		for hour, omitted := range history[:len(history)-keep] {
			lacksMore := func(newer omission) bool {
				return !slices.ContainsFunc(omitted, func(o omission) bool { return o.name == newer.name })
			}
			replaces := func(newer []omission) bool { return !slices.ContainsFunc(newer, lacksMore) }
			if slices.ContainsFunc(history[hour+1:], replaces) {
				want = append(want, hour)
			}
		}
		expectPruned(t, store, keep, want...)
	}
}
