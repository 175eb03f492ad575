package app

import "testing"

func TestTheAddressThatAProgramCannotReachIsReadFromItsLog(t *testing.T) {
	const ours = "40001"
	for _, c := range []struct{ line, kafka, other string }{
		{"%3|1798345929.887|FAIL|rdkafka#producer-2| [thrd:bus:7000/bootstrap]: bus:7000/bootstrap: Connect to " +
			"ipv4#127.0.0.1:7000 failed: Connection refused", "bus:7000", "bus:7000"},
		{"2026-01-31T10:15:30.123Z WARN NetworkClient.java:1234 Connection to node -1 (localhost/127.0.0.1:9092) " +
			"could not be established", "127.0.0.1:9092", "127.0.0.1:9092"},
		{`Unable connect to "localhost:29092": [Errno 111] Connect call failed`, "localhost:29092", "localhost:29092"},
		{"main.go:245: dial tcp [::1]:9092: connect: connection refused", "[::1]:9092", "[::1]:9092"},
		{`{"logger":"kafkajs","message":"Connection error: getaddrinfo ENOTFOUND kafka","broker":"kafka:9092"}`,
			"kafka:9092", "kafka:9092"},
		{"Connect call failed ('127.0.0.1', 5432)", "", "127.0.0.1:5432"},
		{"exporter: dial tcp prometheus:9090: connection refused", "", "prometheus:9090"},
		{"rdkafka#consumer-1: Connect to ipv4#127.0.0.1:" + ours + " failed: Connection refused", "", ""},
		{"the default broker is localhost:9092", "", ""},
	} {
		kafka, other := failedAddresses([]string{c.line}, func(port string) bool { return port == ours })
		if kafka != c.kafka || other != c.other {
			t.Errorf("%s: got %q and %q, expected %q and %q", c.line, kafka, other, c.kafka, c.other)
		}
	}
}
