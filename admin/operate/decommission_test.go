package operate

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/admin/client"
)

// departures notes the requests for decommissions, and warns of each or refuses it.
type departures struct {
	adminv1connect.ClusterServiceClient
	asked   [][]int32
	refusal error
}

func (d *departures) Decommission(
	_ context.Context, r *adminv1.DecommissionRequest,
) (*adminv1.DecommissionResponse, error) {
	d.asked = append(d.asked, r.GetNodeIds())
	warning := &adminv1.Finding{Code: "CAPACITY_AT_RISK", Message: "overload"}
	return &adminv1.DecommissionResponse{Warnings: []*adminv1.Finding{warning}}, d.refusal
}

func TestBrokersThatLeaveTogetherAreOneRequest(t *testing.T) {
	homeless := func(v *View) { v.Brokers = append(v.Brokers, Broker{Node: 9, Homeless: true}) }
	for _, one := range []struct {
		view         View
		refusal      error
		asked, event string
	}{
		{cluster(7, 3), nil, "[[7 6 5 4]]", `CapacityAtRisk detail="brokers 7, 6, 5, 4 leave; overload`},
		{cluster(4, 3), nil, "[[4]]", "broker 4 leaves; overload"},
		{cluster(7, 3, leaving(6)), nil, "[[6 5 4]]", "decommission broker 5 (3 brokers are wanted)"},
		{cluster(5, 3, homeless), nil, "[[9] [5 4]]", "broker 9 leaves"},
		{cluster(4, 2), errors.New("too few"), "[[4 3]]", "brokers 4, 3 cannot leave: too few"},
	} {
		var log strings.Builder
		o := &operator{log: slog.New(slog.NewTextHandler(&log, nil))}
		o.news.nextPass()
		d := &departures{refusal: one.refusal}
		now := look{View: one.view, client: &client.Client{Cluster: d}}
		if failures := o.takeAll(t.Context(), now, Next(one.view).Actions); failures != nil {
			t.Fatal(failures)
		}
		if fmt.Sprint(d.asked) != one.asked || !strings.Contains(log.String(), one.event) {
			t.Errorf("asked for %v, expected %s and the event %q\n%s", d.asked, one.asked, one.event, &log)
		}
	}
}
