//go:build linux

package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/cmd/internal/rig"
	"github.com/ister-mq/ister/internal/leaf/rawkafka"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// attack is one way to misbehave.
type attack struct {
	name, what string
	// descriptors limits the broker's open files; 0: as it comes.
	descriptors int
	// peakBytes is the most memory that the broker may take; 0: largestBytes.
	peakBytes int64
	// addedBytes, if set, bounds instead how much more it may take than before the attack. What it takes before
	// is mostly pages of its program, and their number depends on the kernel.
	addedBytes int64
	// lastsAtLeast is for an attack whose garbage takes long to reach a collection, at which memory peaks.
	lastsAtLeast time.Duration
	// hasGateways opens the optional ports, which the honest client then uses too.
	hasGateways bool
	// prepare makes what the attack needs, before it begins; nil: nothing.
	prepare func(ctx context.Context, v *victim) error
	// attackers run at the same time until their context ends. Each is one client, which
	// comes again when its connection is closed.
	attackers int
	client    func(ctx context.Context, v *victim) error
}

// comesAgainAfter is the pause of an attacker whose connection was closed.
const comesAgainAfter = time.Second

func (a attack) run(ctx context.Context, binary, dir string, lasting time.Duration) (o outcome, err error) {
	v, err := newVictim(ctx, binary, dir, a.descriptors, a.hasGateways)
	if err != nil {
		return o, err
	}
	defer v.Close()
	if err := createTopic(ctx, v.kafka, honestTopic, 1, nil); err != nil {
		return o, err
	}
	o.peakMax = cmp.Or(a.peakBytes, largestBytes)
	if a.addedBytes > 0 {
		before, err := rig.MemoryBytes(v.Brokers()[0].PID, "VmRSS")
		if err != nil {
			return o, err
		}
		o.peakMax = before + a.addedBytes
	}
	if a.prepare != nil {
		if err := a.prepare(ctx, v); err != nil {
			return o, err
		}
	}

	attacking, end := context.WithCancel(ctx)
	defer end()
	var crowd sync.WaitGroup
	for i := range a.attackers {
		crowd.Go(func() {
			// They arrive within half a second, not all in one moment.
			if sleep.For(attacking, time.Duration(i)*time.Second/2/time.Duration(a.attackers)) == nil {
				a.again(attacking, v)
			}
		})
	}
	h := &honest{address: v.kafka}
	if a.hasGateways {
		h.also = func(ctx context.Context) error { return useGateways(ctx, v) }
		lasting -= lasting / 3 // The broker's stop takes that long, since it waits for their requests.
	}
	serving, served := context.WithTimeout(ctx, lasting)
	h.serve(serving)
	served()
	o.served, o.failed = len(h.took), h.failed
	o.p50, o.p99, o.longest = h.figures()
	o.peakBytes, _ = rig.MemoryBytes(v.Brokers()[0].PID, "VmHWM") // If the broker has ended, stop says so.
	o.stop, o.exit = v.stop(ctx)                                  // the attack goes on meanwhile
	end()
	crowd.Wait()
	if o.ready, err = v.start(ctx); err != nil {
		return o, err
	}
	o.lost = h.check(ctx)
	return o, nil
}

func (a attack) again(ctx context.Context, v *victim) {
	for ctx.Err() == nil {
		_ = a.client(ctx, v) // whatever ended it, it comes again
		_ = sleep.For(ctx, comesAgainAfter)
	}
}

// connect opens a connection that ends with ctx.
func connect(ctx context.Context, address string) (net.Conn, error) {
	var d net.Dialer
	c, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { c.Close() })
	return c, nil
}

// behaviour is what a client does on a connection that it has opened.
type behaviour func(ctx context.Context, v *victim, c net.Conn) error

// on is a client that connects to a port of the victim.
func on(port func(*victim) string, do behaviour) func(context.Context, *victim) error {
	return func(ctx context.Context, v *victim) error {
		c, err := connect(ctx, port(v))
		if err != nil {
			return err
		}
		defer c.Close()
		return do(ctx, v, c)
	}
}

func kafkaPort(v *victim) string { return v.kafka }
func adminPort(v *victim) string { return v.admin }
func nodePort(v *victim) string  { return v.raft }
func anyPort(v *victim) string   { return []string{v.kafka, v.admin, v.raft}[rand.IntN(3)] }

// stall sends the head of a request and n more bytes, which are not all of it, and holds the connection.
func stall(ctx context.Context, c net.Conn, head []byte, n int) error {
	if _, err := c.Write(head); err != nil {
		return err
	}
	if err := pour(c, n); err != nil {
		return err
	}
	return hold(ctx, c)
}

// repeat sends requests in turn and reads their responses, until the connection ends.
func repeat(c net.Conn, requests ...[]byte) error {
	for i := 0; ; i++ {
		if _, err := ask(c, requests[i%len(requests)]); err != nil {
			return err
		}
	}
}

// hold keeps a connection open, without reading, until ctx ends or it is closed by the
// other side.
func hold(ctx context.Context, c net.Conn) error {
	for range sleep.Every(ctx, 500*time.Millisecond) {
		if closed(c) {
			return io.EOF
		}
	}
	return ctx.Err()
}

// frame is a request of the Kafka protocol with its length.
func frame(req kmsg.Request, version int16) []byte {
	req.SetVersion(version)
	return rawkafka.Frame("abuse", 1, req)
}

// claim is a frame that says to be n bytes longer than it is.
func claim(b []byte, n int) []byte {
	out := append([]byte{}, b...)
	binary.BigEndian.PutUint32(out, uint32(len(b)-4+n))
	return out
}

// ask sends one request and reads its answer.
func ask(c net.Conn, request []byte) ([]byte, error) {
	if _, err := c.Write(request); err != nil {
		return nil, err
	}
	return rawkafka.ReadFrame(c)
}

// flood writes the same request over and over and reads nothing. It sends many at once
// into a small buffer, since the machine's time is for the broker and its honest client.
func flood(c net.Conn, b []byte) error {
	if tcp, ok := c.(*net.TCPConn); ok {
		_ = tcp.SetWriteBuffer(16 << 10)
		_ = tcp.SetReadBuffer(16 << 10)
	}
	b = bytes.Repeat(b, 1+(32<<10)/len(b))
	for {
		if _, err := c.Write(b); err != nil {
			return err
		}
	}
}
