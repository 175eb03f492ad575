package load

import (
	"strings"
	"testing"

	"github.com/ister-mq/ister/scenarios/internal/verdict"
)

func startSlowLoad(t *testing.T, config Config) *Load {
	_, recorder, bootstrap := streamOn(t, "a")
	config.ID, config.Bootstrap, config.Topics, config.Keys = "l", bootstrap, []string{"a"}, 8
	config.Shapes = []Shape{{Rate: 100, Sizes: []int{100}}}
	l, err := Start(t.Context(), config, recorder)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.Close)
	return l
}

func TestFillsAddUpAndAreJudged(t *testing.T) {
	l := startSlowLoad(t, Config{})
	for _, fill := range []struct{ total, want int64 }{{250_000, 300_000}, {1_000_000, 1_000_000}, {1, 1_000_000}} {
		got, err := l.Fill(t.Context(), fill.total, 100_000)
		if got != fill.want || err != nil || l.Acked() < got/100_000 {
			t.Fatalf("fill to %d: %d bytes, %d acknowledged, %v", fill.total, got, l.Acked(), err)
		}
	}
	if err := l.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	read, err := l.Read(t.Context(), l.config.Bootstrap)
	if err != nil {
		t.Fatal(err)
	}
	v, err := verdict.Judge(l.recorder.Snapshot(), "l", read)
	if err != nil || v.Violations() > 0 || int64(v.InLog) != l.Sent() || v.InLog < 10 {
		t.Errorf("%d sent: %+v, %v", l.Sent(), v, err)
	}
	if _, err := l.Fill(t.Context(), 2_000_000, 100_000); err == nil || !strings.Contains(err.Error(), "has stopped") {
		t.Errorf("fill of a stopped load: %v", err)
	}
}

func TestFillFailsWithItsRecords(t *testing.T) {
	_, err := startSlowLoad(t, Config{}).Fill(t.Context(), 1, 2_000_000)
	if err == nil || !strings.Contains(err.Error(), "MESSAGE_TOO_LARGE") {
		t.Errorf("fill with a record that is too large: %v", err)
	}
	_, err = startSlowLoad(t, Config{Messages: 5}).Fill(t.Context(), 1, 1000)
	if err == nil || !strings.Contains(err.Error(), "without messages") {
		t.Errorf("fill of a bounded load: %v", err)
	}
}

func TestPayloadHasItsSize(t *testing.T) {
	for size := range 40 {
		p := newPayload(Config{ID: "l"}, "a", []string{"k"}, 0, size)
		if len(p.value) != max(size, len(p.uid)+1) || uidOf(p.value) != p.uid {
			t.Errorf("size %d: %q", size, p.value)
		}
	}
}
