package realnode

import (
	"context"
	"slices"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// listPause is the longest time between two lists of one machine.
const listPause = 400 * time.Millisecond

// watchLists has a machine list the groups and the transactional ids during the faults. A backup saves only the groups
// that are listed, and is too rare to meet the moment at which a coordinator moves.
func (b *backups) watchLists(m *machine) {
	c := b.load.cluster
	url := "http://" + m.config.AdminAddr
	groups := adminv1connect.NewGroupsServiceClient(c.operator.http, url)
	transactions := adminv1connect.NewTransactionsServiceClient(c.operator.http, url)
	expect := func(listed []string, wanted ...string) {
		for _, id := range wanted {
			if !slices.Contains(listed, text.Encode(id)) {
				c.fail("lists-whole", "%v lists %q, without %q", m, listed, id)
			}
		}
		c.count("lists", 1)
	}
	for !b.load.isOver() && sleep.For(c.ctx, b.dice.upTo(listPause)) == nil {
		ctx, cancel := context.WithTimeout(c.ctx, callTimeout)
		if got, err := groups.ListGroups(ctx, &adminv1.ListGroupsRequest{}); err == nil {
			listed := xslices.Map(got.GetGroups(), (*adminv1.Group).GetGroupId)
			expect(listed, classicApplication, consumerApplication, shareApplication)
		}
		if got, err := transactions.ListTransactions(ctx, &adminv1.ListTransactionsRequest{}); err == nil {
			expect(xslices.Map(got.GetTransactions(), (*adminv1.Transaction).GetTransactionalId), stillWriter)
		}
		cancel()
	}
}
