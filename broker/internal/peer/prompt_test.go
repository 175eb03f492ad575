package peer

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

func promptPair(t *testing.T) (a, b net.Conn) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	if a, err = net.Dial("tcp", listener.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if b, err = listener.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = a.Close(), b.Close() })
	return promptly(a), promptly(b)
}

func TestPromptSocketCarriesMoreThanItsBuffersHold(t *testing.T) {
	a, b := promptPair(t)
	want := make([]byte, 24<<20)
	for i := range want {
		want[i] = byte(i % 251)
	}
	go func() {
		defer func() { _ = a.Close() }()
		for rest, i := want, 0; len(rest) > 0; i++ {
			n, err := a.Write(rest[:min(len(rest), []int{1, promptBytes, promptBytes + 1}[i%3])])
			if rest = rest[n:]; err != nil {
				t.Error(err)
				return
			}
		}
	}()
	if got, err := io.ReadAll(b); err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %d bytes of %d: %v", len(got), len(want), err)
	}
}

func TestPromptSocketKeepsDeadlinesAndEndsWhenClosed(t *testing.T) {
	a, _ := promptPair(t)
	_ = a.SetDeadline(time.Now().Add(50 * time.Millisecond))
	var err error
	for err == nil {
		_, err = a.Write(make([]byte, promptBytes))
	}
	_, readErr := a.Read(make([]byte, 1))
	if !errors.Is(err, os.ErrDeadlineExceeded) || !errors.Is(readErr, os.ErrDeadlineExceeded) {
		t.Errorf("write: %v; read: %v", err, readErr)
	}
	_ = a.SetDeadline(time.Time{})
	time.AfterFunc(time.Millisecond, func() { _ = a.Close() })
	if _, err := a.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
		t.Errorf("read: %v", err)
	}
}

type countedSocket struct {
	*net.TCPConn
	isSecured bool
}

func (c *countedSocket) Secured() { c.isSecured = true }

func TestPromptSocketHidesNothingFromTheKeyring(t *testing.T) {
	a, _ := promptPair(t)
	counted := &countedSocket{TCPConn: a.(*prompt).Conn.(*net.TCPConn)}
	promptly(counted).(interface {
		syscall.Conn
		Secured()
	}).Secured()
	if !counted.isSecured {
		t.Error("the listener is not told of TLS")
	}
}
