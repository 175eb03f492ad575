package setups

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"sync"

	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// PortLow and PortHigh bound the ports that Ports takes. They are below the range
// from which the system gives ports to outgoing connections: a broker that was
// killed must find its port free when it comes back, and a client that dials it
// meanwhile must not connect to itself.
const (
	PortLow  = 20000
	PortHigh = 32000
)

// Ports holds TCP ports of 127.0.0.1 for listeners that other processes open, and
// open again after a restart. The zero value is ready; any goroutine may use it.
//
// A TCP port cannot be kept by listening on it, since the broker has to do that
// itself. What keeps it is the UDP port of the same number, which no broker uses:
// whoever looks for ports takes the UDP port first, and does not touch the TCP port
// when that fails. The system gives it back when this process ends, however it
// ends, and each network namespace has its own, as it has its own TCP ports.
type Ports struct {
	mu   sync.Mutex
	held []net.PacketConn // guarded by mu: the UDP port of each TCP port that was taken
}

// Take finds n ports that nobody listens on and that no other Ports holds, and holds
// them until Close.
func (p *Ports) Take(n int) ([]int, error) {
	high := portsEnd()
	var ports []int
	for range 200 * n {
		port := PortLow + rand.IntN(high-PortLow)
		lock, err := hold(port)
		if err != nil {
			continue
		}
		p.mu.Lock()
		p.held = append(p.held, lock)
		p.mu.Unlock()
		if ports = append(ports, port); len(ports) == n {
			return ports, nil
		}
	}
	return nil, fmt.Errorf("found only %d of %d free ports in %d..%d", len(ports), n, PortLow, high)
}

// TakeRange is Take for n ports that follow each other, and returns the first.
func (p *Ports) TakeRange(n int) (int, error) {
	high := portsEnd()
	for range 200 {
		first := PortLow + rand.IntN(high-PortLow-n)
		var row Ports
		for port := first; port < first+n; port++ {
			if lock, err := hold(port); err == nil {
				row.held = append(row.held, lock)
			}
		}
		if len(row.held) == n {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.held = append(p.held, row.held...)
			return first, nil
		}
		row.Close()
	}
	return 0, fmt.Errorf("found no %d free ports in a row in %d..%d", n, PortLow, high)
}

// TakeAddresses is Take, as addresses to listen on.
func (p *Ports) TakeAddresses(n int) ([]string, error) {
	ports, err := p.Take(n)
	addresses := xslices.Map(ports, func(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) })
	return addresses, err
}

// Close lets others take the ports. It is called once nothing listens on them any more.
func (p *Ports) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, lock := range p.held {
		lock.Close()
	}
	p.held = nil
}

// hold takes the UDP port that stands for a TCP port, unless somebody listens on the
// TCP port: a program that knows nothing of Ports, or a broker whose runner was killed.
func hold(port int) (net.PacketConn, error) {
	address := fmt.Sprintf("127.0.0.1:%d", port)
	lock, err := net.ListenPacket("udp4", address)
	if err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp4", address)
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	if err := listener.Close(); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}

// portsEnd is the end of the range, which the system may have moved down.
func portsEnd() int {
	data, err := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range")
	if err != nil {
		return PortHigh
	}
	var first, last int
	if _, err := fmt.Sscan(strings.TrimSpace(string(data)), &first, &last); err != nil || first <= PortLow+2000 {
		return PortHigh
	}
	return min(PortHigh, first)
}
