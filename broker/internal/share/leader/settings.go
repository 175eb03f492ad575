package leader

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

const (
	settingsQuestion = "shares.settings"
	// settingsTimeout is how long a leader without a lease waits for the voters' answers.
	settingsTimeout = 2 * time.Second
)

var errOldSettings = refusal.New(refusal.NotLeader, "partition",
	"this node has not received the latest settings of the group", "fetch again")

// groupSettings are the settings of a group in the metadata of one node.
type groupSettings struct {
	Revision model.Revision    `json:"revision"`
	Values   map[string]string `json:"values,omitempty"`
}

func (s *Sharing) answerSettings(_ context.Context, _ peer.Identity, id group.ID) (any, error) {
	im := s.cfg.Control.Image()
	return groupSettings{Revision: im.Revision, Values: im.Groups[string(id)]}, nil
}

// checkSettings refuses a group whose latest settings have not reached this node. With the old ones, the group
// could begin at the end of its topic, read aborted records, or give records up without dead letters.
//
// A change is answered once it is on every node that has a lease. A node without a lease asks the voters. One that
// does not answer is no obstacle, since consuming goes on while the quorum is lost.
func (s *Sharing) checkSettings(id group.ID) error {
	if s.cfg.Control.LeaseValid() {
		return nil
	}
	ctx, cancel := context.WithTimeout(s.ctx, settingsTimeout)
	defer cancel()
	self, _ := s.cfg.Control.Self()
	im := s.cfg.Control.Image()
	var isOld atomic.Bool
	var calls sync.WaitGroup
	for _, voter := range s.cfg.Control.Voters() {
		n := im.Nodes[voter]
		if n == nil || voter == self {
			continue
		}
		calls.Go(func() {
			var theirs groupSettings
			if s.cfg.Peers.Call(ctx, targetOf(n), settingsQuestion, id, &theirs) != nil {
				return
			}
			if theirs.Revision > im.Revision && !maps.Equal(theirs.Values, im.Groups[string(id)]) {
				isOld.Store(true)
				cancel()
			}
		})
	}
	calls.Wait()
	if isOld.Load() {
		return errOldSettings
	}
	return nil
}
