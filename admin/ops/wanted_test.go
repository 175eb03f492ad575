package ops

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/admin/client"
)

func TestWantedInWords(t *testing.T) {
	for _, one := range []struct {
		wanted *adminv1.BrokersWanted
		want   Wanted
	}{
		{nil, Wanted{wantedUnknown, whyWantedUnknown, "", "unknown"}},
		{
			&adminv1.BrokersWanted{Brokers: 1, Present: 1, Detail: "why", LeadTimeMs: new(int64(200))},
			Wanted{"1 broker is wanted and present", "why", "", "1s"},
		},
		{
			&adminv1.BrokersWanted{Brokers: 3, Present: 1, AddRacks: []string{"", ""}, LeadTimeMs: new(int64(90_400))},
			Wanted{"3 brokers are wanted, and 1 is present", "", "add 2 brokers", "1m30s"},
		},
		{
			&adminv1.BrokersWanted{Brokers: 6, Present: 5, AddRacks: []string{"c"}},
			Wanted{"6 brokers are wanted, and 5 are present", "", "add 1 broker in rack c", "unknown"},
		},
		{
			&adminv1.BrokersWanted{Brokers: 6, Present: 3, AddRacks: []string{"b", "", "b"}},
			Wanted{"6 brokers are wanted, and 3 are present", "", "add 3 brokers (1 without a rack, 2 in rack b)", "unknown"},
		},
		{
			&adminv1.BrokersWanted{Brokers: 3, Present: 4, RemoveBrokerIds: []int32{7}},
			Wanted{"3 brokers are wanted, and 4 are present", "", "remove broker 7", "unknown"},
		},
		{
			&adminv1.BrokersWanted{Brokers: 3, Present: 5, RemoveBrokerIds: []int32{5, 4}},
			Wanted{"3 brokers are wanted, and 5 are present", "", "remove brokers 5, 4", "unknown"},
		},
	} {
		if got := WantedOf(one.wanted); got != one.want {
			t.Errorf("%v: got %#v, expected %#v", one.wanted, got, one.want)
		}
	}
}

// newController names its number of brokers from a time on.
type newController struct {
	adminv1connect.BrokersServiceClient
	decides time.Time
}

func (c newController) GetBalance(context.Context, *adminv1.GetBalanceRequest) (*adminv1.GetBalanceResponse, error) {
	if time.Now().Before(c.decides) {
		return &adminv1.GetBalanceResponse{}, nil
	}
	return &adminv1.GetBalanceResponse{Wanted: &adminv1.BrokersWanted{Brokers: 4}}, nil
}

func TestAnAbsentNumberIsAwaitedBrieflyAndThenUnknown(t *testing.T) {
	for _, one := range []struct {
		decidesAfter, timeout, takes time.Duration
		isKnown                      bool
	}{
		{0, time.Minute, 0, true},
		{2 * time.Second, time.Minute, 2 * time.Second, true},
		{time.Hour, time.Minute, wantedTimeout, false},
		{2 * time.Second, time.Second, time.Second, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), one.timeout)
			defer cancel()
			c := Cluster{Client: &client.Client{Brokers: newController{decides: began.Add(one.decidesAfter)}}}
			got, err := c.AwaitWanted(ctx)
			isKnown := err == nil && got.GetBrokers() == 4
			isUnknown := got == nil && client.IsReason(err, ReasonWantedUnknown)
			if isKnown != one.isKnown || isUnknown == one.isKnown || time.Since(began) != one.takes {
				t.Errorf("%+v: got %v and %v after %v", one, got, err, time.Since(began))
			}
		})
	}
}
