// Package node is the shell of one node: it reads settings, binds ports, starts
// both planes and the adapters around them, and stops them in order.
//
// Invariants: every port was bound before the node registers anywhere, and a node
// that starts or stops does not hang up on a new Kafka connection; no wildcard
// address and no port 0 is advertised; a clean stop gives leaderships away before
// it refuses clients, and leaves the clean marker only when all logs were synced.
//
// It decides nothing about data or metadata.
//
// Files:
//
//	doc.go             this page
//	settings.go        Config and the table of settings
//	load.go            flags, environment and file into a Config
//	broker_config.go   the flags that settings under Kafka's names can replace
//	ports.go           binding the listeners
//	closed.go          that authorization is on, remembered over restarts
//	gate.go            clients that come while the node starts or stops
//	connections.go     limits on the connections of a port
//	clients.go         the clients that a drained node sheds or still has
//	secure.go          certificates, and who may connect without TLS
//	withdrawal.go      ending the connections whose password, token or certificate is withdrawn
//	oidc.go            the settings and the keys of an OIDC issuer
//	lock.go            taking the data directory
//	files.go           writing its lost files again, or telling health that it cannot
//	advertise.go       the addresses that others are given
//	node.go            Node: Start, Wait, Stop
//	metrics.go         the metrics of the cluster as a whole
//	backend.go         the node as the admin API sees it
//	check.go           what it tells health of itself
//	check_listeners.go its ports, for health: their limits, and whether they are reached
//	host.go            what it tells Kafka clients of itself
//	listeners.go       further ports for Kafka clients
//	gateway.go         the optional ports for other protocols, and how features register
//	registry.go        the schema registry, on its port and on the admin port
//	remote_store.go    the location of the remote store
//	mqtt.go            the MQTT port and its settings
//	http.go            the port for records over HTTP
//	recover.go         partitions that lost their leader for ever
//	recovered.go       waiting until their new leaders have opened the logs
//	begin_again.go     partitions that lost all their replicas
//	backlog_unix.go    whether connections wait at a port
//	backlog_other.go   not known elsewhere
//	succession.go      a cluster that lost its quorum for ever
//	verify.go          comparing replicas, by asking every node
//	verify_store.go    reading the records in the remote store for that
//	store_check.go     whether the remote store has what a node gives up, and its state for the admin API
//	store_restore.go   schema ids in a restore from the remote store
//	delete_records.go  deleting records, by asking the leaders
package node
