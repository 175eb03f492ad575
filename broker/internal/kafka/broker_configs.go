package kafka

import (
	"fmt"
	"log/slog"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// aboutSelf refuses questions about another broker than the one that is asked, as Kafka does.
func aboutSelf(v View, name string) (*kerr.Error, string) {
	if id, err := strconv.ParseInt(name, 10, 32); err != nil || int32(id) != int32(v.Self) {
		return kerr.InvalidRequest, fmt.Sprintf("broker %q was asked for at broker %s; ask that broker itself", name, v.Self)
	}
	return nil, ""
}

// kafkaVersion is what tools take this node for. They use old forms of requests with brokers that say
// nothing, and those forms are gone from new clients.
const kafkaVersion = "3.9-IV0"

// brokerConfig lists what tools look for in a broker, and the defaults that topics inherit, by their
// broker names. An empty name asks for settings made for all brokers at once, of which there are none.
func (l *listener) brokerConfig(v View, name string) ([]configEntry, *kerr.Error, string) {
	if name == "" {
		return nil, nil, ""
	}
	if refused, message := aboutSelf(v, name); refused != nil {
		return nil, refused, message
	}
	fixed := func(name string, kind metadata.ConfigType, value, doc string) configEntry {
		return configEntry{
			name: name, value: value, readOnly: true, inherited: value, source: kmsg.ConfigSourceStaticBrokerConfig,
			key: metadata.ConfigKey{Name: name, Type: kind, Doc: doc},
		}
	}
	address, rack := "", ""
	if n := v.Image.Nodes[v.Self]; n != nil {
		address, rack = n.Endpoints.Kafka, n.Rack
	}
	const text, number, boolean = metadata.ConfigString, metadata.ConfigInt, metadata.ConfigBoolean
	out := []configEntry{
		fixed("advertised.listeners", text, "PLAINTEXT://"+address, "The address that clients are given."),
		fixed("auto.create.topics.enable", boolean, strconv.FormatBool(l.cfg.AutoCreateTopics), "Whether topics are created when clients ask for them."),
		fixed("broker.id", number, v.Self.String(), "The permanent number of this node."),
		fixed("broker.rack", text, rack, "The rack or zone of this node."),
		fixed("default.replication.factor", number, strconv.Itoa(l.cfg.DefaultReplicas), "Replicas of topics for which no number is given."),
		fixed("delete.topic.enable", boolean, "true", "Topics can be deleted."),
		fixed("inter.broker.protocol.version", text, kafkaVersion, "The release of Kafka whose protocol this node speaks, for tools that go by it."),
		fixed("log.dirs", text, l.backend.Storage().Dir, "The directory of this node's data."),
		fixed("node.id", number, v.Self.String(), "The permanent number of this node."),
		fixed("num.partitions", number, strconv.Itoa(l.cfg.DefaultPartitions), "Partitions of topics for which no number is given."),
		fixed("transaction.max.timeout.ms", number, fmt.Sprint(l.backend.TransactionTimeoutMax().Milliseconds()),
			"The longest timeout that a transactional producer may ask for."),
	}
	for _, key := range metadata.ConfigKeys {
		out = append(out, configEntry{name: brokerName(key.Name), value: key.Default, readOnly: true, key: key, inherited: key.Default})
	}
	return out, nil, ""
}

// rootLogger is the one logger that a node has.
const rootLogger = "root"

// loggerConfig shows the level of what the node logs, which can be changed until it restarts.
func (l *listener) loggerConfig(v View, name string) ([]configEntry, *kerr.Error, string) {
	if refused, message := aboutSelf(v, name); refused != nil {
		return nil, refused, message
	}
	if l.cfg.LogLevel == nil {
		return nil, nil, ""
	}
	return []configEntry{{
		name: rootLogger, value: l.cfg.LogLevel.Level().String(), inherited: slog.LevelInfo.String(), source: kmsg.ConfigSourceDynamicBrokerLoggerConfig,
		key: metadata.ConfigKey{Name: rootLogger, Type: metadata.ConfigString, Doc: "What the node logs: DEBUG, INFO, WARN or ERROR and graver."},
	}}, nil, ""
}

// logLevels are the levels by Kafka's names.
var logLevels = map[string]slog.Level{
	"TRACE": slog.LevelDebug, "DEBUG": slog.LevelDebug, "INFO": slog.LevelInfo, "WARN": slog.LevelWarn, "ERROR": slog.LevelError, "FATAL": slog.LevelError,
}

// alterLogger changes the level of what this node logs.
func (l *listener) alterLogger(name string, changes []kmsg.IncrementalAlterConfigsRequestResourceConfig, validateOnly bool) error {
	if refused, message := aboutSelf(l.backend.View(), name); refused != nil {
		return refusal.New(refusal.InvalidArgument, name, message, "")
	}
	level := slog.LevelInfo
	for _, c := range changes {
		switch {
		case c.Name != rootLogger || l.cfg.LogLevel == nil:
			return refusal.New(refusal.InvalidConfig, c.Name, fmt.Sprintf("there is no logger %q", c.Name), "change the level of root")
		case c.Op == kmsg.IncrementalAlterConfigOpDelete:
		case c.Op != kmsg.IncrementalAlterConfigOpSet || c.Value == nil:
			return refusal.New(refusal.InvalidArgument, c.Name, "a level can be set or deleted", "set it")
		default:
			known := false
			if level, known = logLevels[strings.ToUpper(*c.Value)]; !known {
				return refusal.New(refusal.InvalidConfig, c.Name, fmt.Sprintf("log level is %q, expected TRACE, DEBUG, INFO, WARN, ERROR or FATAL", *c.Value), "correct it")
			}
		}
	}
	if !validateOnly && len(changes) > 0 {
		l.cfg.LogLevel.Set(level)
		l.cfg.Logger.Warn("log level was changed by a client", "level", level.String())
	}
	return nil
}
