package node

import (
	"fmt"
	"path"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// lostSegments leaves the topic "orders" with one replica of each partition, and partition 0 without its segments.
func lostSegments(r *adminRig) []any {
	r.do("DeleteTopic", `{"name":"orders"}`)
	r.must(&metadata.CreateTopic{
		Name:       model.TopicName{Namespace: model.DefaultNamespace, Topic: "orders"},
		Assignment: [][]model.NodeID{{1}, {1}, {1}},
	})
	records(r)
	first := func() *metadata.Partition { return r.controller().Image().TopicByKafkaName("orders").Partitions[0] }
	n, id := r.nodes[0], first().ID
	if err := n.Stop(); err != nil {
		r.t.Fatal(err)
	}
	if err := n.disk.RemoveAll(path.Join("/data/logs", id.String())); err != nil {
		r.t.Fatal(err)
	}
	r.start(n)
	eventually(r.t, "the loss is known", func() bool {
		return first().Leader == model.NoNode && first().Impairment(1) != nil && r.controller().Image().Unfenced(1)
	})
	return nil
}

// An election alone recovers nothing: the new leader has yet to salvage or create its log.
func TestRecoverySucceedsOnlyIfTheNewLeaderServes(t *testing.T) {
	t.Parallel()
	for topic, lose := range map[string]func(*adminRig) []any{"orders": lostSegments, "single": lostReplica} {
		for name, disk := range map[string]struct {
			delay time.Duration
			err   error
		}{
			"sound":  {},
			"slow":   {delay: 500 * time.Millisecond},
			"full":   {err: syscall.ENOSPC},
			"broken": {err: syscall.EIO},
		} {
			t.Run(topic+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					r := newAdminRig(t, nil)
					lose(r)
					recoverOnDisks(r, topic, disk.delay, disk.err)
				})
			})
		}
	}
}

func TestRepeatedRecoveryWaitsForTheSalvageToo(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newAdminRig(t, nil)
		lostSegments(r)
		id := r.controller().Image().TopicByKafkaName("orders").Partitions[0].ID
		salvaged := time.Now().Add(2*openWait + openWait/2)
		r.nodes[0].disk.Delay(func(op vfs.Op, name string) {
			if op == vfs.OpCreate && strings.Contains(name, id.String()) {
				time.Sleep(time.Until(salvaged)) // virtual
			}
		})
		for call, wantsError := range []bool{true, true, false} {
			answer := r.do("RecoverTopic", `{"name":"orders","accept_data_loss":true}`)
			hasError, isOpen := field(answer, "error") != "", r.nodes[0].data.LogOf(id) != nil
			if hasError != wantsError || hasError == isOpen {
				t.Errorf("call %d got %s; the log is open: %v", call+1, answer, isOpen)
			}
		}
	})
}

// recoverOnDisks recovers partition 0 while the creation of its files is slow, or fails.
func recoverOnDisks(r *adminRig, topic string, delay time.Duration, failure error) {
	id := r.controller().Image().TopicByKafkaName(topic).Partitions[0].ID
	for _, n := range r.nodes {
		n.disk.Fail(func(op vfs.Op, name string) error {
			if op != vfs.OpCreate || !strings.Contains(name, id.String()) {
				return nil
			}
			time.Sleep(delay) // virtual
			return failure
		})
	}
	request := `{"name":"` + topic + `","partitions":[0],"accept_data_loss":true}`
	answer, err := r.call(r.controller(), "RecoverTopic", request, 30*time.Second)
	if err != nil {
		r.t.Fatal(err)
	}
	if failure != nil {
		if !strings.Contains(answer, strings.ReplaceAll(failure.Error(), " ", "")) {
			r.t.Errorf("got %s, want the error %q", answer, failure)
		}
		// The operator does what the error advises.
		for _, n := range r.nodes[:3] {
			n.disk.Fail(nil)
			n.kill()
			r.start(n)
		}
		r.awaitReady(r.nodes[:3]...)
		answer = r.do("RecoverTopic", "%s", request)
	}
	leader := r.controller().Image().Partition(id).Leader
	isOpen := leader != model.NoNode && r.nodes[leader-1].data.LogOf(id) != nil
	if field(answer, "error") != "" || !isOpen {
		r.t.Errorf("got %s; the log is open on the leader: %v", answer, isOpen)
	}
}

// A request loses its controller, and another operator recovers what is left. Only then is the request repeated.
func TestRepeatedRecoveryReportsOnlyItsOwn(t *testing.T) {
	t.Parallel()
	for topic, lose := range map[string]func(*adminRig) []any{"orders": lostSegments, "single": lostReplica} {
		for _, l := range []loss{{entry: 1, isReplicated: true}, {entry: 2, isReplicated: true}, {entry: 1, isResult: true}} {
			t.Run(topic+"/"+l.String(), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					r := newAdminRig(t, nil)
					lose(r)
					request := `{"name":"` + topic + `","partitions":[0],"accept_data_loss":true}`
					r.abandon(change{method: "RecoverTopic"}, request, l)
					isOthers := field(r.do("RecoverTopic", "%s", request), "leader") != ""
					for range 2 {
						answer, err := r.send(r.controller(), "RecoverTopic", request, idHeader, someID)
						isClaimed := err == nil && field(answer, "leader") != ""
						if isClaimed == isOthers || err != nil && !strings.Contains(fmt.Sprint(err), "OUTCOME_UNKNOWN") {
							t.Errorf("another has recovered it: %t; the repetition got %s, %v", isOthers, answer, err)
						}
					}
				})
			})
		}
	}
}
