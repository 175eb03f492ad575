package uptime

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/broker/internal/sim/simnet"
)

const (
	partitions = 3
	// repeats is the number of commits and of transactions that the lasting application makes in a round.
	repeats = 20
)

// padding makes commits and transactions so large that the internal topics are cut several times in a run.
var padding = strings.Repeat("x", 4000)

func clientOptions(from *simnet.Machine, more ...kgo.Opt) []kgo.Opt {
	return append(more,
		kgo.SeedBrokers(seedHosts[0]+kafkaPort), kgo.Dialer(from.Dial), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.FetchMaxWait(500*time.Millisecond),
		kgo.ConnIdleTimeout(5*roundTime))
}

// newApplication returns a client that keeps its connections, its producer id and its membership until the test ends.
func (c *cluster) newApplication() *kgo.GroupTransactSession {
	login, _ := client.Options{Token: c.token}.KafkaSASL() // The token is one of the cluster's.
	session, err := kgo.NewGroupTransactSession(clientOptions(c.operator,
		kgo.SASL(login), kgo.TransactionalID(padding), kgo.ConsumerGroup("application"), kgo.ConsumeTopics("purged"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
	c.must(err)
	c.t.Cleanup(session.Close)
	return session
}

// connect returns a new client of the round's user.
func (r *round) connect(options ...kgo.Opt) *kgo.Client {
	login := scram.Auth{User: r.name, Pass: r.password}.AsSha256Mechanism()
	options = append(options, kgo.SASL(login), kgo.ClientID(r.name), kgo.SoftwareNameAndVersion(r.name, "1"))
	kafka, err := kgo.NewClient(clientOptions(r.machine, options...)...)
	r.must(err)
	return kafka
}

// write gives each partition of the topics a record with the round's key, and then its tombstone.
func (r *round) write(ctx context.Context, kafka *kgo.Client, topics ...string) {
	// Left to itself, the client would wait for its id with a contended mutex, which stops the virtual clock.
	_, _, err := kafka.ProducerID(ctx)
	r.must(err)
	var records []*kgo.Record
	for _, topic := range topics {
		for partition := range int32(partitions) {
			for _, value := range [][]byte{[]byte("value"), nil} {
				records = append(records, &kgo.Record{Topic: topic, Partition: partition, Key: []byte(r.name), Value: value})
			}
		}
	}
	r.must(kafka.ProduceSync(ctx, records...).FirstErr())
}

func (r *round) produce(ctx context.Context) {
	kafka := r.connect()
	defer kafka.Close()
	r.write(ctx, kafka, r.name, "purged", "retained", "compacted", "tiered")
}

// transact commits a transaction, aborts one, and leaves one to time out.
func (r *round) transact(ctx context.Context) {
	kafka := r.connect(kgo.TransactionalID(r.name), kgo.TransactionTimeout(5*time.Second))
	defer kafka.Close()
	for _, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
		r.must(kafka.BeginTransaction())
		r.write(ctx, kafka, r.name, "purged", "retained", "compacted", "tiered")
		r.must(kafka.EndTransaction(ctx, end))
	}
	r.must(kafka.BeginTransaction())
	r.write(ctx, kafka, "retained")
}

// consume has a member join, read, commit and leave: in a new group of each protocol, and in one that lasts.
func (r *round) consume(ctx context.Context) {
	for _, name := range []string{r.name, "lasting"} {
		r.readOnce(ctx, kgo.ConsumerGroup(name+"-classic"))
		r.readOnce(ctx, kgo.ConsumerGroup(name+"-consumer"), kgo.Balancers(kgo.StickyBalancer()), kgo.ServerSideBalancer())
		r.acceptOnce(ctx, name+"-share")
	}
}

func (r *round) readOnce(ctx context.Context, options ...kgo.Opt) {
	kafka := r.connect(append(options, kgo.ConsumeTopics(r.name, "retained", "tiered"), kgo.DisableAutoCommit())...)
	defer kafka.Close()
	for unread := map[string]bool{r.name: true, "retained": true, "tiered": true}; len(unread) > 0; {
		fetches := kafka.PollFetches(ctx)
		r.must(fetches.Err())
		fetches.EachRecord(func(record *kgo.Record) { delete(unread, record.Topic) })
	}
	r.must(kafka.CommitUncommittedOffsets(ctx))
}

func (r *round) acceptOnce(ctx context.Context, group string) {
	kafka := r.connect(kgo.ShareGroup(group), kgo.ConsumeTopics(r.name, "retained"))
	defer kafka.Close()
	fetches := kafka.PollFetches(ctx)
	r.must(fetches.Err())
	fetches.EachRecord(func(record *kgo.Record) { record.Ack(kgo.AckAccept) })
	r.must(kafka.FlushAcks(ctx))
}

// stream does what Kafka Streams does: it reads, writes and commits in transactions, and purges what it has read.
func (r *round) stream(ctx context.Context, application *kgo.GroupTransactSession) {
	r.must(application.PollFetches(ctx).Err())
	admin := kadm.NewClient(application.Client())
	var read kadm.Offsets
	for partition, at := range application.Client().UncommittedOffsets()["purged"] {
		read.Add(kadm.Offset{Topic: "purged", Partition: partition, At: at.Offset, LeaderEpoch: -1, Metadata: padding})
	}
	for range repeats {
		r.must(application.Begin())
		r.write(ctx, application.Client(), r.name)
		isCommitted, err := application.End(ctx, kgo.TryCommit)
		if !isCommitted {
			r.t.Fatalf("the application's transaction is not committed: %v", err)
		}
		r.must(admin.CommitAllOffsets(ctx, "without-members", read))
	}
	application.Client().PurgeTopicsFromProducing(r.name)
	deleted, err := admin.DeleteRecords(ctx, read)
	r.must(err)
	r.must(deleted.Error())
}

// mistypePassword makes a login that fails.
func (r *round) mistypePassword(ctx context.Context) {
	mistaken := *r
	mistaken.password += "x"
	kafka := mistaken.connect()
	defer kafka.Close()
	if kafka.Ping(ctx) == nil {
		r.t.Fatal("a wrong password is accepted")
	}
}

// request makes an HTTP request on a new connection, and returns the body of the response.
func (c *cluster) request(from *simnet.Machine, token, method, url string) string {
	request, err := http.NewRequestWithContext(c.t.Context(), method, "http://"+url, nil)
	c.must(err)
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := (&http.Transport{DialContext: from.Dial, DisableKeepAlives: true}).RoundTrip(request)
	c.must(err)
	body, err := io.ReadAll(response.Body)
	c.must(err)
	c.must(response.Body.Close())
	if response.StatusCode != http.StatusOK {
		c.t.Fatalf("%s: %s: %s", url, response.Status, body)
	}
	return string(body)
}

// useHTTP writes a record, and receives one that it never acknowledges.
func (r *round) useHTTP() {
	for _, path := range []string{"/topics/%s/produce?key=a", "/groups/%s-http/receive?topic=%[1]s&from=earliest&wait=5s"} {
		r.request(r.machine, r.userToken, http.MethodPost, seedHosts[0]+httpPort+"/v1"+fmt.Sprintf(path, r.name))
	}
}

// useMQTT is a device that publishes once, and hangs up with a session that expires.
func (r *round) useMQTT(ctx context.Context) {
	conn, err := r.machine.Dial(ctx, "tcp", seedHosts[0]+mqttPort)
	r.must(err)
	defer func() { _ = conn.Close() }()
	exchange := func(packet packets.Packet) packets.Packet {
		_, err := packet.WriteTo(conn)
		r.must(err)
		response, err := packets.ReadPacket(conn)
		r.must(err)
		return response.Content
	}
	exchange(&packets.Connect{
		ProtocolName: "MQTT", ProtocolVersion: 5, ClientID: r.name,
		UsernameFlag: true, Username: r.name, PasswordFlag: true, Password: []byte(r.password),
		Properties: &packets.Properties{SessionExpiryInterval: new(uint32(60))},
	})
	response := exchange(&packets.Publish{Topic: r.name, QoS: 1, PacketID: 1, Properties: &packets.Properties{}})
	if ack, isAck := response.(*packets.Puback); !isAck || ack.ReasonCode != packets.PubackSuccess {
		r.t.Fatalf("the device's message got %v", response)
	}
}
