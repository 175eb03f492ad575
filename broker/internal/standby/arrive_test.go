package standby

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// at builds a batch of one-letter records, each its own key, from an offset on. A producer other than 0 is one of a transaction.
func at(base model.Offset, letters string, producer model.ProducerID) []byte {
	options := record.BuildOptions{BaseOffset: base}
	if producer != 0 {
		options.Transactional, options.Producer = true, &record.Producer{ID: producer}
	}
	var records []record.Rec
	for _, l := range letters {
		records = append(records, record.Rec{Key: []byte(string(l)), Value: []byte(string(l)), Timestamp: int64(base)})
	}
	return record.Build(options, records...)
}

func marker(base model.Offset, producer model.ProducerID, commit bool) []byte {
	b := record.BuildMarker(record.Marker{Producer: producer, Commit: commit}, 0).Bytes()
	record.Stamp(b, base, 0)
	return b
}

// shown prints what a log would hold: a letter for each record, a dot for each offset without one.
func shown(t *testing.T, b []byte) string {
	t.Helper()
	var out strings.Builder
	for len(b) > 0 {
		batch, rest, h, err := record.Next(b)
		if err != nil {
			t.Fatal(err)
		}
		if h.Idempotent() || h.IsTransactional() {
			t.Error("a producer arrived")
		}
		span := []byte(strings.Repeat(".", int(min(h.LastOffsetDelta+1, 20))))
		_ = record.EachKeyed(batch, math.MaxInt32, func(k record.Keyed) bool {
			span[k.Offset-h.BaseOffset] = k.Key[0]
			return true
		})
		out.Write(span)
		b = rest
	}
	return out.String()
}

func TestOnlyCommittedRecordsArriveAtTheirOffsets(t *testing.T) {
	join := func(batches ...[]byte) (out []byte) {
		for _, b := range batches {
			out = append(out, b...)
		}
		return out
	}
	all := func(record.Header) bool { return true }
	for _, c := range []struct {
		name  string
		end   model.Offset
		got   fetched
		rules rules
		want  string
		next  model.Offset
	}{
		{"plain records", 5, fetched{records: join(at(5, "ab", 0), at(7, "c", 0)), stable: 8}, rules{isDue: all}, "abc", 8},
		{"a batch that has arrived comes again", 7, fetched{records: join(at(5, "ab", 0), at(7, "c", 0)), stable: 8}, rules{isDue: all}, "c", 8},
		{"compaction left a hole", 5, fetched{records: at(8, "c", 0), stable: 9}, rules{isDue: all}, "...c", 9},
		{"an aborted and a committed transaction", 0, fetched{
			records: join(at(0, "ab", 7), at(2, "c", 8), marker(3, 7, false), at(4, "d", 7), marker(5, 7, true), marker(6, 8, true)),
			aborted: []dataapi.Aborted{{Producer: 7, First: 0}}, stable: 7,
		}, rules{isDue: all}, "..c.d..", 7},
		{"a filter keeps offsets", 0, fetched{records: join(at(0, "abc", 0), at(3, "aa", 0)), stable: 5}, rules{isDue: all, keys: regexp.MustCompile("b")}, ".b...", 5},
		{"young records wait", 0, fetched{records: join(at(0, "ab", 0), at(2, "cd", 0)), stable: 4},
			rules{isDue: func(h record.Header) bool { return h.MaxTimestamp < 2 }}, "ab", 2},
		{"the last batch is cut short", 0, fetched{records: join(at(0, "ab", 0), at(2, "cd", 0)[:70]), stable: 4}, rules{isDue: all}, "ab", 2},
		{"a source whose records are all deleted", 0, fetched{start: 9, stable: 9}, rules{isDue: all}, ".........", 9},
		{"deleted records are not taken for a gap before the first batch is known", 0, fetched{start: 9, stable: 12}, rules{isDue: all}, "", 0},
		{"offsets that one append cannot cover", 0, fetched{records: at(5e9, "a", 0), start: 5e9, stable: 5e9 + 1}, rules{isDue: all}, strings.Repeat(".", 20), record.GapMax - 1},
	} {
		came, err := arrive(c.end, c.got, c.rules)
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		if got := shown(t, came.batches); got != c.want || came.next != c.next {
			t.Errorf("%s: %q up to %d, want %q up to %d", c.name, got, came.next, c.want, c.next)
		}
	}
	broken := at(0, "ab", 0)
	broken[len(broken)-1]++
	if _, err := arrive(0, fetched{records: broken}, rules{isDue: all}); err == nil {
		t.Error("a damaged batch arrived")
	}
	if _, err := arrive(1, fetched{records: at(0, "ab", 0)}, rules{isDue: all}); err == nil {
		t.Error("half a batch arrived")
	}
}

func TestRecordsThatTheSourceHasDeletedDoNotArrive(t *testing.T) {
	got := fetched{records: at(0, "abcd", 0), start: 2, stable: 4}
	came, err := arrive(0, got, rules{isDue: func(record.Header) bool { return true }})
	if err != nil || shown(t, came.batches) != "..cd" {
		t.Errorf("got %s: %v", shown(t, came.batches), err)
	}
}

// TestDelayedRecordsWithTimesInTheFutureArrive: a producer's clock may be wrong by years.
func TestDelayedRecordsWithTimesInTheFutureArrive(t *testing.T) {
	p, now := &part{}, time.Unix(1e9, 0)
	for minute := range 200 {
		old := p.old(now.Add(time.Duration(minute)*time.Minute), time.Hour, model.Offset(minute))
		if want := model.Offset(max(0, minute-60)); old > want || old < want-2 {
			t.Fatalf("after %d minutes offset %d counts as old, want about %d", minute, old, want)
		}
	}
	if len(p.marks) > marksMax {
		t.Errorf("%d moments are remembered", len(p.marks))
	}
}

func TestClustersAreFoundByAddressOrName(t *testing.T) {
	file := filepath.Join(t.TempDir(), "clusters.yaml")
	write := func(text string, mode os.FileMode) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(file, mode); err != nil {
			t.Fatal(err)
		}
	}
	if c, err := findCluster("", "a:1,b:2"); err != nil || fmt.Sprint(c.Brokers) != "[a:1 b:2]" {
		t.Error(c, err)
	}
	write("east:\n  brokers: [a:1]\n  user: me\n  password: secret\n", 0o600)
	c, err := findCluster(file, "east")
	if err != nil || c.User != "me" {
		t.Error(c, err)
	}
	if _, err := c.options(nil); err != nil {
		t.Error(err)
	}
	for _, name := range []string{"", file} {
		if _, err := findCluster(name, "west"); err == nil {
			t.Error("an unknown cluster was found")
		}
	}
	write("east:\n  broker: a:1\n", 0o600)
	if _, err := findCluster(file, "east"); err == nil {
		t.Error("a misspelt key was passed over")
	}
	write("east:\n  brokers: [a:1]\n", 0o644)
	if _, err := findCluster(file, "east"); err == nil || !strings.Contains(err.Error(), "chmod") {
		t.Error("a file that everybody may read:", err)
	}
}

// Compaction joins batches that lost all their records into one gap, and a standby that was behind may end inside it.
func TestStandbyGoesOnInsideAGapOfTheSource(t *testing.T) {
	got := fetched{records: append(record.NewGap(0, 4, 0), at(5, "ab", 0)...), stable: 7}
	came, err := arrive(3, got, rules{isDue: func(record.Header) bool { return true }})
	if err != nil || came.next != 7 || shown(t, came.batches) != "..ab" {
		t.Errorf("%q arrived, up to offset %d: %v", shown(t, came.batches), came.next, err)
	}
}
