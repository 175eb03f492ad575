//go:build linux

package node

import (
	"io"
	"log/slog"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

// openLimited serves a limited port whose connections are held until the test ends.
func openLimited(t *testing.T, bounds limits) (*limitedListener, chan net.Conn) {
	t.Helper()
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := limit(inner, "kafka", bounds, slog.New(slog.DiscardHandler))
	accepted := make(chan net.Conn, 100)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			accepted <- c
		}
	}()
	t.Cleanup(func() { l.Close() })
	return l, accepted
}

// strangerForTest gives the connection that has made no request.
func (l *limitedListener) strangerForTest() *limitedConn {
	l.mu.Lock()
	defer l.mu.Unlock()
	for c := range l.open {
		if !c.established.Load() {
			return c
		}
	}
	return nil
}

func connect(t *testing.T, l net.Listener) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// refused connects in vain: at once, or by a connection that is closed.
func refused(t *testing.T, l net.Listener) {
	t.Helper()
	if c, err := net.Dial("tcp", l.Addr().String()); err == nil {
		defer c.Close()
		ended(t, c)
	}
}

// ended waits until the other side has closed a connection.
func ended(t *testing.T, c net.Conn) {
	t.Helper()
	_ = c.SetReadDeadline(time.Now().Add(20 * time.Second))
	if _, err := c.Read(make([]byte, 1)); err == nil || os.IsTimeout(err) {
		t.Fatalf("the connection is still open: %v", err)
	}
}

// TestNewClientReplacesTheIdlestAtTheLimit: 4,090 idle connections on the admin port
// used up the file descriptors, and a partition went offline.
func TestNewClientReplacesTheIdlestAtTheLimit(t *testing.T) {
	l, accepted := openLimited(t, limits{total: 3, perAddress: 3, idle: 30 * time.Second})
	idle := connect(t, l)
	served := (<-accepted).(*limitedConn)
	served.Established()
	for range 2 {
		connect(t, l)
		(<-accepted).(*limitedConn).Established()
	}

	refused(t, l) // all came just now
	served.waiting.Store(time.Now().Add(-time.Minute).UnixNano())
	connect(t, l)
	<-accepted
	ended(t, idle)
	if l.count() != 3 || l.closed.Load() != 2 {
		t.Errorf("%d are open, %d were closed", l.count(), l.closed.Load())
	}

	// The one that came last has not said anything yet: it is the next to go.
	stranger := l.strangerForTest()
	stranger.waiting.Store(time.Now().Add(-time.Second).UnixNano())
	connect(t, l)
	<-accepted
	if l.count() != 3 || l.strangerForTest() == stranger {
		t.Errorf("%d are open, and the connection that was never used is still there", l.count())
	}
}

func TestOneAddressLeavesRoomForOthers(t *testing.T) {
	l, accepted := openLimited(t, limits{total: 10, perAddress: 2, idle: time.Hour})
	connect(t, l)
	connect(t, l)
	first := <-accepted
	first.(*limitedConn).Established()
	(<-accepted).(*limitedConn).Established()
	refused(t, l)
	first.Close()
	first.Close() // counted once
	connect(t, l)
	<-accepted
	if l.count() != 2 {
		t.Errorf("%d are open", l.count())
	}
}

func TestAnswersOfSeveralPartsGoOutWhole(t *testing.T) {
	l, accepted := openLimited(t, limits{total: 1, perAddress: 1})
	c := connect(t, l)
	served := <-accepted
	parts := net.Buffers{[]byte("one "), []byte("two "), []byte("three")}
	if _, err := parts.WriteTo(served); err != nil {
		t.Fatal(err)
	}
	served.Close()
	if got, err := io.ReadAll(c); err != nil || string(got) != "one two three" {
		t.Errorf("%q, %v", got, err)
	}
}

func TestSharesLeaveDescriptorsForTheLogs(t *testing.T) {
	for _, descriptors := range []int{256, 1024, 4096, 1 << 20} {
		sum := share(10_000, descriptors, kafkaDescriptors, 0).total + share(peerConnectionsMax, descriptors, peerDescriptors, 0).total +
			share(adminConnectionsMax, descriptors, adminDescriptors, 0).total + share(metricsConnectionsMax, descriptors, metricsDescriptors, 0).total
		if sum > descriptors/2 {
			t.Errorf("of %d descriptors %d are for connections", descriptors, sum)
		}
	}
	if got := share(100, 0, kafkaDescriptors, 0); got != (limits{total: 100, perAddress: 80, idle: idleMin}) {
		t.Errorf("without a known limit: %+v", got)
	}
}

// TestRequestsAreAnsweredBeforeTLSIsRequired: a connection that ended at once took the answer along, and its caller did not know
// whether a topic was created.
func TestRequestsAreAnsweredBeforeTLSIsRequired(t *testing.T) {
	l, accepted := openLimited(t, limits{total: 9, perAddress: 9})
	idle, asking := connect(t, l), connect(t, l)
	for range 2 {
		c := (<-accepted).(*limitedConn)
		c.busy.Store(c.RemoteAddr().String() == asking.LocalAddr().String())
	}
	l.closePlain()
	ended(t, idle)
	if l.plain() != 1 {
		t.Errorf("%d connections are left, expected the one with a request", l.plain())
	}
}

// A pinned connection stays however long it is silent, and TCP does not probe it within hours.
func TestADeviceNeverGivesWay(t *testing.T) {
	for _, hasKeepAlive := range []bool{true, false} {
		l, accepted := openLimited(t, limits{total: 1, perAddress: 1, idle: time.Second})
		connect(t, l)
		device := (<-accepted).(*limitedConn)
		device.Pin(hasKeepAlive)
		device.waiting.Store(time.Now().Add(-time.Hour).UnixNano())
		refused(t, l)
		raw, err := device.SyscallConn()
		if err != nil {
			t.Fatal(err)
		}
		err = raw.Control(func(fd uintptr) {
			probes, _ := syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_KEEPALIVE)
			idle, _ := syscall.GetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_KEEPIDLE)
			if (probes == 0) != hasKeepAlive || probes != 0 && idle < 3600 {
				t.Errorf("keep-alive %t: SO_KEEPALIVE is %d, after %d s", hasKeepAlive, probes, idle)
			}
		})
		if err != nil {
			t.Errorf("the device's connection: %v", err)
		}
	}
}
