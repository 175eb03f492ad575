package metadata

import (
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

func TestHoldIsRenewedOnlyIfNoCompactionBegan(t *testing.T) {
	im := formed(t, Level2, NewNode{ID: 1, Levels: Supported})
	uuids := byte(0)
	env := Env{Now: time.Unix(1e9, 0), NewUUID: func() [16]byte { uuids++; return [16]byte{uuids} }}
	do := func(c Command) string {
		t.Helper()
		d, err := Decide(im, c, env)
		if err != nil {
			t.Fatal(err)
		}
		im, _ = im.Apply(Batch{Base: im.Revision, Records: d.Records})
		if hold, ok := d.Result.(*HoldResult); ok {
			return hold.ID
		}
		return ""
	}
	hold, pass := &HoldCompaction{Topics: []model.TopicID{{1}}}, &BeginCompaction{Topic: model.TopicID{1}}
	for _, expiry := range []time.Duration{CompactionHoldTime + 1, -CompactionHoldTime - 1} {
		first, second := do(hold), do(hold)
		for _, step := range []struct {
			what    string
			after   time.Duration
			command Command
			want    string
		}{
			{"a pass over another topic", 0, &BeginCompaction{Topic: model.TopicID{2}}, ""},
			{"the release of one hold", 0, &ReleaseCompaction{ID: first}, ""},
			{"a pass under the other", 0, pass, second},
			{"a late renewal before any pass", expiry, &HoldCompaction{ID: second}, second},
			{"a pass after the renewal", CompactionHoldTime / 2, pass, second},
			{"a pass after the backup died", 2 * expiry, pass, ""},
			{"a renewal by a clock that is behind", -2 * expiry, &HoldCompaction{ID: second}, ""},
		} {
			env.Now = env.Now.Add(step.after)
			if got := do(step.command); got != step.want {
				t.Errorf("%s: got hold %q, expected %q", step.what, got, step.want)
			}
		}
	}
}
