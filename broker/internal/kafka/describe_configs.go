package kafka

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/metadata"
)

func init() {
	register(api{
		key: kmsg.DescribeConfigs, name: "DescribeConfigs", min: 1, max: 4, flexible: 4, bytesMax: 256 << 10,
		rights: rights{each: all(may(access.DescribeConfigs, access.AnyType))},
		start:  sized(configBytes, describeConfigs),
	})
}

// brokerNames are the names that Kafka gives the brokers' defaults of topic
// settings, where they differ from the topic's.
var brokerNames = map[string]string{
	metadata.KeyCleanup:          "log.cleanup.policy",
	metadata.KeyDeleteRetention:  "log.cleaner.delete.retention.ms",
	metadata.KeyDirtyRatio:       "log.cleaner.min.cleanable.ratio",
	metadata.KeyFlushMs:          "log.flush.interval.ms",
	metadata.KeyIndexInterval:    "log.index.interval.bytes",
	metadata.KeyMaxCompactionLag: "log.cleaner.max.compaction.lag.ms",
	metadata.KeyMaxMessage:       "message.max.bytes",
	metadata.KeyMinCompactionLag: "log.cleaner.min.compaction.lag.ms",
	metadata.KeyRetentionBytes:   "log.retention.bytes",
	metadata.KeyRetentionMs:      "log.retention.ms",
	metadata.KeySegmentBytes:     "log.segment.bytes",
	metadata.KeySegmentMs:        "log.roll.ms",
	metadata.KeyTimestampAfter:   "log.message.timestamp.after.max.ms",
	metadata.KeyTimestampBefore:  "log.message.timestamp.before.max.ms",
	metadata.KeyTimestampType:    "log.message.timestamp.type",
	"file.delete.delay.ms":       "log.segment.delete.delay.ms",
	"flush.messages":             "log.flush.interval.messages",
	"local.retention.bytes":      "log.local.retention.bytes",
	"local.retention.ms":         "log.local.retention.ms",
	"preallocate":                "log.preallocate",
	"segment.index.bytes":        "log.index.size.max.bytes",
	"segment.jitter.ms":          "log.roll.jitter.ms",
}

func brokerName(key string) string {
	if name, ok := brokerNames[key]; ok {
		return name
	}
	return key
}

// resourceAnswerBytes is what the settings of one topic or broker take in an answer.
const resourceAnswerBytes = 24 << 10

func configBytes(_ *listener, req *kmsg.DescribeConfigsRequest) int {
	return len(req.Resources) * resourceAnswerBytes
}

func describeConfigs(_ context.Context, l *listener, req *kmsg.DescribeConfigsRequest, resp *kmsg.DescribeConfigsResponse) {
	v := l.backend.View()
	described := make(map[resource]bool, len(req.Resources))
	for _, r := range req.Resources {
		if described[resource{r.ResourceType, r.ResourceName}] {
			continue // once is enough
		}
		described[resource{r.ResourceType, r.ResourceName}] = true
		out := kmsg.NewDescribeConfigsResponseResource()
		out.ResourceType, out.ResourceName = r.ResourceType, r.ResourceName
		var entries []configEntry
		var refused *kerr.Error
		message := ""
		switch r.ResourceType {
		case kmsg.ConfigResourceTypeTopic:
			entries, refused = topicConfig(v.Image, r.ResourceName)
		case kmsg.ConfigResourceTypeGroupConfig:
			entries = groupConfig(v.Image, r.ResourceName)
		case kmsg.ConfigResourceTypeBroker:
			entries, refused, message = l.brokerConfig(v, r.ResourceName)
		case kmsg.ConfigResourceTypeBrokerLogger:
			entries, refused, message = l.loggerConfig(v, r.ResourceName)
		default:
			refused, message = kerr.InvalidRequest, "settings are kept for topics, groups and brokers only"
		}
		if refused != nil {
			if message == "" {
				message = refused.Description
			}
			out.ErrorCode, out.ErrorMessage = refused.Code, &message
		}
		for _, e := range entries {
			if r.ConfigNames == nil || slices.Contains(r.ConfigNames, e.name) {
				out.Configs = append(out.Configs, e.encode(req))
			}
		}
		resp.Resources = append(resp.Resources, out)
	}
}

// configEntry is one setting as clients see it.
type configEntry struct {
	name, value string
	explicit    bool
	readOnly    bool
	ofGroup     bool
	key         metadata.ConfigKey
	inherited   string            // the default
	source      kmsg.ConfigSource // 0: as the rest says
}

func (e configEntry) encode(req *kmsg.DescribeConfigsRequest) kmsg.DescribeConfigsResponseResourceConfig {
	out := kmsg.NewDescribeConfigsResponseResourceConfig()
	out.Name, out.Value, out.ReadOnly = e.name, &e.value, e.readOnly
	if out.Source = settingSource(e.explicit); e.explicit && e.ofGroup {
		out.Source = kmsg.ConfigSourceGroupConfig
	}
	if e.source != 0 {
		out.Source = e.source
	}
	out.ConfigType = configTypes[e.key.Type]
	if req.IncludeDocumentation {
		out.Documentation = &e.key.Doc
	}
	if req.IncludeSynonyms {
		if e.explicit {
			out.ConfigSynonyms = append(out.ConfigSynonyms, synonym(e.name, e.value, out.Source))
		}
		out.ConfigSynonyms = append(out.ConfigSynonyms, synonym(brokerName(e.key.Name), e.inherited, kmsg.ConfigSourceDefaultConfig))
	}
	return out
}

func synonym(name, value string, source kmsg.ConfigSource) kmsg.DescribeConfigsResponseResourceConfigConfigSynonym {
	s := kmsg.NewDescribeConfigsResponseResourceConfigConfigSynonym()
	s.Name, s.Value, s.Source = name, &value, source
	return s
}

func settingSource(explicit bool) kmsg.ConfigSource {
	if explicit {
		return kmsg.ConfigSourceDynamicTopicConfig
	}
	return kmsg.ConfigSourceDefaultConfig
}

var configTypes = map[metadata.ConfigType]kmsg.ConfigType{
	metadata.ConfigBoolean: kmsg.ConfigTypeBoolean,
	metadata.ConfigDouble:  kmsg.ConfigTypeDouble,
	metadata.ConfigInt:     kmsg.ConfigTypeInt,
	metadata.ConfigList:    kmsg.ConfigTypeList,
	metadata.ConfigLong:    kmsg.ConfigTypeLong,
	metadata.ConfigString:  kmsg.ConfigTypeString,
}

func topicConfig(im *metadata.Image, name string) ([]configEntry, *kerr.Error) {
	t := im.TopicByKafkaName(name)
	if t == nil {
		return nil, kerr.UnknownTopicOrPartition
	}
	var out []configEntry
	listed := metadata.Topic{Dispatch: t.Dispatch, Config: t.ListedConfig()}
	for _, key := range metadata.ConfigKeys {
		value, explicit := listed.Setting(key.Name)
		out = append(out, configEntry{name: key.Name, value: value, explicit: explicit, key: key, inherited: key.DefaultFor(t.Dispatch)})
	}
	return out, nil
}
