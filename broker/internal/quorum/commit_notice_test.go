package quorum

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// slowPipeline takes a second for each send.
type slowPipeline struct{ sent int }

func (p *slowPipeline) AppendEntries(*raft.AppendEntriesRequest, *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	time.Sleep(time.Second)
	p.sent++
	return nil, nil
}
func (*slowPipeline) Consumer() <-chan raft.AppendFuture { return nil }
func (*slowPipeline) Close() error                       { return nil }

// A wait for a mutex does not count as blocked in a bubble of synctest, so that the clock would stop here.
func TestSendsOfAPipelineWaitForEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := &slowPipeline{}
		notices := newNotifier()
		p := notices.wrap(slow, func(uint64) error { return nil }, func(*raft.AppendEntriesRequest) {})
		started := time.Now()
		request := &raft.AppendEntriesRequest{Entries: []*raft.Log{{Index: 7, Term: 1}}}
		done := make(chan struct{}, 2)
		for range 2 {
			go func() {
				_, _ = p.AppendEntries(request, new(raft.AppendEntriesResponse))
				done <- struct{}{}
			}()
		}
		<-done
		<-done
		notices.committed(7)
		time.Sleep(1500 * time.Millisecond)
		synctest.Wait()
		if took := time.Since(started); took != 3500*time.Millisecond || slow.sent != 3 {
			t.Fatalf("%d sends in %v, expected two sends and a commit notice, one after the other", slow.sent, took)
		}
		_ = p.Close()
	})
}
