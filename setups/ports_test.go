package setups

import (
	"net"
	"strconv"
	"sync"
	"testing"
)

func TestPortsAreDistinctAndBelowThoseOfOutgoingConnections(t *testing.T) {
	var ports Ports
	defer ports.Close()
	taken, err := ports.Take(40)
	if err != nil {
		t.Fatal(err)
	}
	seen := map[int]bool{}
	for _, port := range taken {
		if seen[port] || port < PortLow || port >= PortHigh {
			t.Errorf("port %d", port)
		}
		seen[port] = true
	}
}

// TestAHeldPortIsFreeForItsBrokerAlways: while others look for ports without a pause,
// a broker can listen on each of its own, end, and listen again. Method: the others try
// exactly its ports.
func TestAHeldPortIsFreeForItsBrokerAlways(t *testing.T) {
	var ports Ports
	defer ports.Close()
	taken, err := ports.Take(2)
	if err != nil {
		t.Fatal(err)
	}
	var others sync.WaitGroup
	defer others.Wait()
	over := make(chan struct{})
	defer close(over)
	for range 4 {
		others.Go(func() {
			for {
				select {
				case <-over:
					return
				default:
				}
				for _, port := range taken {
					if lock, err := hold(port); err == nil {
						lock.Close()
						t.Errorf("port %d was given away", port)
						return
					}
				}
			}
		})
	}
	for range 500 {
		for _, port := range taken {
			broker, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
			if err != nil {
				t.Fatal(err)
			}
			broker.Close()
		}
	}
}

func TestAPortThatSomebodyListensOnIsNotTaken(t *testing.T) {
	var ports Ports
	taken, err := ports.TakeAddresses(1)
	if err != nil {
		t.Fatal(err)
	}
	broker, err := net.Listen("tcp", taken[0])
	if err != nil {
		t.Fatal(err)
	}
	defer broker.Close()
	ports.Close() // its runner was killed
	port := broker.Addr().(*net.TCPAddr).Port
	if lock, err := hold(port); err == nil {
		lock.Close()
		t.Errorf("port %d was taken from the broker that listens on it", port)
	}
}
