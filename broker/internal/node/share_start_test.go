package node

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
)

// receiveOrders makes one request of a share group, and counts the records that it gets.
func (c *virtualCluster) receiveOrders(at *virtualNode, group string) (records, status int) {
	c.t.Helper()
	url := "http://" + at.host + httpPort + "/v1/groups/" + group + "/receive?topic=orders&max=10&wait=1s"
	request, err := http.NewRequestWithContext(c.t.Context(), http.MethodPost, url, nil)
	if err != nil {
		c.t.Fatal(err)
	}
	response, err := (&http.Transport{DialContext: c.client.Dial, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		c.t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		c.t.Fatal(err)
	}
	return strings.Count(string(body), `"offset"`), response.StatusCode
}

// A change of a group's settings is answered after a lease at the latest, even if a broker still lacks it.
func TestShareGroupBeginsByItsSettingsAtALaggingLeader(t *testing.T) {
	t.Parallel()
	for _, reset := range []string{metadata.ResetEarliest, "by_duration:PT1H"} {
		for follower := range 2 {
			t.Run(fmt.Sprint(reset, "/", follower), func(t *testing.T) {
				inVirtualTime(t, nil, func(c *virtualCluster) { beginAtLaggingLeader(c, follower, reset) })
			})
		}
	}
}

func beginAtLaggingLeader(c *virtualCluster, follower int, reset string) {
	c.writeWithin(time.Minute, "before the groups")
	c.receiveOrders(c.controller(), "other") // creates the coordinators' topic
	lagging := c.others(c.controller())[follower]
	lagging.raftStore.sync.Store(int64(time.Minute))
	// A request asks the leaders in a random order, so it takes several groups to ask the lagging one first.
	got := map[string]int{"a": 0, "b": 0, "c": 0, "d": 0, "e": 0, "f": 0}
	for group := range got {
		c.must(&metadata.ConfigureGroup{Group: group, Set: map[string]string{metadata.KeyShareReset: reset}})
		got[group], _ = c.receiveOrders(lagging, group)
	}
	lagging.raftStore.sync.Store(0)
	revision := c.controller().Image().Revision
	eventually(c.t, "the broker has caught up", func() bool { return lagging.Image().Revision >= revision })
	for group, early := range got {
		if late, status := c.receiveOrders(c.controller(), group); early+late < 3 {
			c.t.Errorf("group %s got %d of 3 records, with status %d", group, early+late, status)
		}
	}
}
