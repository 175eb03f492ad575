//go:build promises

package promises

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
)

// call posts to the HTTP port of a broker, and returns the records of the response.
func (c *cluster) call(broker int, path, body string) (records []struct{ Value, Receipt string }) {
	c.t.Helper()
	c.eventually(path, func(ctx context.Context) error {
		url := "http://" + c.Brokers()[broker].Gateways.HTTP + "/v1/" + path
		response, err := http.DefaultClient.Do(must(http.NewRequestWithContext(ctx, "POST", url, strings.NewReader(body)))(c.t))
		if err != nil {
			return err
		}
		defer func() { _ = response.Body.Close() }()
		var out struct {
			Message string
			Records []struct{ Value, Receipt string }
		}
		if err := json.NewDecoder(response.Body).Decode(&out); err != nil || response.StatusCode != http.StatusOK {
			return fmt.Errorf("%s: %s %v", response.Status, out.Message, err)
		}
		records = out.Records
		return nil
	})
	return records
}

// A share group that the release has begun over HTTP, with gaps in what it has accepted, gets each other record and none
// of those again: with this source, and back with the release.
func TestShareGroupsGoOnWhereTheyWere(t *testing.T) {
	t.Parallel()
	c := form(t, baseline.binary, newestLevel)
	c.admin("topics create jobs --partitions 3")
	open := map[string]bool{}
	round := func(name string) {
		var records, accepted []string
		for i := range 30 {
			open[fmt.Sprint(name, i)] = true
			records = append(records, fmt.Sprintf(`{"partition":%d,"value":"%s%d"}`, i%3, name, i))
		}
		c.call(0, "topics/jobs/produce-batch", `{"records":[`+strings.Join(records, ",")+"]}")
		for want := maps.Clone(open); len(want) > 0; {
			got := c.call(1, "groups/work/receive?topic=jobs&from=earliest&max=100&wait=20s", "")
			if len(got) == 0 {
				t.Fatalf("%s: the group has skipped %v", name, slices.Sorted(maps.Keys(want)))
			}
			for i, record := range got {
				if !open[record.Value] {
					t.Fatalf("%s: %s was accepted, and has come again", name, record.Value)
				}
				// Every second new record stays locked until the crash.
				delete(want, record.Value)
				if i%2 == 0 || !strings.HasPrefix(record.Value, name) {
					accepted = append(accepted, record.Receipt)
					delete(open, record.Value)
				}
			}
		}
		c.call(2, "groups/work/acknowledge", string(must(json.Marshal(map[string][]string{"accept": accepted}))(t)))
	}
	round("release")
	c.exchange(current, true, everyBroker...)
	round("upgraded")
	c.exchange(baseline.binary, true, everyBroker...)
	round("back")
}
