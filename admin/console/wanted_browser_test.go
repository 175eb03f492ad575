//go:build browser

package console

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
)

func TestTheWantedBrokersStandBesideTheLoad(t *testing.T) {
	p, admin, _ := openConsole(t)
	p.see("1 broker is wanted and present.")

	// A topic has three replicas by default, so the controller then wants three brokers.
	_, err := admin.Topics.CreateTopic(t.Context(), &adminv1.CreateTopicRequest{Name: "orders", Partitions: 1})
	check(t, err)
	for _, page := range []string{"#/", "#/brokers"} {
		p.goTo(page)
		p.see("3 brokers are wanted, and 1 is present. Add 2 brokers.")
		p.see("wants 3 replicas. Lead time of a new broker: ")
		p.waitFor("the load below it", `document.querySelector("#wanted + .loads")`)
	}
	p.picture("wanted")
}

func TestTheWantedBrokersMayBeUnknownOrInAwkwardRacks(t *testing.T) {
	for says, wanted := range map[string]*adminv1.BrokersWanted{
		"The number of brokers wanted is unknown.": nil,
		"Add 1 broker in rack " + hostileNames[0]:  {Brokers: 2, Present: 1, AddRacks: hostileNames[:1], Detail: "busy"},
	} {
		t.Run(says, func(t *testing.T) {
			p, _, _ := openConsole(t)
			p.behindProxy(http.MethodGet, "/ui/state", func(r *http.Response) error {
				var state map[string]any
				if err := json.NewDecoder(r.Body).Decode(&state); err != nil {
					return err
				}
				state["wanted"] = ops.WantedOf(wanted)
				body, err := json.Marshal(state)
				r.Body = io.NopCloser(bytes.NewReader(body))
				r.Header.Del("Content-Length")
				return err
			})
			p.resize(400, 800)
			p.goTo("#/")
			p.see(says)
			p.isIntact()
		})
	}
}
