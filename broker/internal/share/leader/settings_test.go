package leader

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/ister-mq/ister/broker/internal/kafka"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
)

// unleased is node 1 at revision 5, without a lease. Voter 2 gives an answer if it has one, and voter 3 is silent.
type unleased struct {
	control
	Peers
	answer *groupSettings
}

func (*unleased) LeaseValid() bool       { return false }
func (*unleased) Voters() []model.NodeID { return []model.NodeID{1, 2, 3} }

func (u *unleased) Image() *metadata.Image {
	im := u.control.Image()
	im.Revision = 5
	im.Nodes = map[model.NodeID]*metadata.Node{1: {ID: 1}, 2: {ID: 2}, 3: {ID: 3}}
	return im
}

func (u *unleased) Call(ctx context.Context, to peer.Target, _ string, _, response any) error {
	if to.Node == 2 && u.answer != nil {
		*response.(*groupSettings) = *u.answer
		return nil
	}
	<-ctx.Done()
	return ctx.Err()
}

func TestLeaderWithoutALeaseRefusesOnlyAGroupWhoseSettingsItLacks(t *testing.T) {
	other := map[string]string{metadata.KeyShareIsolation: metadata.ReadCommitted}
	for name, one := range map[string]struct {
		answer *groupSettings
		want   error
	}{
		"the quorum is lost":         {nil, nil},
		"something else has changed": {&groupSettings{Revision: 6}, nil},
		"the voter lags":             {&groupSettings{Revision: 4, Values: other}, nil},
		"the settings have changed":  {&groupSettings{Revision: 6, Values: other}, errOldSettings},
	} {
		synctest.Test(t, func(t *testing.T) {
			node := &unleased{answer: one.answer}
			s := &Sharing{
				cfg: Config{Control: node, Peers: node, States: &coordinator{}},
				ctx: t.Context(), ticking: true, partitions: map[key]*partition{},
			}
			p, err := s.open(kafka.ShareMember{Group: "g", Member: "m"}, model.Partition{})
			if err == nil {
				err = p.ready(t.Context())
			}
			if !errors.Is(err, one.want) {
				t.Errorf("%s: got %v, want %v", name, err, one.want)
			}
		})
	}
}
