//go:build browser

package console

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// TestGroupsOfAnyIDByClicks finds each group under the name that the CLI shows, resets it and deletes it.
func TestGroupsOfAnyIDByClicks(t *testing.T) {
	address := startBroker(t)
	admin, err := client.New(client.Options{Endpoints: []string{address}})
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	p := newPerson(t, address)
	p.goTo("#/")
	p.see("1 of 1")
	info, err := admin.NodeInfo(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	kafka, err := kadm.NewOptClient(kgo.SeedBrokers(info.Endpoints.Kafka))
	if err != nil {
		t.Fatal(err)
	}
	defer kafka.Close()
	if _, err := kafka.CreateTopic(t.Context(), 1, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	ids := []string{"gr\xfcn", `$'gr\xfcn'`, " a\n\x00\x1b\u202e\U000e0041'\\ ", "<img src=x>/100%#", "grün"}
	for _, id := range ids {
		var offsets kadm.Offsets
		offsets.Add(kadm.Offset{Topic: "orders", At: 5, LeaderEpoch: -1, Metadata: id})
		if err := kafka.CommitAllOffsets(t.Context(), id, offsets); err != nil {
			t.Fatal(err)
		}
	}
	p.expect(`/DescribeGroup: .* 404`) // A page may be read again after its group is deleted.
	for i, id := range ids {
		p.goTo("#/groups")
		p.waitFor("the link to "+text.Show(id), fmt.Sprintf(`(() => {
			const link = [...document.querySelectorAll("td a")].find((a) => a.textContent === %q);
			link?.click();
			return link;
		})()`, text.Show(id)))
		p.click("Reset offsets")
		p.waitFor("the title", `document.getElementById("dialog-title")?.textContent === `+quote("Reset the offsets of "+text.Show(id)))
		p.click("Preview")
		p.click("Reset them")
		p.see("/default/orders\t0\t0\t0\t") // The committed offset is the earliest one.
		p.click("Delete")
		p.click("Delete it")
		p.waitFor("the list", `location.hash === "#/groups"`)
		left, err := kafka.ListGroups(t.Context())
		if _, isLeft := left[id]; err != nil || isLeft || len(left) != len(ids)-i-1 {
			t.Fatalf("after deleting %q there are %q, %v", id, left.Groups(), err)
		}
	}
}

// The broker reads what is typed, as the CLI would in the browser's time zone.
func TestResetTargetsAreReadByTheBroker(t *testing.T) {
	p, shell := openOrders(t)
	shell("ister consume orders --group billing --count 60")
	p.browser.Call("Emulation.setTimezoneOverride", map[string]any{"timezoneId": "Asia/Tokyo"}, nil)
	p.goTo("#/groups/billing")
	p.see("Total lag: 0.")
	p.expect(`/ui/reset-target.* 400|/ResetOffsets: .* 400`)
	p.click("Reset offsets")
	for typed, want := range map[string]string{
		"2026-01-31 12:00": "2026-01-31T12:00:00+09:00 for local time", "soon": "expected earliest, latest",
		"1767225600000": "for the time, write 2026-01-01",
	} {
		p.write("to", typed)
		p.click("Preview")
		p.see(want)
	}
	for _, step := range [][2]string{{"-5", "Total lag: 15."}, {"1h", "Total lag: 60."}} {
		p.write("to", step[0])
		p.click("Preview")
		p.click("Reset them")
		p.see(step[1])
		p.click("Reset offsets")
	}
}

func TestAResetIsWhatWasPreviewed(t *testing.T) {
	p, shell := openOrders(t)
	shell("ister consume orders --group=-dash --count 60")
	p.goTo("#/groups/-dash")
	p.click("Reset offsets")
	p.write("to", "-10")
	p.click("Preview")
	p.see("The new offsets")
	shell("ister admin groups reset-offsets --to -1 -- -dash")
	p.expect(`/ResetOffsets: .* 409`)
	p.click("Reset them")
	p.see("changed since the preview, so nothing was reset")
	p.click("Cancel")
	p.see("Total lag: 3.")

	for _, step := range []struct {
		to, partitions, lag string
		byCommand           bool
	}{{"earliest", "0, 2", "41", false}, {"+9223372036854775807", "2", "21", true}} {
		p.click("Reset offsets")
		p.write("to", step.to)
		p.write("topic", "/default/orders")
		p.write("partitions", step.partitions)
		p.click("Preview")
		p.see("The new offsets")
		p.finish("Reset them", step.byCommand, shell)
		p.see("Total lag: " + step.lag + ".")
	}
}
