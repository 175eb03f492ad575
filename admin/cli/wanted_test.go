package cli

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/admin/ops"
)

// olderController computes no number of brokers.
type olderController struct{ stubBrokers }

func (olderController) GetBalance(context.Context, *adminv1.GetBalanceRequest) (*adminv1.GetBalanceResponse, error) {
	return &adminv1.GetBalanceResponse{Balance: &adminv1.Balance{BrokerCount: 3}}, nil
}

func TestAnAbsentNumberOfBrokersIsUnknown(t *testing.T) {
	mux := http.NewServeMux()
	mux.Handle(adminv1connect.NewBrokersServiceHandler(olderController{}))
	server := httptest.NewServer(mux)
	defer server.Close()

	stdout, stderr, exit := execute("--admin-addr", server.URL, "capacity", "plan", "-o", "json", "--timeout", "2s")
	if exit != ExitUnavailable || strings.Contains(stdout, `"wanted"`) ||
		!strings.Contains(stdout+stderr, ops.ReasonWantedUnknown) {
		t.Errorf("capacity plan: exit status %d: %s%s", exit, stdout, stderr)
	}
	stdout, _, exit = execute("--admin-addr", server.URL, "brokers", "balance")
	if exit != ExitOK || !strings.Contains(stdout, "The number of brokers wanted is unknown") {
		t.Errorf("brokers balance: exit status %d: %s", exit, stdout)
	}
	stdout, _, _ = execute("--admin-addr", server.URL, "brokers", "balance", "-o", "json")
	var fields map[string]json.RawMessage
	err := json.Unmarshal([]byte(stdout), &fields)
	if err != nil || string(fields["wanted"]) != "null" || string(fields["broker_count"]) != "3" {
		t.Errorf("brokers balance as JSON: %v in %s", err, stdout)
	}
}

func TestCapacityPlanIgnoresNoFlagWithoutARate(t *testing.T) {
	address := newStub(t).URL
	commandAt(NewCommand(), "capacity plan").LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
		// The default is the value that is easiest to take for no flag at all. As a rate it is no load.
		stdout, stderr, exit := execute("--admin-addr", address, "capacity", "plan", "--"+f.Name+"="+f.DefValue)
		if exit != ExitUsage || stdout != "" || !strings.Contains(stderr, "--"+f.Name) {
			t.Errorf("--%s: exit status %d: %s%s", f.Name, exit, stdout, stderr)
		}
	})
}
