package node

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/oidc"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// Config is everything a node is told from outside. The zero value is not
// usable; Load fills the defaults.
type Config struct {
	DataDir string // created when absent

	// Listen addresses, host:port. Port 0 takes a free one. Metrics "" serves
	// metrics on the admin port only.
	BrokerAddr, AdminAddr, RaftAddr, MetricsAddr string
	// Advertised addresses, host:port; "" is derived (see advertise.go).
	AdvertisedBroker, AdvertisedAdmin, AdvertisedRaft string

	// Listen addresses of the optional ports; "": off.
	SchemaRegistryAddr, HTTPAddr, MQTTAddr string
	// HTTPOrigins are the origins of the pages that may call HTTPAddr, as browsers write them.
	HTTPOrigins []string
	// MQTTRules say which MQTT topics go to which topic, as --mqtt-rules does. MQTTDeadLetterTopic keeps messages that
	// their topic refuses; "": none. MQTTPacketBytesMax bounds a packet.
	MQTTRules, MQTTDeadLetterTopic string
	MQTTPacketBytesMax             int

	// Listeners are further ports for Kafka clients.
	Listeners []KafkaListener
	// LoginLifetime is after how long Kafka clients with a password have to log in again; 0: never.
	LoginLifetime time.Duration
	// OIDC says whose tokens are accepted.
	OIDC oidc.Config

	// AllowedHosts are names that HTTP requests may call this node by, besides its
	// advertised names, loopback names and IP addresses.
	// They are in its certificate, too.
	AllowedHosts []string

	// Secure forms a cluster that speaks TLS on every port, or joins one. Insecure lets other
	// machines connect without TLS. CAFile has the certificate and the key of the CA that the seed
	// nodes of such a cluster share.
	Secure, Insecure bool
	CAFile           string

	SeedNodes []string // raft addresses of the nodes that form the cluster together
	Join      bool     // wait to be added
	// NewCluster promises that an empty data directory is no wiped disk, so that a cluster of one starts at once.
	NewCluster bool
	// AutoJoin has a node that is none of the seed nodes ask them to be let in, with the token in
	// JoinTokenFile.
	AutoJoin      bool
	JoinTokenFile string
	// Replaces is a dead node whose place this one takes when it joins; 0: none.
	Replaces model.NodeID
	// Voters is how many voters a new cluster keeps by itself; 0: people choose them.
	Voters int
	NodeID model.NodeID
	Rack   string
	// Machine names the machine that this node runs on, for health alone; "": not known.
	Machine string
	// ClustersFile says how this node reaches other clusters, for standby topics; "": it knows none by name.
	ClustersFile string
	// RemoteStore is where tiered topics keep their older records; "": where the metadata says, if anywhere.
	RemoteStore string
	// FormatLevel is the format level that a new cluster starts at; 0: the newest.
	FormatLevel int

	LogLevel  string // debug, info, warn, error
	LogFormat string // text, json

	// ClientMemoryBytes bounds the memory for requests and answers of all clients
	// together; 0: a quarter of what the machine or container has, at most 512 MiB.
	ClientMemoryBytes int64
	// ConnectionsMax bounds the connections of Kafka clients, and ConnectionsPerAddress
	// those of one client address; 0: four fifths of ConnectionsMax. Both also stay
	// within the process's file descriptors.
	ConnectionsMax, ConnectionsPerAddress int

	// AutoCreateTopics creates topics when Kafka clients ask for them. DefaultPartitions and
	// DefaultReplicas are for topics of Kafka clients that give no number.
	AutoCreateTopics                   bool
	DefaultPartitions, DefaultReplicas int

	// MoveBytesPerSecond bounds what this node sends to replicas outside the
	// ISR, in bytes/s over all partitions; 0 is no bound.
	MoveBytesPerSecond int64
	// MovesMayRise lifts that bound, since nobody has set it.
	MovesMayRise bool
	// CapacityBytesPerSecond is what this node can send, and what it can receive. With 0 it measures that.
	CapacityBytesPerSecond int64
	// TargetLoadPercent and ScaleDownAfter are the sizing.Policy; 0: the default.
	TargetLoadPercent int
	ScaleDownAfter    time.Duration
	// CompactionMemoryBytes bounds the memory for keys while a log is compacted, and
	// CompactionBytesPerSecond what that reads and writes; 0 is no bound.
	CompactionMemoryBytes, CompactionBytesPerSecond int64
	// compactionDefault is that rate if no setting gave it. A program may still change the field afterwards.
	compactionDefault int64
	// isGraceDefault says that no setting gave RetiredGrace.
	isGraceDefault bool
	// DiskReserveBytes is the free space below which appends are refused.
	DiskReserveBytes int64
	// RetiredGrace is how long a given-up copy stays on disk under another name.
	RetiredGrace time.Duration
	// GroupInitialDelay is how long an empty consumer group waits for more members
	// after the first.
	GroupInitialDelay time.Duration
	// GroupMembersMax bounds the members of a group; 0: the default.
	GroupMembersMax int
	// OffsetsRetention is how long committed offsets outlive the last member of their group; 0: the
	// default.
	OffsetsRetention time.Duration
	// TransactionTimeoutMax bounds the timeout that a transactional producer may ask for; 0: the default.
	TransactionTimeoutMax time.Duration

	// Given are all settings as Load found them, for people who ask the running node.
	Given []GivenSetting
}

// GivenSetting is a setting with the value that the node was started with.
type GivenSetting struct {
	Setting
	Value  string
	Source string // default, file, environment or flag
}

// Setting is one row of the table of settings: a flag, its environment
// variable and its key in the config file.
type Setting struct {
	Name    string // of the flag; the file key has '_' for '-'
	Type    SettingType
	Default string
	Help    string
	set     func(c *Config, value string) error
}

// Env is the environment variable of the setting.
func (s Setting) Env() string { return "ISTER_" + strings.ToUpper(s.Key()) }

// Key is the key of the setting in a config file.
func (s Setting) Key() string { return strings.ReplaceAll(s.Name, "-", "_") }

// SettingType is the type of a setting's value, as errors name it.
type SettingType string

// The types.
const (
	TypeString   SettingType = "string"
	TypeAddress  SettingType = "address (host:port, :port for every interface, or port for loopback)"
	TypeList     SettingType = "list of addresses or names"
	TypeBool     SettingType = "true or false"
	TypeInteger  SettingType = "integer"
	TypeBytes    SettingType = "bytes (such as 1048576, 500MB or 64MiB)"
	TypeDuration SettingType = "duration (such as 30s, 5m or 7d)"
)

// Settings is the table, in the order that help prints it.
var Settings = []Setting{
	{"data-dir", TypeString, "./ister-data", "directory of this node's data; formatted when empty", func(c *Config, v string) error {
		if v == "" {
			return fmt.Errorf("expected a directory")
		}
		c.DataDir = v
		return nil
	}},
	{"broker-addr", TypeAddress, "127.0.0.1:6650", "listen address for Kafka clients; 0.0.0.0:6650 serves other machines too", address(func(c *Config) *string { return &c.BrokerAddr })},
	{"admin-addr", TypeAddress, "127.0.0.1:50051", "listen address for the admin API, health and metrics", address(func(c *Config) *string { return &c.AdminAddr })},
	{"raft-addr", TypeAddress, "127.0.0.1:7650", "listen address for all node-to-node traffic", address(func(c *Config) *string { return &c.RaftAddr })},
	{"prom-exporter", TypeAddress, "", "second listen address for metrics (usually 9040); empty: admin port only", optional(address(func(c *Config) *string { return &c.MetricsAddr }))},
	{"schema-registry-addr", TypeAddress, "", "listen address for the schema registry (usually 8081); empty: off",
		optional(address(func(c *Config) *string { return &c.SchemaRegistryAddr }))},
	{"http-addr", TypeAddress, "", "listen address for records over HTTP (usually 8082); empty: off",
		optional(address(func(c *Config) *string { return &c.HTTPAddr }))},
	{"http-allowed-origins", TypeList, "",
		"origins of web pages that may call --http-addr, such as https://app.example.com", httpOrigins},
	{"mqtt-addr", TypeAddress, "", "listen address for MQTT publishers (usually 1883, or 8883 with TLS); empty: off",
		optional(address(func(c *Config) *string { return &c.MQTTAddr }))},
	{"mqtt-rules", TypeList, "", "where MQTT messages go, each FILTER=TOPIC; the first that matches counts", mqttRules},
	{"mqtt-dead-letter-topic", TypeString, "mqtt-dead-letters",
		"topic for refused MQTT messages whose client cannot be told; none: disconnect it", mqttDeadLetterTopic},
	{"mqtt-packet-bytes-max", TypeBytes, "1MiB", "largest MQTT packet", mqttPacketBytesMax},
	{"advertised-broker-addr", TypeAddress, "", "address that Kafka clients are given; derived when empty", advertised(func(c *Config) *string { return &c.AdvertisedBroker })},
	{"advertised-admin-addr", TypeAddress, "", "admin address that others are given; derived when empty", advertised(func(c *Config) *string { return &c.AdvertisedAdmin })},
	{"advertised-raft-addr", TypeAddress, "", "node-to-node address that others are given; derived when empty", advertised(func(c *Config) *string { return &c.AdvertisedRaft })},
	{"listeners", TypeList, "", "further ports for Kafka clients, each NAME://HOST:PORT[?tls=off|optional|required&advertised=HOST:PORT&certificate=FILE]", kafkaListeners},
	{"login-lifetime", TypeDuration, "0s", "after how long Kafka clients with a password have to log in again; 0s: never", duration(func(c *Config) *time.Duration { return &c.LoginLifetime })},
	{"allowed-hosts", TypeList, "",
		"further host names of this node, such as that of a proxy: for HTTP requests and its certificate", hostNames},
	{"secure", TypeBool, "false", "form or join a cluster that speaks TLS on every port, with certificates that it makes by itself", boolean(func(c *Config) *bool { return &c.Secure })},
	{"insecure", TypeBool, "false",
		"serve other machines also while TLS or authorization is off, where the network keeps strangers out",
		boolean(func(c *Config) *bool { return &c.Insecure })},
	{"ca-file", TypeString, "", "with --secure and several seed nodes: the CA that they share, from ister certs create-ca", text(func(c *Config) *string { return &c.CAFile })},
	{"seed-nodes", TypeList, "", "raft addresses of the nodes that form the cluster together, this one included", seeds},
	{"join", TypeBool, "false", "wait to be added to a running cluster, with ister admin brokers add; --seed-nodes, if given, are told that it waits", boolean(func(c *Config) *bool { return &c.Join })},
	{"auto-join", TypeBool, "false", "join the cluster of the seed nodes without a hand; a seed node itself forms it", boolean(func(c *Config) *bool { return &c.AutoJoin })},
	{"new-cluster", TypeBool, "false",
		"for tests: found a cluster of one at once, without first checking that the empty data directory is no wiped member",
		boolean(func(c *Config) *bool { return &c.NewCluster })},
	{"join-token-file", TypeString, "", "file with the token to join with, from ister admin cluster join-tokens create", text(func(c *Config) *string { return &c.JoinTokenFile })},
	{"voters", TypeInteger, "0", "how many voters a new cluster keeps by itself: 1, 3, 5 or 7; 0: chosen by hand", voters},
	{"node-id", TypeInteger, "0", "wanted node id, 1 or more; 0: the controller gives one", nodeID(func(c *Config) *model.NodeID { return &c.NodeID })},
	{"replace", TypeInteger, "0", "with --auto-join or --join: id of a dead broker whose place this one takes, also at its addresses", nodeID(func(c *Config) *model.NodeID { return &c.Replaces })},
	{"format-level", TypeInteger, "0", "format level that a new cluster starts at, 7 or more; 0: the newest", setFormatLevel},
	{"rack", TypeString, "", "rack or zone, for spreading replicas and for consumers that read in their own", text(func(c *Config) *string { return &c.Rack })},
	{"machine", TypeString, "", "name of the machine or Kubernetes node, so that health finds replicas that share one",
		text(func(c *Config) *string { return &c.Machine })},
	{"clusters-file", TypeString, "", "file with the addresses and credentials of other clusters, whose topics standby topics follow", text(func(c *Config) *string { return &c.ClustersFile })},
	{remoteStoreSetting, TypeString, "",
		"where tiered topics keep older records: a directory that all brokers share, or s3://BUCKET/PREFIX", remoteStore},
	{"log-level", TypeString, "info", "debug, info, warn or error", oneOf(func(c *Config) *string { return &c.LogLevel }, "debug", "info", "warn", "error")},
	{"log-format", TypeString, "text", "text or json", oneOf(func(c *Config) *string { return &c.LogFormat }, "text", "json")},
	{"client-memory-bytes", TypeBytes, "0", "memory for requests and answers of all clients; 0: a quarter of the machine's or container's, at most 512MiB", bytesOf(userinput.Size, func(c *Config) *int64 { return &c.ClientMemoryBytes })},
	{"connections-max", TypeInteger, "10000", "connections of Kafka clients; fewer where the process may open few files", count(1, func(c *Config) *int { return &c.ConnectionsMax })},
	{"connections-per-address-max", TypeInteger, "0", "connections of Kafka clients from one address; 0: four fifths of --connections-max", count(0, func(c *Config) *int { return &c.ConnectionsPerAddress })},
	{"auto-create-topics", TypeBool, "true", "create topics when Kafka clients ask for them and allow it", boolean(func(c *Config) *bool { return &c.AutoCreateTopics })},
	{"default-partitions", TypeInteger, "1", "partitions of topics for which a Kafka client gives no number", between(1, metadata.TopicPartitionsMax, func(c *Config) *int { return &c.DefaultPartitions })},
	{"default-replication-factor", TypeInteger, "3", "replicas of topics for which a Kafka client gives no number; fewer while there are fewer brokers", between(1, metadata.ReplicasMax, func(c *Config) *int { return &c.DefaultReplicas })},
	{"move-bytes-per-second", TypeBytes, "64MiB",
		"bound on what this node sends to replicas being moved; 0: none; unless it is set, moves get what clients leave",
		bytesOf(userinput.Rate, func(c *Config) *int64 { return &c.MoveBytesPerSecond })},
	{"capacity-bytes-per-second", TypeBytes, "0",
		"what this node can send, and what it can receive; 0: it measures that with other nodes",
		bytesOf(userinput.Rate, func(c *Config) *int64 { return &c.CapacityBytesPerSecond })},
	{"target-load-percent", TypeInteger, "60",
		"client load that the busiest broker is to stay below, for the number of brokers that the controller wants",
		between(10, 90, func(c *Config) *int { return &c.TargetLoadPercent })},
	{"scale-down-after", TypeDuration, "30m",
		"how long fewer brokers must have been enough before the controller wants fewer", scaleDownAfter},
	{"compaction-memory-bytes", TypeBytes, "64MiB", "memory for keys while a compacted topic's log is cleaned, 32 bytes for each", bytesOf(userinput.Size, func(c *Config) *int64 { return &c.CompactionMemoryBytes })},
	{"compaction-bytes-per-second", TypeBytes, "32MiB", "bound on what compaction reads and writes; 0: none. Unless it is set, compaction may go faster while that slows no writes", bytesOf(userinput.Rate, func(c *Config) *int64 { return &c.CompactionBytesPerSecond })},
	{"disk-reserve-bytes", TypeBytes, "256MiB", "free disk space below which appends are refused", bytesOf(userinput.Size, func(c *Config) *int64 { return &c.DiskReserveBytes })},
	{"retired-grace", TypeDuration, "1m", "how long the data of a given-up replica stays on disk. Unless it is set, a nearly full disk shortens it to 10s", duration(func(c *Config) *time.Duration { return &c.RetiredGrace })},
	{"group-initial-delay", TypeDuration, "3s", "how long an empty consumer group waits for more members after the first", duration(func(c *Config) *time.Duration { return &c.GroupInitialDelay })},
	{"group-members-max", TypeInteger, "10000", "members that a group may have", count(1, func(c *Config) *int { return &c.GroupMembersMax })},
	{"offsets-retention", TypeDuration, "168h", "how long committed offsets outlive the last member of their group", duration(func(c *Config) *time.Duration { return &c.OffsetsRetention })},
	{
		"transaction-timeout-max", TypeDuration, "15m",
		"longest transaction.timeout.ms that a producer may ask for, as Kafka's transaction.max.timeout.ms",
		transactionTimeoutMax,
	},
}

func address(field func(*Config) *string) func(*Config, string) error {
	return func(c *Config, v string) error {
		a, err := parseListen(v)
		*field(c) = a
		return err
	}
}

func advertised(field func(*Config) *string) func(*Config, string) error {
	return optional(func(c *Config, v string) error {
		a, err := parseAdvertised(v)
		*field(c) = a
		return err
	})
}

// optional lets "" pass as the absent value.
func optional(set func(*Config, string) error) func(*Config, string) error {
	return func(c *Config, v string) error {
		if v == "" {
			return nil
		}
		return set(c, v)
	}
}

func text(field func(*Config) *string) func(*Config, string) error {
	return func(c *Config, v string) error { *field(c) = v; return nil }
}

func boolean(field func(*Config) *bool) func(*Config, string) error {
	return func(c *Config, v string) error {
		var err error
		*field(c), err = userinput.Bool(v)
		return err
	}
}

func oneOf(field func(*Config) *string, allowed ...string) func(*Config, string) error {
	return func(c *Config, v string) error {
		for _, a := range allowed {
			if strings.EqualFold(strings.TrimSpace(v), a) {
				*field(c) = a
				return nil
			}
		}
		return fmt.Errorf("expected one of %s", strings.Join(allowed, ", "))
	}
}

func nodeID(field func(*Config) *model.NodeID) func(*Config, string) error {
	return func(c *Config, v string) error {
		n, err := userinput.Int(v)
		if err != nil || n < 0 || n > math.MaxInt32 {
			return fmt.Errorf("expected an integer of 1 or more, or 0 for none")
		}
		*field(c) = model.NodeID(n)
		return nil
	}
}

func voters(c *Config, v string) error {
	if n, err := userinput.Int(v); err == nil && slices.Contains([]int64{0, 1, 3, 5, 7}, n) {
		c.Voters = int(n)
		return nil
	}
	return fmt.Errorf("expected 1, 3, 5 or 7, or 0 for none")
}

func seeds(c *Config, v string) error {
	c.SeedNodes = nil
	for _, part := range strings.Split(v, ",") {
		if part = strings.TrimSpace(part); part == "" {
			continue
		}
		a, err := parseSeed(part)
		if err != nil {
			return fmt.Errorf("%q: %w", part, err)
		}
		c.SeedNodes = append(c.SeedNodes, a)
	}
	sort.Strings(c.SeedNodes)
	for i := 1; i < len(c.SeedNodes); i++ {
		if c.SeedNodes[i] == c.SeedNodes[i-1] {
			return fmt.Errorf("%s is listed twice", c.SeedNodes[i])
		}
	}
	return nil
}

func count(least int, field func(*Config) *int) func(*Config, string) error {
	return func(c *Config, v string) error {
		n, err := userinput.Int(v)
		if err != nil || n < int64(least) || n > math.MaxInt32 {
			return fmt.Errorf("expected an integer of %d or more", least)
		}
		*field(c) = int(n)
		return nil
	}
}

func setFormatLevel(c *Config, v string) error {
	n, err := userinput.Int(v)
	if err != nil || n != 0 && (n < int64(metadata.LevelLowestServed) || n > math.MaxInt32) {
		return fmt.Errorf("expected 0, or %d or more, since this build serves no lower level; leave it out",
			metadata.LevelLowestServed)
	}
	c.FormatLevel = int(n)
	return nil
}

func between(least, most int, field func(*Config) *int) func(*Config, string) error {
	return func(c *Config, v string) error {
		n, err := userinput.Int(v)
		if err != nil || n < int64(least) || n > int64(most) {
			return fmt.Errorf("expected an integer from %d to %d", least, most)
		}
		*field(c) = int(n)
		return nil
	}
}

// scaleDownAfter takes no time that is shorter than the load figure's own window.
func scaleDownAfter(c *Config, v string) error {
	d, err := userinput.Duration(v)
	if err != nil || d < 5*time.Second || d > 7*24*time.Hour {
		return errors.New("expected a time from 5s to 168h, such as 30m")
	}
	c.ScaleDownAfter = d
	return nil
}

// transactionTimeoutMax takes what the protocol can carry: milliseconds in 32 bits.
func transactionTimeoutMax(c *Config, v string) error {
	d, err := userinput.Duration(v)
	if err != nil {
		return err
	}
	if d < time.Millisecond || d.Milliseconds() > math.MaxInt32 {
		return errors.New("expected a duration from 1ms to 596h")
	}
	c.TransactionTimeoutMax = d
	return nil
}

func hostNames(c *Config, v string) error {
	c.AllowedHosts = nil
	for _, name := range strings.Split(v, ",") {
		name = strings.TrimSpace(name)
		if strings.ContainsAny(name, "/*: ") || strings.ContainsFunc(name, func(r rune) bool { return r > '~' }) {
			return fmt.Errorf("%q: expected a host name in ASCII, without scheme, port or wildcard", name)
		}
		if name != "" {
			c.AllowedHosts = append(c.AllowedHosts, name)
		}
	}
	return nil
}

// settingBytesMax leaves room to add a setting to another number of bytes.
const settingBytesMax = 1 << 62

// bytesOf sets a size or a rate, as parse reads it.
func bytesOf(parse func(string) (int64, error), field func(*Config) *int64) func(*Config, string) error {
	return func(c *Config, v string) error {
		n, err := parse(v)
		if err == nil && n > settingBytesMax {
			return errors.New("it is too large, expected at most 4EiB")
		}
		*field(c) = n
		return err
	}
}

func duration(field func(*Config) *time.Duration) func(*Config, string) error {
	return func(c *Config, v string) error {
		var err error
		*field(c), err = userinput.Duration(v)
		return err
	}
}

// moveBound is the bytes a second that moves must not exceed, or 0.
func (c Config) moveBound() int64 {
	if c.MovesMayRise {
		return 0
	}
	return c.MoveBytesPerSecond
}
