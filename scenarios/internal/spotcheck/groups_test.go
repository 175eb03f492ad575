package spotcheck

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/runfile"
)

func (r *rig) commit(group, topic string, offset int64) {
	offsets := kadm.Offsets{}
	offsets.AddOffset(topic, 0, offset, -1)
	r.must(kadm.NewClient(r.client).CommitAllOffsets(r.t.Context(), group, offsets))
}

func (r *rig) deleteGroup(group string) {
	_, err := kadm.NewClient(r.client).DeleteGroup(r.t.Context(), group)
	r.must(err)
}

// begin starts a watch whose looks the test makes.
func (r *rig) begin(compared string, since *Marks) {
	config := Config{Topics: runfile.ParseCompared(compared), Except: []string{"own"}, Every: time.Hour, Since: since}
	var err error
	r.watch, err = Begin(r.t.Context(), r.client, config)
	r.must(err)
	r.watch.Close()
}

func (r *rig) report() *Report {
	report, err := r.watch.Compare(r.t.Context(), 0)
	r.must(err)
	return report
}

// handOver ends the watch, and returns its marks as the next one reads them.
func (r *rig) handOver() *Marks {
	r.report()
	dir := r.t.TempDir()
	r.must(r.watch.Marks().Save(dir))
	marks, err := LoadMarks(dir)
	r.must(err)
	return marks
}

// The rule: a group has kept its offsets only if that was seen, whether one watch or two have followed it.
func TestWhatHappensToAGroupGetsItsOutcome(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		compared string
		happen   func(*rig)
		doubt    string
	}{
		"it goes on":       {"*", func(r *rig) { r.commit("a/billing", "t", 55); r.move() }, ""},
		"it is gone":       {"*", func(r *rig) { r.deleteGroup("a/billing") }, "its offset in t/0 was gone"},
		"it goes back":     {"t", func(r *rig) { r.commit("a/billing", "t", 7) }, "went back from 50 to 7"},
		"it is waived":     {"*,except-group:a*", func(r *rig) { r.deleteGroup("a/billing") }, ""},
		"it is named":      {"*," + runfile.WithoutGroup("a/billing"), func(r *rig) { r.deleteGroup("a/billing") }, ""},
		"another is named": {"*,except-group:a", func(r *rig) { r.deleteGroup("a/billing") }, "was gone"},
		"the run's own":    {"*", func(r *rig) { r.deleteGroup("reader") }, ""},
		"it begins anew": {"*", func(r *rig) {
			r.deleteGroup("a/billing")
			r.must(r.watch.groups.look(r.t.Context(), true))
			r.commit("a/billing", "t", 60)
		}, "was gone"},
		"it may not be read": {"*", func(r *rig) {
			r.kafka.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.OffsetFetch}, Err: kerr.GroupAuthorizationFailed, Count: -1})
		}, "could not be read"},
	} {
		for _, isBetweenWatches := range []bool{false, true} {
			if isBetweenWatches && name == "it begins anew" { // Nobody looks in between.
				continue
			}
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				r := newRig(t, nil)
				r.commit("a/billing", "t", 50)
				r.commit("reader", "own", 0)
				r.begin(c.compared, nil)
				if isBetweenWatches {
					marks := r.handOver()
					c.happen(r)
					r.begin(c.compared, marks)
				} else {
					c.happen(r)
				}
				report := r.report()
				if (report.Doubts() == 0) != (c.doubt == "") || !strings.Contains(report.Doubt(), c.doubt) {
					t.Errorf("got %q, expected %q: %s", report.Doubt(), c.doubt, report.Summary())
				}
			})
		}
	}
}

// The rule: what is lost between two watches is found by the second, and nothing else is.
func TestAWatchGoesOnFromTheMarksOfAnother(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		kept, written int
		want          Outcome
	}{
		"more records": {60, 5, Same}, "a lost end": {59, 0, Lost}, "an overwritten end": {30, 40, Lost}, "all": {0, 0, Lost},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, nil)
			r.begin("*", nil)
			r.begin("*", r.handOver())
			r.handOver()
			r.lose(c.kept, nil)
			marks := r.watch.Marks() // They have the id that the topic has now.
			r.write(c.written, 1)
			r.begin("*", marks)
			if report := r.report(); len(report.Partitions) != 1 || report.Count(c.want) != 1 {
				t.Errorf("got %s, expected %s", report.Summary(), c.want)
			}
		})
	}
}

func TestTheLogOfOffsetsCountsOnlyIfItLosesRecords(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	r.must(r.kafka.CreateTopic(offsetLogs[0], 1, nil))
	r.must(r.connect().ProduceSync(t.Context(), &kgo.Record{Topic: offsetLogs[0], Value: []byte("commit")}).FirstErr())
	r.begin("t", nil)
	if report := r.report(); len(report.Partitions) != 1 {
		t.Errorf("with a sound log: %+v", report.Partitions)
	}
	r.watch.all()[0].highest++ // It has had one more commit.
	if report := r.report(); !strings.Contains(report.First(Lost), offsetLogs[0]+"/0: its end offset went back") {
		t.Errorf("with a log that has lost its end: %s", report.Summary())
	}
}
