package kafka

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	register(api{
		key: kmsg.DescribeConfigs, name: "DescribeConfigs", min: 1, max: 4, flexible: 4, bytesMax: 256 << 10,
		rights: rights{each: all(may(access.DescribeConfigs, access.AnyType))},
		start:  sized(configBytes, describeConfigs),
	})
}

// What the settings of one topic or group, and of one broker, take in an answer, in bytes.
const (
	resourceAnswerBytes = 24 << 10
	brokerAnswerBytes   = 64 << 10
)

func configBytes(l *listener, req *kmsg.DescribeConfigsRequest) int {
	im, bytes := l.backend.View().Image, 0
	for _, r := range req.Resources {
		if r.ResourceType == kmsg.ConfigResourceTypeBroker {
			bytes += brokerAnswerBytes
			continue
		}
		bytes += resourceAnswerBytes
		if t := im.TopicByKafkaName(r.ResourceName); t != nil { // Only lists can be long. A synonym repeats them.
			bytes += 2 * (len(t.Config[metadata.KeyLeaderThrottled]) + len(t.Config[metadata.KeyFollowerThrottled]))
		}
	}
	return bytes
}

func describeConfigs(
	_ context.Context, l *listener, req *kmsg.DescribeConfigsRequest, resp *kmsg.DescribeConfigsResponse,
) {
	v := l.backend.View()
	for _, r := range req.Resources {
		out := kmsg.NewDescribeConfigsResponseResource()
		out.ResourceType, out.ResourceName = r.ResourceType, r.ResourceName
		entries, err := l.configOf(v, resource{r.ResourceType, r.ResourceName})
		out.ErrorCode, out.ErrorMessage = codeOf(err), messageOf(err)
		for _, e := range entries {
			if len(r.ConfigNames) == 0 || slices.Contains(r.ConfigNames, e.key.Name) {
				out.Configs = append(out.Configs, e.encode(req))
			}
		}
		resp.Resources = append(resp.Resources, out)
	}
}

func (l *listener) configOf(v dataapi.View, r resource) ([]configEntry, error) {
	switch {
	case r.kind == kmsg.ConfigResourceTypeTopic:
		t := v.Image.TopicByKafkaName(r.name)
		if t == nil {
			return nil, errNoTopic(r.name)
		}
		return topicConfig(v, t), nil
	case r.kind == kmsg.ConfigResourceTypeBroker:
		return l.brokerConfig(v, r.name)
	case r.kind == kmsg.ConfigResourceTypeBrokerLogger:
		return l.loggerConfig(v, r.name)
	case r.kind != kmsg.ConfigResourceTypeGroupConfig && r.kind != kmsg.ConfigResourceTypeClientMetrics:
		return nil, refusal.New(refusal.InvalidArgument, r.name, "only topics, groups and brokers have settings", "")
	case r.name == "":
		return nil, refusal.New(refusal.InvalidArgument, r.name, "the resource has no name", "name it")
	case r.kind == kmsg.ConfigResourceTypeGroupConfig:
		return groupConfig(v.Image, r.name), nil
	}
	return nil, nil // There is no subscription to the metrics of clients.
}

// configEntry is one setting as clients see it.
type configEntry struct {
	key      metadata.ConfigKey
	value    *string // nil: it has none
	source   kmsg.ConfigSource
	readOnly bool
	// synonyms are the values that it has in each place, the one that counts first.
	synonyms []metadata.ConfigValue
}

func (e configEntry) encode(req *kmsg.DescribeConfigsRequest) kmsg.DescribeConfigsResponseResourceConfig {
	out := kmsg.NewDescribeConfigsResponseResourceConfig()
	out.Name, out.Value, out.ReadOnly, out.Source = e.key.Name, e.value, e.readOnly, e.source
	out.ConfigType = configTypes[e.key.Type]
	if req.IncludeDocumentation {
		out.Documentation = &e.key.Doc
	}
	for i := 0; req.IncludeSynonyms && i < len(e.synonyms); i++ {
		s := kmsg.NewDescribeConfigsResponseResourceConfigConfigSynonym()
		s.Name, s.Value, s.Source = e.synonyms[i].Name, &e.synonyms[i].Value, configSources[e.synonyms[i].Source]
		out.ConfigSynonyms = append(out.ConfigSynonyms, s)
	}
	return out
}

// newConfigEntry makes the entry of a setting whose value comes from the first of its synonyms, or is its default.
func newConfigEntry(key metadata.ConfigKey, value string, synonyms []metadata.ConfigValue) configEntry {
	e := configEntry{key: key, value: new(key.KafkaForm(value)), source: kmsg.ConfigSourceDefaultConfig, synonyms: synonyms}
	if len(synonyms) > 0 {
		e.source = configSources[synonyms[0].Source]
	}
	return e
}

var configSources = map[metadata.ConfigSource]kmsg.ConfigSource{
	metadata.SourceTopic:   kmsg.ConfigSourceDynamicTopicConfig,
	metadata.SourceGroup:   kmsg.ConfigSourceGroupConfig,
	metadata.SourceBroker:  kmsg.ConfigSourceDynamicBrokerConfig,
	metadata.SourceCluster: kmsg.ConfigSourceDynamicDefaultBrokerConfig,
	metadata.SourceStart:   kmsg.ConfigSourceStaticBrokerConfig,
	metadata.SourceDefault: kmsg.ConfigSourceDefaultConfig,
}

var configTypes = map[metadata.ConfigType]kmsg.ConfigType{
	metadata.ConfigBoolean: kmsg.ConfigTypeBoolean,
	metadata.ConfigDouble:  kmsg.ConfigTypeDouble,
	metadata.ConfigInt:     kmsg.ConfigTypeInt,
	metadata.ConfigList:    kmsg.ConfigTypeList,
	metadata.ConfigLong:    kmsg.ConfigTypeLong,
	metadata.ConfigString:  kmsg.ConfigTypeString,
}

// topicConfig lists the settings of a topic as they are in force on this node.
func topicConfig(v dataapi.View, t *metadata.Topic) []configEntry {
	listed := *t.On(v.Self)
	listed.Config = t.ListedConfig()
	out := make([]configEntry, 0, len(metadata.ConfigKeys))
	for _, key := range metadata.ConfigKeys {
		if _, isSet := listed.Config[key.Name]; isSet || !key.IsHidden {
			value, synonyms := v.Image.TopicValues(&listed, key)
			out = append(out, newConfigEntry(key, value, synonyms))
		}
	}
	return out
}
