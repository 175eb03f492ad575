package kafka

import (
	"context"
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// groupConfig lists the settings of a group, which need not exist.
func groupConfig(im *metadata.Image, name string) []configEntry {
	out := make([]configEntry, 0, len(metadata.GroupKeys))
	for _, key := range metadata.GroupKeys {
		value, explicit := im.GroupSetting(name, key.Name)
		// Tools copy the list to Kafka, which refuses a setting that it does not have.
		if !explicit && (key.Name == metadata.KeyShareKeyOrder || slices.Contains(unlistedStreamsKeys, key.Name)) {
			continue
		}
		var synonyms []metadata.ConfigValue
		if explicit {
			synonyms = append(synonyms, metadata.ConfigValue{Name: key.Name, Value: value, Source: metadata.SourceGroup})
		}
		if ofBrokers, has := metadata.LookupBrokerKey(metadata.GroupDefaultName(key.Name)); has {
			synonyms = append(synonyms, im.BrokerValues(model.NoNode, nil, ofBrokers.Name)...)
		}
		out = append(out, newConfigEntry(key, value, synonyms))
	}
	return out
}

// alterGroup has the settings of a group changed as those of a topic would be.
func (l *listener) alterGroup(ctx context.Context, name string, cmd *metadata.AlterTopic) error {
	_, err := l.backend.Propose(ctx, &metadata.ConfigureGroup{
		Group: name, Set: cmd.Set, Delete: cmd.Delete, Replace: cmd.Replace, ValidateOnly: cmd.ValidateOnly, AsKafka: true,
	})
	return err
}
