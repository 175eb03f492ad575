package backup

import (
	"errors"
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
)

// A backup is written as its topics, one letter each. A leading * marks a full backup. A leading ? marks a backup of an
// earlier release, which does not say whether it is full.
func TestLatestIsNeverABackupThatLacksWantedTopics(t *testing.T) {
	const refused, inFirst = -1, -2
	for _, story := range []struct {
		backups, wanted string
		want            int
	}{
		{"*abc b", "", refused},
		{"*abc ?b", "", refused},
		{"?abc ?b", "", refused},
		{"a b", "", refused},
		{"*abc b", "ab", refused},
		{"*abc b", "b", 1},
		{"*abc b", "a", 0},
		{"*abc b *ab", "", 2},
		{"*abc *b", "", 1},
		{"*a ab", "", 1},
		{"b b", "", 1},
		{"*ab *a", "b", inFirst},
	} {
		store := openStore(t, t.TempDir())
		for i, topics := range strings.Fields(story.backups) {
			m := &Manifest{Format: formatName, Version: formatVersion, ID: idAt(i), Whole: topics[0] == '*'}
			for _, name := range strings.Split(strings.TrimLeft(topics, "*?"), "") {
				m.Topics = append(m.Topics, Topic{Name: name, Partitions: []Partition{{End: 1}}})
				if topics[0] != '*' && topics[0] != '?' {
					m.Only = append(m.Only, name)
				}
			}
			if err := m.save(t.Context(), store); err != nil {
				t.Fatal(err)
			}
		}
		got, err := LoadToRestoreTopics(t.Context(), store, "latest", strings.Split(story.wanted, ""))
		if story.want == inFirst {
			var r *client.Refusal
			if !errors.As(err, &r) || r.Reason != ReasonNotFound || !strings.Contains(r.Advice, idAt(0)) {
				t.Errorf("%+v: the older backup is not named: %v", story, err)
			}
		} else if story.want == refused && !client.IsReason(err, ReasonAmbiguous) ||
			story.want != refused && (err != nil || got.ID != idAt(story.want)) {
			t.Errorf("%+v: got %+v, %v", story, got, err)
		}
	}
}

func TestLatestIsNeverAnIncompleteBackupThatEndsBeforeAnOlderOne(t *testing.T) {
	upTo := func(end int64) []Topic { return []Topic{{Name: "a", ID: "1", Partitions: []Partition{{End: end}}}} }
	older := &Manifest{ID: idAt(0), Whole: true, Topics: upTo(1000)}
	for _, end := range []int64{900, 1000, 1100} {
		_, err := newestWith([]*Manifest{{ID: idAt(1), Topics: upTo(end)}, older}, nil)
		if client.IsReason(err, ReasonAmbiguous) != (end < 1000) {
			t.Errorf("with the end %d: %v", end, err)
		}
	}
}

func TestBackupSaysThatItLacksWhatItsMakerMayNotSee(t *testing.T) {
	hidden := int32(2)
	listed := &adminv1.ListTopicsResponse{Topics: []*adminv1.Topic{{Name: "/default/a"}}, Hidden: &hidden}
	for _, named := range [][]string{nil, {"/default/a"}} {
		m := &Manifest{Consistent: true}
		var err error
		if m.Topics, m.lacks, err = chooseTopics(listed, named); err != nil {
			t.Fatal(err)
		}
		m.noteChoice(named)
		made := Created{Manifest: m}
		made.noteLacks()
		if isAll := named == nil; m.isWhole() || client.IsReason(made.Refusal(), ReasonIncomplete) != isAll ||
			strings.Contains(strings.Join(m.LeftOut, ""), "2 topics") != isAll {
			t.Errorf("of %v: whole %v, without %q: %v", named, m.isWhole(), m.LeftOut, made.Refusal())
		}
	}
}
