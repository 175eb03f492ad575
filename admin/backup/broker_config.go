package backup

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
)

// clusterConfig returns the settings that are set for all brokers.
func (o Options) clusterConfig(ctx context.Context) (*adminv1.GetBrokerConfigResponse, error) {
	return o.Admin.BrokerConfig.GetBrokerConfig(ctx, &adminv1.GetBrokerConfigRequest{})
}

// saveClusterConfig leaves out the settings of single brokers: their ids mean nothing in another cluster.
func (o Options) saveClusterConfig(ctx context.Context, m *Manifest) error {
	config, err := o.clusterConfig(ctx)
	if client.IsReason(err, "NOT_AUTHORIZED") {
		m.noteUnseen(brokerSettingsWords)
		return nil
	}
	m.BrokerConfig = config.GetConfig()
	return err
}

// restoreClusterConfig sets the backup's cluster-wide settings that this cluster lacks. It does nothing if the cluster
// already has its own topics, because a short default retention would delete their records.
func (r *restore) restoreClusterConfig(ctx context.Context) error {
	lacking := maps.Clone(r.manifest.BrokerConfig)
	if r.lacksStore {
		delete(lacking, brokerSettingTiered)
	}
	if len(lacking) == 0 {
		return nil
	}
	present, err := r.clusterConfig(ctx)
	if err != nil {
		return fmt.Errorf("look up the settings of brokers: %w", err)
	}
	for name := range present.GetConfig() {
		delete(lacking, name)
	}
	listed, err := r.Admin.Topics.ListTopics(ctx, &adminv1.ListTopicsRequest{})
	if err != nil || len(lacking) == 0 {
		return err
	}
	if slices.ContainsFunc(listed.GetTopics(), func(t *adminv1.Topic) bool { return !topicOf(t).isInternal() }) {
		r.configLeftOut = slices.Sorted(maps.Keys(lacking))
		return nil
	}
	if _, err := ops.AlterBrokerConfig.Call(ctx, r.Admin, ops.BrokerSettings{Set: lacking}); err != nil {
		return fmt.Errorf("restore the settings of brokers: %w", err)
	}
	return nil
}

// ownConfig returns the settings with which a restored topic is created. A value that the topic had inherited becomes
// the topic's own setting, so that retention keeps the same records, unless this cluster has the same default. If this
// cluster's defaults cannot be read, every inherited value becomes the topic's own.
func (r *restore) ownConfig(ctx context.Context, t Topic) map[string]string {
	config := map[string]string{}
	maps.Copy(config, t.Config)
	if len(t.Inherited) == 0 {
		return config
	}
	here, err := r.clusterConfig(ctx)
	if err != nil {
		return config
	}
	for _, name := range t.Inherited {
		if value, isSet := here.GetTopicDefaults()[name]; isSet && value == config[name] {
			delete(config, name)
		}
	}
	// A topic with a retention.ms of its own inherits no retention.bytes.
	if bytes := t.Config["retention.bytes"]; bytes != "" && config["retention.ms"] != "" {
		config["retention.bytes"] = bytes
	}
	return config
}
