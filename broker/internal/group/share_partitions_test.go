package group

import (
	"fmt"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/share"
)

// A start of -1 leaves it to share.auto.offset.reset where the group begins.
func TestShareGroupBeginsAtTheFirstRecordOfWhatIsAdded(t *testing.T) {
	now := time.Unix(1000, 0)
	s := New(DefaultLimits())
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	beat := func(epoch Generation) {
		t.Helper()
		caller := Caller{Group: "g", Member: "m", Generation: epoch}
		_, _, err := s.Beat(now, &Beat{Caller: caller, Kind: Share, Topics: []string{"t", "later"}})
		must(err)
	}
	expect := func(when, want string) {
		t.Helper()
		starts, err := s.ShareStarts("g")
		must(err)
		got := ""
		for _, at := range starts {
			got += fmt.Sprintf("%s/%d=%d ", at.Topic, at.Partition, at.Start)
		}
		if got != want {
			t.Errorf("%s: the group is at %q, want %q", when, got, want)
		}
	}
	s.SetCluster(now, topics{"t": 2})
	beat(joinEpoch)
	leader := &ShareRequest{Group: "g", Partition: partition("t/0"), State: &share.State{Start: 7}}
	_, _, err := s.Shared(now, leader)
	must(err)
	_, err = s.KeepShared(now, leader)
	must(err)
	s.SetCluster(now, topics{"t": 3, "later": 1, "other": 1})
	expect("with a member", "later/0=0 t/0=7 t/1=-1 t/2=0 ")

	ahead, _, err := s.Shared(now, &ShareRequest{Group: "g", Partition: partition("t/3")})
	if err != nil || ahead.Start != 0 {
		t.Errorf("a leader that knows a partition before the coordinator gets %+v, error %v", ahead, err)
	}
	beat(leaveEpoch)
	s.SetCluster(now, topics{"t": 5, "other": 2})
	expect("without members", "t/0=7 t/1=-1 t/2=0 t/3=0 t/4=0 ")

	errs, out, err := s.DeleteShareStarts(now, "g", []model.TopicID{idOf("t"), idOf("other")})
	must(err)
	if errs[0] != nil || !refusal.Is(errs[1], refusal.TopicNotFound) || len(out.ResetShares) != 5 {
		t.Errorf("deleting gives %v and resets %v", errs, out.ResetShares)
	}
	_, err = s.SetShareStarts(now, "g", map[model.Partition]model.Offset{partition("other/0"): 3})
	must(err)
	s.SetCluster(now, topics{"t": 6, "other": 3})
	expect("after an operator's changes", "other/0=3 other/2=0 t/5=-1 ")
}
