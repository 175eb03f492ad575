package devcluster

import (
	"fmt"
	"math"
	"net"

	"github.com/ister-mq/ister/setups"
	"github.com/ister-mq/ister/setups/process"
)

// Special values of Options.Port.
const (
	// AnyPort takes free ports that no other cluster of this package can be given at the same time.
	AnyPort = 0
	// UsualPort takes Kafka's 9092 and up, and the usual ports of broker 1, if they are free. Otherwise it is AnyPort.
	UsualPort = -1
)

const (
	usualKafkaPort          = 9092
	usualAdminPort          = 50051
	usualSchemaRegistryPort = 8081
	usualHTTPPort           = 8082
	usualMQTTPort           = 1883
)

// placeMembers chooses the addresses of all brokers.
func (c *Cluster) placeMembers() error {
	kafka, err := kafkaAddresses(c.options.Port, c.options.Brokers)
	if err != nil {
		return err
	}
	for i := range c.options.Brokers {
		free, err := c.ports.TakeAddresses(5)
		if err != nil {
			return err
		}
		place := process.Place{Kafka: free[0], Admin: free[1], Raft: free[2], Metrics: free[3], Adjust: c.options.Adjust}
		if kafka != nil {
			place.Kafka = kafka[i]
		}
		if i == 0 && c.options.Port == UsualPort {
			takeUsualPorts(&place, c.options.Gateways)
		}
		if c.options.hasProxies() {
			place.AdvertisedKafka, place.Kafka = place.Kafka, free[4]
		}
		c.members = append(c.members, &member{name: nameOf(i + 1), place: place, behindProxy: place.Kafka})
	}
	return nil
}

// takeUsualPorts moves the enabled ports to their usual numbers, if those are free.
func takeUsualPorts(place *process.Place, on setups.GatewayChoice) {
	take := func(isOn bool, port int, address *string) {
		if !isOn {
			return
		}
		if usual, err := freeRange(port, 1); err == nil {
			*address = usual[0]
		}
	}
	take(true, usualAdminPort, &place.Admin)
	take(on.SchemaRegistry, usualSchemaRegistryPort, &place.Gateways.SchemaRegistry)
	take(on.HTTP, usualHTTPPort, &place.Gateways.HTTP)
	take(on.MQTTRules != "", usualMQTTPort, &place.Gateways.MQTT)
}

// kafkaAddresses are the addresses that clients are to use; nil: any will do.
func kafkaAddresses(port, brokers int) ([]string, error) {
	switch last := math.MaxUint16 - brokers + 1; {
	case port == AnyPort:
		return nil, nil
	case port == UsualPort:
		addresses, _ := freeRange(usualKafkaPort, brokers)
		return addresses, nil
	case port < 0 || port > last:
		return nil, usagef("got port %d, expected 1 to %d, or 0 for any free port", port, last)
	}
	addresses, err := freeRange(port, brokers)
	if err != nil {
		return nil, fmt.Errorf("%w: stop what listens there, or give another port (0 for any free one)", err)
	}
	return addresses, nil
}

// freeRange checks that n consecutive ports of the loopback interface can be bound.
func freeRange(first, n int) ([]string, error) {
	var addresses []string
	for port := first; port < first+n; port++ {
		listener, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
		if err != nil {
			return nil, err
		}
		if err := listener.Close(); err != nil {
			return nil, err
		}
		addresses = append(addresses, listener.Addr().String())
	}
	return addresses, nil
}
