package intercept

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/kafkalogin"
	"github.com/ister-mq/ister/internal/leaf/certs"
	"github.com/ister-mq/ister/internal/leaf/rawkafka"
)

// rawConn pipelines requests as they are given, which no client library does on demand.
type rawConn struct {
	net.Conn
	rig            *rig
	sent, received int32
}

func (r *rig) dial(address string) *rawConn {
	conn, err := net.Dial("tcp", address)
	r.must(err)
	r.t.Cleanup(func() { _ = conn.Close() })
	r.must(conn.SetDeadline(time.Now().Add(patience)))
	return &rawConn{Conn: conn, rig: r}
}

func (c *rawConn) send(requests ...kmsg.Request) {
	var frames []byte
	for _, request := range requests {
		frames = append(frames, rawkafka.Frame("", c.sent, request)...)
		c.sent++
	}
	_, err := c.Write(frames)
	c.rig.must(err)
}

func (c *rawConn) receive(response kmsg.Response) {
	c.rig.t.Helper()
	frame, err := rawkafka.ReadFrame(c)
	c.rig.must(err)
	c.rig.must(rawkafka.Decode(response, frame, c.received))
	c.received++
}

func (c *rawConn) expectProduce(want error) {
	c.rig.t.Helper()
	response := &kmsg.ProduceResponse{Version: 9}
	c.receive(response)
	if got := kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode); !errors.Is(got, want) {
		c.rig.t.Fatalf("response %d: got %v, want %v", c.received, got, want)
	}
}

func (c *rawConn) expectClosed() {
	c.rig.t.Helper()
	if _, err := rawkafka.ReadFrame(c); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		c.rig.t.Fatalf("the connection is still open: %v", err)
	}
}

// batchOf has one record, whose value is its sequence number.
func batchOf(producer int64, sequence int32) []byte {
	b := rawkafka.NewBatch(kmsg.Record{Key: []byte("k"), Value: strconv.AppendInt(nil, int64(sequence), 10)})
	if producer >= 0 {
		b.ProducerID, b.ProducerEpoch, b.FirstSequence = producer, 0, sequence
	}
	return rawkafka.Encode(b)
}

func produceOf(producer int64, sequence int32, acks int16) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Version: 9, Acks: acks, TimeoutMillis: 1000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: "out", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batchOf(producer, sequence)}},
	}}}
}

func TestACopyReachesBrokersOnlyThroughItsEndpoint(t *testing.T) {
	r := newRig(t)
	e := r.open("a", nil)
	c := r.client(e.Addr(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ConsumerGroup("g"),
		kgo.ConsumeTopics("out"), kgo.DisableAutoCommit(),
		kgo.Dialer(func(_ context.Context, network, address string) (net.Conn, error) {
			if slices.Contains(r.cluster.ListenAddrs(), address) {
				t.Errorf("the client dialed the broker %s", address)
			}
			return net.Dial(network, address)
		}))
	relay := func() {
		sent := kgo.StringRecord("x")
		r.must(c.ProduceSync(r.ctx, sent).FirstErr())
		var got []*kgo.Record
		for len(got) == 0 || got[0].Offset < sent.Offset { // After a rebalance, earlier records may come again.
			r.must(r.ctx.Err())
			got = c.PollRecords(r.ctx, 1).Records()
		}
		r.must(c.CommitRecords(r.ctx, got...))
	}
	relay()
	node, _, err := r.cluster.AddNode(-1, 0)
	r.must(err)
	r.must(r.cluster.MoveTopicPartition("out", 0, node))
	relay()
	r.must(r.cluster.RemoveNode(node))
	relay()

	last := []Span{{Partition{"out", 0}, 2, 3}}
	for _, kind := range []EventKind{Produced, Delivered, Committed} {
		r.expectEvent("offset 2 is "+string(kind), func(e Event) bool {
			// The coordinator moves with the nodes, and a rebalance has the client fetch from an earlier commit.
			again := kind == Delivered && len(e.Spans) == 1 && e.Spans[0].To == last[0].To
			return e.Kind == kind && e.Copy == "a" && e.Err == "" && (again || slices.Equal(e.Spans, last))
		})
	}
	r.must(r.proxy.AwaitStable(r.ctx))
	s := e.Status()
	if !s.Stable || !s.Idempotent || s.Transactional || len(s.Assigned) != 4 || s.Produced != 3 || s.Commits != 3 ||
		!slices.Equal(s.Groups, []string{"g"}) || !slices.Equal(s.Subscribed, []string{"out"}) {
		t.Errorf("%+v", s)
	}
}

func TestATopicIsMissingUntilItExists(t *testing.T) {
	r := newRig(t, kfake.NumBrokers(1))
	e := r.open("a", nil)
	conn := r.dial(e.Addr())
	missing := func() []string {
		conn.send(&kmsg.MetadataRequest{Version: 4, Topics: []kmsg.MetadataRequestTopic{{Topic: new("typo")}}})
		conn.receive(&kmsg.MetadataResponse{Version: 4})
		return e.Status().Missing
	}
	before := missing()
	r.must(r.cluster.CreateTopic("typo", 1, nil))
	if after := missing(); !slices.Equal(before, []string{"typo"}) || len(after) > 0 {
		t.Errorf("missing before: %v; after: %v", before, after)
	}
}

func TestEveryAddressIsRewritten(t *testing.T) {
	r := newRig(t)
	e := r.open("a", nil)
	const host = "broker.invalid"
	for _, response := range []kmsg.Response{
		&kmsg.MetadataResponse{Version: 12, Brokers: []kmsg.MetadataResponseBroker{{Host: host}}},
		&kmsg.FindCoordinatorResponse{Version: 2, Host: host},
		&kmsg.FindCoordinatorResponse{
			Version: 4, Coordinators: []kmsg.FindCoordinatorResponseCoordinator{{Host: host}},
		},
		&kmsg.DescribeClusterResponse{Brokers: []kmsg.DescribeClusterResponseBroker{{Host: host}}},
		&kmsg.ProduceResponse{Version: 10, Brokers: []kmsg.ProduceResponseBroker{{Host: host}}},
		&kmsg.FetchResponse{Version: 16, Brokers: []kmsg.FetchResponseBroker{{Host: host}}},
		&kmsg.ShareFetchResponse{NodeEndpoints: []kmsg.ShareFetchResponseNodeEndpoint{{Host: host}}},
		&kmsg.ShareAcknowledgeResponse{NodeEndpoints: []kmsg.ShareAcknowledgeResponseNodeEndpoint{{Host: host}}},
	} {
		request := response.RequestKind()
		request.SetVersion(response.GetVersion())
		frame := encodeResponse(0, response)
		decoded, err := decodeResponse(frame, 0, request)
		r.must(err)
		frame, err = e.rewrite(&exchange{response: decoded}, frame)
		r.must(err)
		if bytes.Contains(frame, []byte(host)) || !bytes.Contains(frame, []byte(loopback)) {
			t.Errorf("%T: %q", response, frame)
		}
	}
}

func TestADeadBrokerLooksDead(t *testing.T) {
	r := newRig(t, kfake.NumBrokers(2))
	conn, metadata := r.dial(r.open("a", nil).Addr()), &kmsg.MetadataResponse{}
	conn.send(&kmsg.MetadataRequest{})
	conn.receive(metadata)
	broker := metadata.Brokers[1]
	address := hostPort(broker.Host, broker.Port)
	conn = r.dial(address)
	conn.send(&kmsg.MetadataRequest{})
	conn.receive(metadata)

	r.cluster.ControlKey(kmsg.Metadata.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		return nil, errKilled, true
	})
	conn.send(&kmsg.MetadataRequest{})
	conn.expectClosed()
	r.must(r.cluster.RemoveNode(broker.NodeID))
	if late, err := net.Dial("tcp", address); err == nil { // the reset can be quicker than the dial
		t.Cleanup(func() { _ = late.Close() })
		r.must(late.SetDeadline(time.Now().Add(patience)))
		(&rawConn{Conn: late, rig: r}).expectClosed()
	}
}

func TestVersionsAreThoseThatTheProxyDecodes(t *testing.T) {
	r := newRig(t, kfake.NumBrokers(1))
	r.cluster.ControlKey(kmsg.ApiVersions.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		return &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{
			{ApiKey: 0, MaxVersion: 99}, {ApiKey: 1, MinVersion: 98, MaxVersion: 99}, {ApiKey: 999},
		}}, nil, true
	})
	conn, response := r.dial(r.open("a", nil).Addr()), &kmsg.ApiVersionsResponse{}
	conn.send(&kmsg.ApiVersionsRequest{Version: 99}, &kmsg.ApiVersionsRequest{})
	conn.receive(response)
	if response.ErrorCode != kerr.UnsupportedVersion.Code {
		t.Errorf("version 99: %+v", response)
	}
	conn.receive(response)
	if len(response.ApiKeys) != 1 || response.ApiKeys[0].MaxVersion != new(kmsg.ProduceRequest).MaxVersion() {
		t.Errorf("%+v", response)
	}
}

func TestAcksZeroHasNoResponse(t *testing.T) {
	r := newRig(t, kfake.NumBrokers(1))
	conn := r.dial(r.open("a", nil).Addr())
	conn.send(produceOf(-1, 0, 0), &kmsg.MetadataRequest{})
	conn.received++
	conn.receive(&kmsg.MetadataResponse{})
	o, err := r.proxy.Inject(r.ctx, Fault{Kind: LoseProduceResponse})
	if got := r.outputs(); err != nil || !o.Inapplicable || len(got) != 1 {
		t.Errorf("%+v, %v; the log has %v", o, err, got)
	}
}

func TestWhatIsNoKafkaIsNamed(t *testing.T) {
	r := newRig(t, kfake.NumBrokers(1))
	for sent, want := range map[string]string{
		"\x16\x03\x01\x02\x00": "speaks TLS", "GET / HTTP/1.1\r\n": "speaks HTTP",
		"\xff\xff\xff\xff": "a frame of 4294967295 bytes", "\x00\x00\x00\x01x": "no Kafka request",
		"\x00\x00\x00\x0a\x03\xe7\x00\x00\x00\x00\x00\x00\xff\xff": "unknown API key 999",
		"\x00\x00\x00\x0a\x00\x00\x00\x63\x00\x00\x00\x00\xff\xff": "version 99 of Produce",
		"\x00\x00\x00\x0a\x00\x00\x00\x03\x00\x00\x00\x00\xff\xff": "malformed Produce",
	} {
		e := r.open(want, nil)
		conn := r.dial(e.Addr())
		_, err := conn.Write([]byte(sent))
		r.must(err)
		conn.expectClosed()
		if !strings.Contains(e.Status().Problem, want) {
			t.Errorf("%q: the problem is %q, want %q", sent, e.Status().Problem, want)
		}
	}
}

func TestDeliveriesLeaveOutWhatAConsumerSkips(t *testing.T) {
	var data []byte
	for offset := range uint64(5) {
		b := batchOf(-1, 0)
		binary.BigEndian.PutUint64(b, offset)
		if offset == 3 {
			b[22] |= 0x20 // a transaction marker
		}
		data = append(data, b...)
	}
	if got := dataIn(Partition{}, data[:len(data)-1], 1); got.From != 1 || got.To != 3 {
		t.Errorf("got %v, want offsets 1-2", got)
	}
}

func TestTheProxyLogsInOverTLSForThePlaintextProgram(t *testing.T) {
	key, err := certs.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := certs.SelfSigned(key, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	server := &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{certificate.Raw}, PrivateKey: key}}}
	user, _ := kafkalogin.Password("", "user", "secret")
	r := newRigWith(t, Config{Login: kafkalogin.Login{TLS: &tls.Config{InsecureSkipVerify: true}, SASL: user}},
		kfake.TLS(server), kfake.EnableSASL(), kfake.Superuser("SCRAM-SHA-256", "user", "secret"))
	c := r.client(r.open("a", nil).Addr(), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("out"))
	r.must(c.ProduceSync(r.ctx, kgo.StringRecord("x")).FirstErr())
	r.must(c.PollFetches(r.ctx).Err())
	r.must(r.proxy.endpoints[0].Expire(r.ctx))
	if members := r.cluster.GroupInfo("g").Members; len(members) > 0 {
		t.Errorf("still in the group: %+v", members)
	}
}
