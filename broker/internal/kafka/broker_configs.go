package kafka

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// aboutSelf refuses questions about another broker than the one that is asked, as Kafka does.
func aboutSelf(v dataapi.View, name string) error {
	if id, err := strconv.ParseInt(name, 10, 32); err != nil || int32(id) != int32(v.Self) {
		return refusal.New(refusal.InvalidArgument, name,
			fmt.Sprintf("broker %q was asked for at broker %s", name, v.Self), "ask that broker itself")
	}
	return nil
}

// kafkaVersion is what tools take this node for. They use old forms of requests with brokers that say
// nothing, and those forms are gone from new clients.
const kafkaVersion = "3.9-IV0"

// brokerConfig lists the settings of this node. An empty name asks for those that are set for the cluster.
func (l *listener) brokerConfig(v dataapi.View, name string) ([]configEntry, error) {
	if name == "" {
		return clusterConfig(v.Image), nil
	}
	if err := aboutSelf(v, name); err != nil {
		return nil, err
	}
	started := l.startValues(v)
	out := make([]configEntry, 0, len(metadata.BrokerKeys))
	for _, key := range metadata.BrokerKeys {
		e := configEntry{key: key.ConfigKey, source: kmsg.ConfigSourceDefaultConfig}
		synonyms := v.Image.BrokerValues(v.Self, started, key.Synonyms()...)
		if len(synonyms) > 0 && synonyms[0].Name == key.Name {
			e = newConfigEntry(key.ConfigKey, synonyms[0].Value, synonyms)
		} else if key.Topic == "" && key.Scope != metadata.ReadOnly {
			continue // Kafka lists a throttle only while it is set.
		}
		e.synonyms, e.readOnly = synonyms, key.Scope == metadata.ReadOnly
		out = append(out, e)
	}
	return out, nil
}

func clusterConfig(im *metadata.Image) []configEntry {
	var out []configEntry
	for _, key := range metadata.BrokerKeys {
		if value, isSet := im.BrokerSetting(model.NoNode, key.Name); isSet {
			own := metadata.ConfigValue{Name: key.Name, Value: value, Source: metadata.SourceCluster}
			out = append(out, newConfigEntry(key.ConfigKey, value, []metadata.ConfigValue{own}))
		}
	}
	return out
}

// startValues returns what this node was started with, and the facts that it tells as settings.
func (l *listener) startValues(v dataapi.View) map[string]string {
	out := map[string]string{
		metadata.BrokerAutoCreate:       strconv.FormatBool(l.cfg.AutoCreateTopics),
		metadata.BrokerPartitions:       strconv.Itoa(l.cfg.DefaultPartitions),
		metadata.BrokerReplicas:         strconv.Itoa(l.cfg.DefaultReplicas),
		"broker.id":                     v.Self.String(),
		"connections.max.idle.ms":       fmt.Sprint(l.cfg.IdleTimeout.Milliseconds()),
		"connections.max.reauth.ms":     fmt.Sprint(l.cfg.LoginMax.Milliseconds()),
		"fetch.max.bytes":               strconv.Itoa(l.cfg.FetchBytesMax),
		"inter.broker.protocol.version": kafkaVersion,
		"log.dirs":                      l.backend.Storage().Dir,
		"node.id":                       v.Self.String(),
		"process.roles":                 "broker,controller",
		"socket.request.max.bytes":      strconv.Itoa(l.cfg.RequestBytesMax),
	}
	if n := v.Image.Nodes[v.Self]; n != nil {
		out["advertised.listeners"] = "PLAINTEXT://" + n.Endpoints.Kafka
		if n.Rack != "" {
			out["broker.rack"] = n.Rack
		}
	}
	for prefix, name := range map[string]model.TopicName{
		"offsets.topic": model.OffsetsTopic, "transaction.state.log": model.TransactionsTopic,
	} {
		replicas := min(defaultReplicas, len(v.Image.Nodes))
		if t := v.Image.Topic(name); t != nil {
			replicas = len(t.Partitions[0].Replicas) - len(t.Partitions[0].Adding)
			out[prefix+".num.partitions"] = strconv.Itoa(len(t.Partitions))
		}
		out[prefix+".replication.factor"] = strconv.Itoa(replicas)
		out[prefix+".min.isr"] = strconv.Itoa(min(replicas, new(metadata.Topic).MinISR()))
	}
	maps.Copy(out, l.cfg.Started)
	return out
}

// alterBrokers has the settings of a broker changed as those of a topic would be. An empty name stands for the
// cluster.
func (l *listener) alterBrokers(ctx context.Context, name string, change *metadata.AlterTopic) error {
	im := l.backend.View().Image
	id, err := strconv.ParseInt(name, 10, 32)
	if name != "" && (err != nil || im.Nodes[model.NodeID(id)] == nil) {
		return refusal.New(refusal.InvalidArgument, name, fmt.Sprintf("there is no broker %q", name),
			"give the id of a broker, or an empty name for the cluster")
	}
	cmd := &metadata.ConfigureBrokers{
		Node: model.NodeID(id), Set: change.Set, Delete: change.Delete, Lists: change.Lists, Replace: change.Replace,
		ValidateOnly: change.ValidateOnly,
	}
	_, err = l.backend.Propose(ctx, cmd)
	if r := refusal.As(err); r != nil && r.Reason == refusal.InvalidConfig && r.Subject != metadata.KeyMinISR {
		return refusal.New(refusal.InvalidArgument, r.Subject, r.Message, r.Advice) // Kafka's code for a broker
	}
	return err
}

// rootLogger is the one logger that a node has.
const rootLogger = "root"

// loggerConfig shows the level of what the node logs, which can be changed until it restarts.
func (l *listener) loggerConfig(v dataapi.View, name string) ([]configEntry, error) {
	if err := aboutSelf(v, name); err != nil || l.cfg.LogLevel == nil {
		return nil, err
	}
	return []configEntry{{
		value: new(l.cfg.LogLevel.Level().String()), source: kmsg.ConfigSourceDynamicBrokerLoggerConfig,
		key: metadata.ConfigKey{
			Name: rootLogger, Type: metadata.ConfigString, Doc: "What the node logs: DEBUG, INFO, WARN or ERROR and graver.",
		},
	}}, nil
}

// logLevels are the levels by Kafka's names.
var logLevels = map[string]slog.Level{
	"TRACE": slog.LevelDebug, "DEBUG": slog.LevelDebug, "INFO": slog.LevelInfo, "WARN": slog.LevelWarn, "ERROR": slog.LevelError, "FATAL": slog.LevelError,
}

// alterLogger changes the level of what this node logs.
func (l *listener) alterLogger(name string, changes []kmsg.IncrementalAlterConfigsRequestResourceConfig, validateOnly bool) error {
	if err := aboutSelf(l.backend.View(), name); err != nil {
		return err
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
