package backup

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
)

const (
	settingTiered = "remote.storage.enable"
	// brokerSettingTiered is the broker setting that tiers new topics by default. A cluster without a remote store
	// refuses it.
	brokerSettingTiered = "log.remote.storage.enable"
)

func (t Topic) isTiered() bool { return t.Config[settingTiered] == "true" }

// planTiering finds out whether the backup has tiered topics although this cluster has no remote store. Their records
// are restored anyway, since a local topic is better than none.
func (r *restore) planTiering(ctx context.Context, topics []Topic) error {
	if !slices.ContainsFunc(topics, Topic.isTiered) && r.manifest.BrokerConfig[brokerSettingTiered] != "true" {
		return nil
	}
	// A broker that waits to be added also answers GetStatus, but knows no store. This call makes the client move on to
	// a member.
	if _, err := r.Admin.Cluster.GetUpgrade(ctx, &adminv1.GetUpgradeRequest{}); err != nil {
		return err
	}
	status, err := r.Admin.Cluster.GetStatus(ctx, &adminv1.GetStatusRequest{})
	if err != nil {
		return fmt.Errorf("ask whether the cluster has a remote store: %w", err)
	}
	r.lacksStore = status.GetRemoteStore() == nil
	return nil
}

// withoutTiering removes the settings of tiered storage.
func withoutTiering(config map[string]string) {
	maps.DeleteFunc(config, func(name, _ string) bool {
		return strings.HasPrefix(name, "remote.") || strings.HasPrefix(name, "local.retention.")
	})
}

// isUntiered reports whether a topic was tiered in the backup, and is or will be local in the cluster.
func (r *restore) isUntiered(t *target) bool {
	if t.found == begun || t.found == finished {
		return t.isTiered() && !topicOf(t.existing).isTiered()
	}
	return t.isTiered() && r.lacksStore
}

// onlyInStore describes the records of a tiered partition that a replica with this log start lacks. It returns "" if
// there are none. A backup without a quorum reads only replicas, so it misses these records.
func onlyInStore(p *adminv1.Partition, name string, logStart int64) string {
	stored := p.GetStored()
	if stored == nil || logStart <= stored.GetStartOffset() {
		return ""
	}
	return fmt.Sprintf("the records in %s from offset %d to %d, which are only in the remote store",
		name, stored.GetStartOffset(), logStart-1)
}
