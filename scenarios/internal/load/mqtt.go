package load

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/internal/leaf/sleep"
)

func init() { protocols["mqtt"] = newFleet }

const (
	// deviceInFlight is how many messages a device sends without an acknowledgement.
	deviceInFlight = 100
	// reconnectPause is how long a device waits before it connects again. By then, the messages that a killed broker
	// had forwarded have reached their leader, so the next message does not overtake them.
	reconnectPause = 250 * time.Millisecond
	connectTimeout = 5 * time.Second
)

// fleet publishes with MQTT 5 and QoS 1. Each key is the topic name of one device, which has a connection of its own.
type fleet struct {
	config   Config
	lifetime context.Context // ends at Close
	end      context.CancelFunc
	running  sync.WaitGroup

	mu      sync.Mutex // guards what follows, and the queues of the devices
	devices map[string]*device
	open    int // messages without a result
}

type device struct {
	*fleet
	name  string
	turn  int // of the broker that it connects to next
	queue []publication
	more  chan struct{}
}

type publication struct {
	record *kgo.Record
	done   func(*kgo.Record, error)
	id     uint16
}

func newFleet(_ context.Context, c Config) (producer, error) {
	f := &fleet{config: c, devices: map[string]*device{}}
	f.lifetime, f.end = context.WithCancel(context.Background())
	return f, nil
}

func (*fleet) Library() string { return "paho.golang" }

func (f *fleet) Produce(_ context.Context, r *kgo.Record, done func(*kgo.Record, error)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	d := f.devices[string(r.Key)]
	if d == nil {
		d = &device{fleet: f, name: string(r.Key), turn: len(f.devices), more: make(chan struct{}, 1)}
		f.devices[d.name] = d
		f.running.Go(d.run)
	}
	f.open++
	d.queue = append(d.queue, publication{record: r, done: done})
	sleep.Wake(d.more)
}

func (f *fleet) finish(p publication, err error) {
	p.done(p.record, err)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.open--
}

func (f *fleet) Flush(ctx context.Context) error {
	for range sleep.Every(ctx, 10*time.Millisecond) {
		f.mu.Lock()
		open := f.open
		f.mu.Unlock()
		if open == 0 {
			return nil
		}
	}
	return ctx.Err()
}

func (f *fleet) Close() {
	f.end()
	f.running.Wait()
}

// run connects to one broker after the other. Messages that were in flight on a broken connection have an unknown
// outcome.
func (d *device) run() {
	var err error
	for ; d.lifetime.Err() == nil; d.turn++ {
		err = d.session()
		_ = sleep.For(d.lifetime, reconnectPause) // The loop ends with it.
	}
	d.mu.Lock()
	unsent := d.queue
	d.mu.Unlock()
	for _, p := range unsent {
		d.finish(p, fmt.Errorf("the load ended before the message was sent; the last connection ended with: %w", err))
	}
}

func (d *device) session() error {
	ctx, cancel := context.WithCancelCause(d.lifetime)
	defer cancel(nil)
	conn, err := d.dial(ctx)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	in := bufio.NewReader(conn)
	if err := d.connect(conn, in); err != nil {
		return err
	}
	inFlight := make(chan publication, deviceInFlight)
	var reader sync.WaitGroup
	reader.Go(func() { cancel(d.readAcks(in, inFlight)) })
	cancel(d.send(ctx, conn, inFlight))
	reader.Wait()
	close(inFlight)
	for p := range inFlight {
		d.finish(p, context.Cause(ctx))
	}
	return context.Cause(ctx)
}

func (d *device) dial(ctx context.Context) (net.Conn, error) {
	addresses := d.config.Gateway.Addresses()
	if len(addresses) == 0 {
		return nil, errors.New("no broker runs")
	}
	address, plain := addresses[d.turn%len(addresses)], &net.Dialer{Timeout: connectTimeout}
	if secure := d.config.Bootstrap.TLS; secure != nil {
		return (&tls.Dialer{NetDialer: plain, Config: secure}).DialContext(ctx, "tcp", address)
	}
	return plain.DialContext(ctx, "tcp", address)
}

func (d *device) connect(conn net.Conn, in *bufio.Reader) error {
	token, err := d.config.Bootstrap.tokenFor(conn.RemoteAddr().String())
	if err != nil {
		return err
	}
	hello := packets.Connect{
		ProtocolName: "MQTT", ProtocolVersion: 5, CleanStart: true, ClientID: d.config.ID + "/" + d.name,
		PasswordFlag: token != "", Password: []byte(token),
		Properties: &packets.Properties{User: []packets.User{{Key: "ister.offsets", Value: "true"}}},
	}
	if err := conn.SetDeadline(time.Now().Add(connectTimeout)); err != nil {
		return err
	}
	if _, err := hello.WriteTo(conn); err != nil {
		return err
	}
	answer, err := packets.ReadPacket(in)
	if err != nil {
		return err
	}
	if ack, ok := answer.Content.(*packets.Connack); !ok || ack.ReasonCode != 0 {
		return fmt.Errorf("the broker did not accept the connection: %v", answer)
	}
	return conn.SetDeadline(time.Time{})
}

// send takes a message off the queue when it has a place in flight.
func (d *device) send(ctx context.Context, conn net.Conn, inFlight chan<- publication) error {
	var out bytes.Buffer
	for id := uint16(1); ctx.Err() == nil; {
		d.mu.Lock()
		queue := d.queue
		d.mu.Unlock()
		if len(queue) == 0 {
			select {
			case <-d.more:
			case <-ctx.Done():
			}
			continue
		}
		p := queue[0]
		p.id, id = id, id%(2*deviceInFlight)+1
		select {
		case inFlight <- p:
		case <-ctx.Done():
			continue
		}
		d.mu.Lock()
		d.queue = d.queue[1:]
		d.mu.Unlock()
		out.Reset()
		message := packets.Publish{QoS: 1, PacketID: p.id, Topic: d.name, Payload: p.record.Value}
		if _, err := message.WriteTo(&out); err != nil {
			return err
		}
		if _, err := conn.Write(out.Bytes()); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// readAcks expects the acknowledgements in the order of the messages.
func (d *device) readAcks(in *bufio.Reader, inFlight <-chan publication) error {
	for {
		packet, err := packets.ReadPacket(in)
		if err != nil {
			return err
		}
		ack, ok := packet.Content.(*packets.Puback)
		if !ok || len(inFlight) == 0 {
			return fmt.Errorf("the broker sent %v", packet)
		}
		p := <-inFlight
		d.finish(p, p.locate(ack))
	}
}

// locate gives the record the partition and the offset that its acknowledgement names.
func (p publication) locate(ack *packets.Puback) error {
	if ack.PacketID != p.id || ack.ReasonCode != 0 || ack.Properties == nil || len(ack.Properties.User) != 2 {
		return fmt.Errorf("message %d was answered with %v", p.id, ack)
	}
	partition, err := strconv.ParseInt(ack.Properties.User[0].Value, 10, 32)
	if err != nil {
		return err
	}
	p.record.Partition = int32(partition)
	p.record.Offset, err = strconv.ParseInt(ack.Properties.User[1].Value, 10, 64)
	return err
}
