//go:build browser

package console

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/client"
)

// openConsole starts a broker and opens its console. shell runs a command line against the broker.
func openConsole(t *testing.T, flags ...string) (p *person, admin *client.Client, shell func(line string)) {
	t.Helper()
	address := startBroker(t, flags...)
	p = newPerson(t, address)
	p.goTo("#/")
	p.see("1 of 1")
	admin, err := client.New(client.Options{Endpoints: []string{address}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { admin.Close() })
	bin, err := filepath.Abs(binaries)
	if err != nil {
		t.Fatal(err)
	}
	home := t.TempDir()
	return p, admin, func(line string) {
		t.Helper()
		cmd := exec.Command("bash", "-ec", line)
		cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "ISTER_ADMIN_ENDPOINT="+address,
			"ISTER_CONTEXT_FILE="+filepath.Join(home, "contexts.yaml"))
		cmd.Dir = home
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", line, err, out)
		}
	}
}

// openOrders is openConsole at the page of a topic orders, which has 60 records in 3 partitions.
func openOrders(t *testing.T) (p *person, shell func(line string)) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	p, admin, shell := openConsole(t)
	info, err := admin.NodeInfo(t.Context())
	must(err)
	kafka, err := kgo.NewClient(kgo.SeedBrokers(info.Endpoints.Kafka), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	must(err)
	defer kafka.Close()
	_, err = kadm.NewClient(kafka).CreateTopic(t.Context(), 3, 1, nil, "orders")
	must(err)
	var all []*kgo.Record
	for i := range 60 {
		all = append(all, &kgo.Record{
			Topic: "orders", Partition: int32(i % 3), Key: fmt.Appendf(nil, "key-%d", i), Value: fmt.Appendf(nil, "order %d.", i),
			Headers:   []kgo.RecordHeader{{Key: "trace", Value: fmt.Appendf(nil, "t-%d", i)}},
			Timestamp: time.Now().Add(time.Duration(i-60) * time.Second),
		})
	}
	must(kafka.ProduceSync(t.Context(), all...).FirstErr())
	p.goTo("#/topics//default/orders")
	return p, shell
}

func (p *person) seeRecords(n int) {
	p.t.Helper()
	p.waitFor(fmt.Sprint(n, " records"), fmt.Sprintf(`document.querySelectorAll("section tbody tr").length === %d`, n))
}

func TestRecordsAreReadSearchedAndProducedByClicks(t *testing.T) {
	p, shell := openOrders(t)
	p.see("Newest first. All partitions hold 60 offsets.") // without a click
	p.seeRecords(20)
	p.waitFor("the newest record on top", `document.querySelector("section tbody tr").innerText.includes("order 59.")`)
	p.picture("topic")

	p.write("from", "-2") // as for ister consume: the last two of each partition
	p.click("Show")
	p.seeRecords(6)
	p.write("from", "yesterday evening")
	p.click("Show")
	p.expect(`from=yesterday.* 400`)
	p.see("expected earliest, latest, an offset")
	p.click("Close")
	p.write("from", "latest")

	p.write("search", "order")
	p.click("Show")
	p.see("Searched 20 records from earliest. Stopped at partition 1, offset 0, with 40 offsets to go.")
	p.click("Continue the search")
	p.see("Searched 40 records")
	p.click("Continue the search")
	p.see("Searched 60 records from earliest to the end.")
	p.write("search", "t-59")
	p.click("Show")
	p.seeRecords(1)
	p.see("order 59.")
	p.write("in", "value")
	p.click("Show")
	p.see("No record matches.")

	const value = "{\n  \"note\": \"<img src=x> it's 100%\"\n}"
	p.click("Produce a record")
	p.write("key", "new")
	p.write("value", value)
	p.write("headers", "a=b=c\nby=me")
	p.write("partition", "2")
	p.see("--partition 2")
	var command string
	p.browser.Evaluate(`document.querySelector("dialog pre").textContent`, &command)
	p.click("Produce it")
	p.see("Produced to partition 2 at offset 20.")
	p.see("a=b=c")

	shell(command) // It writes the same record.
	p.write("search", "<img")
	p.click("Show")
	p.waitFor("the record twice, as text", fmt.Sprintf(`[...document.querySelectorAll("section tbody tr")].filter(
		(row) => row.cells[4].textContent === %q && row.cells[5].textContent === "a=b=cby=me").length === 2`, value))

	fromElsewhere, err := http.NewRequest(http.MethodPost, p.ui+"records", strings.NewReader(`{"topic":"orders"}`))
	if err != nil {
		t.Fatal(err)
	}
	fromElsewhere.Header.Set("Sec-Fetch-Site", "cross-site")
	response, err := http.DefaultClient.Do(fromElsewhere)
	if err != nil {
		t.Fatal(err)
	}
	_ = response.Body.Close()
	if response.StatusCode != http.StatusForbidden {
		t.Errorf("another site's page got %s", response.Status)
	}
}

func TestProducingNeedsTheUsersACL(t *testing.T) {
	p, shell := openOrders(t)
	shell(`echo 'a long password' >password
		ister admin users create anna --role admin --password-file password
		ister admin users create reader --role reader --password-file password
		ister admin users create writer --password-file password
		ister admin acls allow writer write topic:orders
		ister admin acls allow writer describe-configs topic:orders
		ister admin acls allow writer describe cluster
		ister admin context add lab --admin-addr "$ISTER_ADMIN_ENDPOINT"
		unset ISTER_ADMIN_ENDPOINT
		ister admin login anna --password-file password
		ister admin access enable`)
	p.expect(loggedOut + `|/ui/records.* 503`)
	p.goTo("#/topics//default/orders")
	p.logIn("reader")
	p.see("order 59.")
	p.lacks("Produce a record")
	var answer string
	p.browser.Evaluate(`fetch("/ui/records", {method: "POST", body: '{"topic":"orders"}'}).then((r) => r.text())`, &answer)
	if !strings.Contains(answer, "may not write topic orders") {
		t.Errorf("a record without its button got %s", answer)
	}
	p.follow("#/schemas")
	p.see("There are no subjects.")
	p.lacks("Register a schema")
	p.click("Log out")

	p.logIn("writer")
	p.see("Register a schema")
	p.follow("#/topics/orders")
	p.click("Produce a record")
	p.write("value", "by the writer")
	p.click("Produce it")
	p.see("The record was written")
}

func TestChartsAreIdleUntilSomebodyProduces(t *testing.T) {
	p, _, shell := openConsole(t)
	shell("ister admin topics create orders")
	p.see("Idle: no produce requests")
	p.waitFor("charts without a line or a scale",
		`!document.querySelector(".chart .line") && !document.body.innerText.includes("peak")`)
	shell("seq 1000 | ister produce orders")
	p.see("p99 produce latency, peak")
	p.waitFor("two lines", `document.querySelectorAll(".chart .line").length === 2 && !document.querySelector(".quiet")`)
}
