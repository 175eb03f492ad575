package ops

import (
	"context"
	"fmt"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// ListBrokers lists the brokers.
var ListBrokers = define(Op[None, *adminv1.ListBrokersResponse]{
	Info: Info{
		Command: "brokers list", Tool: "brokers_list", Risk: ReadOnly,
		Short: "List brokers with their leaders, replicas and log size",
	},
	Send: func(ctx context.Context, c Cluster, _ None) (*adminv1.ListBrokersResponse, error) {
		return c.Brokers.ListBrokers(ctx, &adminv1.ListBrokersRequest{})
	},
	Summary: func(_ None, r *adminv1.ListBrokersResponse) string {
		all := r.GetBrokers()
		active := xslices.Count(all, func(b *adminv1.Broker) bool { return b.GetState() == adminv1.Node_ACTIVE })
		fenced := xslices.Count(all, (*adminv1.Broker).GetFenced)
		return fmt.Sprintf("%s, %d active, %d fenced", plural.Count(len(all), "broker"), active, fenced)
	},
})

// LeaderBroker finds the controller.
var LeaderBroker = define(Op[None, *adminv1.Broker]{
	Info: Info{Command: "brokers leader-broker", Risk: ReadOnly, Short: "Show the broker that is the controller"},
	Send: func(ctx context.Context, c Cluster, _ None) (*adminv1.Broker, error) {
		r, err := c.Brokers.GetLeaderBroker(ctx, &adminv1.GetLeaderBrokerRequest{})
		return r.GetBroker(), err
	},
})

// BalanceInput asks for the balance.
type BalanceInput struct {
	WithFindings bool // also say why a broker is busy or full
}

// Balance measures the balance.
var Balance = define(Op[BalanceInput, *adminv1.GetBalanceResponse]{
	Info: Info{
		Command: "brokers balance", Tool: "brokers_balance", Verb: "brokers.balance", Risk: ReadOnly,
		Short: "Measure how evenly leaders, replicas, traffic and disk use are spread",
		Long: `Measure how evenly leaders, replicas, traffic and disk use are spread over the active brokers.

Traffic in is what is written to a broker's replicas. Traffic out is what it sends to
consumers and followers. Both are smoothed, and unknown until they are measured.

The coefficient of variation is the population standard deviation of the counts
per active broker, divided by their mean: 0 is even. It has no value (null in
JSON) while nothing is placed.

The last line has the number of brokers that the controller wants, as capacity plan does.`,
	},
	Send: func(ctx context.Context, c Cluster, in BalanceInput) (*adminv1.GetBalanceResponse, error) {
		return c.Brokers.GetBalance(ctx, &adminv1.GetBalanceRequest{Check: in.WithFindings})
	},
	Summary: func(_ BalanceInput, r *adminv1.GetBalanceResponse) string {
		leaders := xslices.Map(r.GetBalance().GetBrokers(), (*adminv1.Load).GetLeaders)
		words := fmt.Sprintf("Coefficient of variation of leaders: %s; leaders %v", Variation(r.GetBalance()), leaders)
		for _, clause := range ClientLoadSummary(r.GetBalance().GetBrokers()) {
			words += "; " + clause
		}
		if wanted := r.GetWanted(); wanted != nil { // Apache Kafka never has one.
			words += "; " + WantedOf(wanted).String()
		}
		if found := r.GetFindings(); len(found) > 0 {
			words += "; " + abridged(found[0])
		}
		return words
	},
})

// Variation is the coefficient of variation of the leaders per broker, in words.
func Variation(b *adminv1.Balance) string {
	if b.GetCoefficientOfVariation() == nil {
		return "none (nothing is placed, or no broker is active)"
	}
	return fmt.Sprintf("%.4f", b.GetCoefficientOfVariation().GetValue())
}
