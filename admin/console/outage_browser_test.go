//go:build browser

package console

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
)

// openCluster starts three voters, and opens the console of the first.
func openCluster(t *testing.T) (*person, *client.Client, []brokerProcess) {
	t.Helper()
	brokers := []brokerProcess{startProcess(t), startProcess(t, "--join"), startProcess(t, "--join")}
	p := newPerson(t, brokers[0].admin)
	p.goTo("#/")
	p.see("1 of 1")
	admin, err := client.New(client.Options{Endpoints: []string{brokers[0].admin}})
	check(t, err)
	t.Cleanup(admin.Close)
	cluster := ops.Cluster{Client: admin}
	for _, b := range brokers[1:] {
		added, err := admin.Cluster.AddNode(t.Context(), &adminv1.AddNodeRequest{NodeAddr: b.admin, Serve: true})
		check(t, err)
		check(t, cluster.WaitActive(t.Context(), added.GetNodeId()))
	}
	p.see("3 of 3 voters online")
	return p, admin, brokers
}

// producerOf creates the topic orders, and returns a client that writes to it in turn.
func producerOf(t *testing.T, admin *client.Client, partitions, replicas int32) *kgo.Client {
	t.Helper()
	create := &adminv1.CreateTopicRequest{Name: "orders", Partitions: partitions, ReplicationFactor: replicas}
	_, err := admin.Topics.CreateTopic(t.Context(), create)
	check(t, err)
	info, err := admin.NodeInfo(t.Context())
	check(t, err)
	producer, err := kgo.NewClient(kgo.SeedBrokers(info.Endpoints.Kafka), kgo.DefaultProduceTopic("orders"),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(32<<10))
	check(t, err)
	t.Cleanup(producer.Close)
	return producer
}

// keepProducing writes ten records a second until the test ends.
func keepProducing(t *testing.T, producer *kgo.Client) {
	ended := make(chan struct{})
	t.Cleanup(func() { <-ended })
	go func() {
		defer close(ended)
		for ticks := time.Tick(100 * time.Millisecond); t.Context().Err() == nil; <-ticks {
			producer.TryProduce(context.Background(), kgo.StringRecord("an order"), nil)
		}
	}()
}

func (p *person) seeLinksTo(brokers ...brokerProcess) {
	p.t.Helper()
	for _, b := range brokers {
		p.waitFor("a link to "+b.admin, fmt.Sprintf(`document.querySelector('#notice a[href^="//%s/ui/"]')`, b.admin))
	}
}

func TestALostQuorumIsDiagnosed(t *testing.T) {
	p, admin, brokers := openCluster(t)
	keepProducing(t, producerOf(t, admin, 3, 3))
	p.see("p99 produce latency, peak")

	for _, b := range brokers[1:] {
		check(t, b.Kill())
	}
	const diagnosis = "Broker 1 sees no controller"
	p.see(diagnosis)
	p.see("brokers online: unknown")
	p.seeLinksTo(brokers[1:]...)
	p.waitFor("an unknown gap",
		`/Longest produce gap\s+unknown\s+\d+ s were not fully measured/.test(document.body.innerText)`)
	p.waitFor("a line that ends before now", `[...document.querySelectorAll(".chart .line")].every((line) =>
		line.getBBox().x + line.getBBox().width < 990)`)
	p.lacks("deadline exceeded", "of 3 brokers online", "Rebalance")
	p.picture("no-quorum")

	p.goTo("#/") // as somebody does who comes to the outage
	p.see(diagnosis)
	p.see("start the brokers that do not run")
	p.expect(`/ListTopics: .* 503`)
	p.follow("#/topics")
	p.see("The overview says what to do.")
}

func TestAPageOfABrokerThatDoesNotAnswerLooksOld(t *testing.T) {
	p, _, brokers := openCluster(t)
	p.expect(`/ui/state: .*(net::ERR_|status of 503)`)
	for _, signal := range []syscall.Signal{syscall.SIGSTOP, syscall.SIGKILL} {
		p.see("The cluster is healthy")
		check(t, brokers[0].Signal(signal))
		p.see("No answer. What you see is from")
		p.waitFor("the page to be dimmed", `getComputedStyle(document.querySelector("h1")).opacity < 1`)
		p.lacks("The cluster is healthy")
		p.seeLinksTo(brokers[1:]...)
		if signal == syscall.SIGSTOP {
			p.picture("frozen")
			p.see("did not answer within 15 s")
			check(t, brokers[0].Signal(syscall.SIGCONT))
		}
	}
	p.browser.Evaluate(`document.querySelector("#notice a").click(), true`, new(bool))
	p.see("2 of 3 brokers online")
}

func TestADrainShowsItsPresentProgress(t *testing.T) {
	p, admin, brokers := openCluster(t)
	var all []*kgo.Record
	for range 3000 {
		all = append(all, kgo.SliceRecord(make([]byte, 10<<10)))
	}
	check(t, producerOf(t, admin, 3, 1).ProduceSync(t.Context(), all...).FirstErr())
	p.follow("#/operations")
	p.click("Set throttle")
	p.write("speed", "0.1")
	p.click("Set it")
	p.see("The replication throttle is 102 KiB/s per broker.")
	p.click("Set throttle")
	p.see("throttle 0.1MiB")
	p.click("Cancel")

	p.follow("#/brokers/3")
	p.click("Drain")
	p.click("Drain it")
	p.waitFor("the pace",
		`/KiB\/s, about \d+ (s|min) left, throttled to 102 KiB\/s per broker/.test(document.body.innerText)`)
	p.lacks("Activate", "brokers unload", "other brokers can take")
	p.picture("draining")
	p.follow("#/")
	p.see("Broker 3 is being drained by op-")
	p.waitFor("its replica",
		`/broker 3 draining\s+1 leader, 1 replica/.test(document.getElementById("leaders").innerText)`)
	p.lacks("Activate")
	p.picture("draining-overview")
	var link string
	p.browser.Evaluate(`document.querySelector("section a[href*=operations]").hash`, &link)
	p.follow(strings.Replace(link, "operations/", "operations/op-", 1))
	p.see("Reassignments")

	_, err := admin.Cluster.Decommission(t.Context(), &adminv1.DecommissionRequest{NodeIds: []int32{3}}) // as Replace does
	check(t, err)
	p.waitFor("the decommission", `document.querySelector("[data-do=cancelDecommission]")`)
	p.click("Cancel")
	p.click("Keep the broker")
	p.follow("#/brokers")
	p.waitFor("three active brokers", `document.querySelectorAll("td .pill.good").length === 3`)

	p.click("Add a broker")
	p.write("address", brokers[1].admin)
	p.see("There is no forecast: that is broker 2.")
	p.click("Add it")
	p.see("is broker 2 of this cluster already")
	for _, address := range []string{startWaiting(t), startWaiting(t)} {
		p.write("address", address)
		p.see("With the broker at " + address)
	}
	p.waitFor("the buttons in the window",
		`document.getElementById("dialog-yes").getBoundingClientRect().bottom < innerHeight`)
	p.picture("add")
	p.click("Cancel")
	p.resize(390, 800)
	p.isIntact()
	p.picture("phone-brokers")
}

// behindProxy puts a proxy before the console. It gives the responses to a path to change, which may fail them.
func (p *person) behindProxy(method, path string, change func(*http.Response) error) {
	broker, err := url.Parse(strings.TrimSuffix(p.ui, "/ui/"))
	check(p.t, err)
	proxy := httputil.NewSingleHostReverseProxy(broker)
	proxy.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }
	proxy.ModifyResponse = func(r *http.Response) error {
		if r.Request.Method == method && strings.HasSuffix(r.Request.URL.Path, path) {
			return change(r)
		}
		return nil
	}
	server := httptest.NewServer(proxy)
	direct := p.ui
	p.ui = server.URL + "/ui/"
	p.t.Cleanup(func() {
		p.ui = direct
		p.browser.Open("about:blank") // The page would log that the proxy is gone.
		server.Close()
	})
}

func TestALostResponseIsAnUnknownOutcome(t *testing.T) {
	for name, lose := range map[string]func(*http.Response) error{
		"all of it": func(*http.Response) error { return io.ErrUnexpectedEOF },
		"its body": func(r *http.Response) error {
			r.Body = io.NopCloser(io.LimitReader(r.Body, 2))
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			p, _ := openOrders(t)
			p.behindProxy(http.MethodPost, "/ui/records", lose)
			p.expect(`/ui/records: `)
			p.goTo("#/topics/orders")
			p.click("Produce a record")
			p.write("value", "only once")
			p.click("Produce it")
			p.see("The outcome is unknown the record may have been written")
			p.lacks("failed")
			p.click("Cancel")
			p.write("search", "only once")
			p.click("Show")
			p.see("Searched 61 records from earliest to the end.") // The browser's own repetition has written none.
			p.seeRecords(1)
		})
	}
}

func TestARebalanceThatLeavesPartitionsOutIsNoSuccess(t *testing.T) {
	p, _, _ := openConsole(t)
	p.behindProxy(http.MethodPost, "/Rebalance", func(r *http.Response) error {
		skipped := map[string]string{"code": "NOT_IN_SYNC", "object": "orders", "message": "a replica is down"}
		body, err := json.Marshal(map[string]any{"plan": map[string]any{"moves": []any{}, "findings": []any{skipped}}})
		r.Body = io.NopCloser(bytes.NewReader(body))
		r.Header.Del("Content-Length")
		r.Header.Del("Content-Encoding")
		return err
	})
	p.goTo("#/")
	p.click("Rebalance")
	p.see("Only a part was done the rebalance leaves partitions out: in orders, a replica is down")
}
