package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// configsPerRequest bounds how many groups or topics one request asks for their settings.
const configsPerRequest = 100

// saveSettings fills in what belongs to no topic: the settings of groups, and in a full backup also the namespaces and
// the broker settings.
func (o Options) saveSettings(ctx context.Context, c *cluster, m *Manifest) (err error) {
	if m.GroupSettings, err = c.groupSettings(ctx); isDenied(err) {
		m.noteUnseen(groupSettingsWords)
	} else if err != nil {
		return err
	}
	if m.lacks.hiddenConfigs, err = c.countHiddenConfigs(ctx, m.Topics); err != nil {
		return err
	}
	if len(m.Only) > 0 {
		m.GroupSettings = settingsOf(m.GroupSettings, m.Groups)
		return nil
	}
	if err := o.saveClusterConfig(ctx, m); err != nil {
		return err
	}
	listed, err := o.Admin.Namespaces.ListNamespaces(ctx, &adminv1.ListNamespacesRequest{})
	if client.IsReason(err, "NOT_AUTHORIZED") {
		m.noteUnseen(namespacesWords)
		return nil // Those that have topics come back with them.
	}
	for _, n := range listed.GetNamespaces() {
		if n.GetTopics() == 0 {
			m.Namespaces = append(m.Namespaces, n.GetName())
		}
	}
	return err
}

// countHiddenConfigs counts the topics whose settings the caller may not see. The admin API lists such a topic as if it
// had no settings, and only Kafka's API tells the two apart.
func (c *cluster) countHiddenConfigs(ctx context.Context, topics []Topic) (hidden int, _ error) {
	var names []string
	for _, t := range topics {
		if len(t.Config) == 0 {
			names = append(names, t.KafkaName)
		}
	}
	for some := range slices.Chunk(names, configsPerRequest) {
		request := kmsg.NewPtrDescribeConfigsRequest()
		for _, name := range some {
			request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: []string{"cleanup.policy"},
			})
		}
		described, err := request.RequestWith(ctx, c.client)
		if err != nil {
			return 0, fmt.Errorf("look up the settings of topics: %w", err)
		}
		for _, one := range described.Resources {
			if one.ErrorCode == kerr.TopicAuthorizationFailed.Code {
				hidden++
			}
		}
	}
	return hidden, nil
}

func isDenied(err error) bool {
	return errors.Is(err, kerr.ClusterAuthorizationFailed) || errors.Is(err, kerr.GroupAuthorizationFailed)
}

// settingsOf picks the settings of some groups.
func settingsOf(all map[string]map[string]string, groups []Group) map[string]map[string]string {
	out := map[string]map[string]string{}
	for _, g := range groups {
		if settings := all[g.Name]; settings != nil {
			out[g.Name] = settings
		}
	}
	return out
}

// groupSettings reads the settings that are not at their defaults, by group. A group need not exist to have settings.
func (c *cluster) groupSettings(ctx context.Context) (map[string]map[string]string, error) {
	list := kmsg.NewPtrListConfigResourcesRequest()
	list.ResourceTypes = []int8{int8(kmsg.ConfigResourceTypeGroupConfig)}
	listed, err := list.RequestWith(ctx, c.client)
	if err == nil {
		err = kerr.ErrorForCode(listed.ErrorCode)
	}
	if err != nil {
		return nil, fmt.Errorf("list the groups with settings: %w", err)
	}
	out := map[string]map[string]string{}
	for some := range slices.Chunk(listed.ConfigResources, configsPerRequest) {
		request := kmsg.NewPtrDescribeConfigsRequest()
		for _, g := range some {
			request.Resources = append(request.Resources,
				kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: g.Name})
		}
		described, err := request.RequestWith(ctx, c.client)
		if err != nil {
			return nil, fmt.Errorf("look up the settings of groups: %w", err)
		}
		for _, g := range described.Resources {
			if err := kerr.ErrorForCode(g.ErrorCode); err != nil {
				return nil, fmt.Errorf("look up the settings of group %s: %w", text.Show(g.ResourceName), err)
			}
			settings := map[string]string{}
			for _, one := range g.Configs {
				if one.Source == kmsg.ConfigSourceGroupConfig && one.Value != nil {
					settings[one.Name] = *one.Value
				}
			}
			if len(settings) > 0 {
				out[g.ResourceName] = settings
			}
		}
	}
	return out, nil
}

// restoreSettings restores what has to exist before the topics: quotas, namespaces, settings of brokers and groups.
func (r *restore) restoreSettings(ctx context.Context) error {
	if r.what.Access {
		if err := r.cluster.setQuotas(ctx, r.manifest.Access.Quotas); err != nil {
			return err
		}
	}
	if len(r.targets) > 0 && len(r.pending()) == 0 {
		return nil // The restore has ended before, and people may have changed these since.
	}
	if len(r.what.Topics) > 0 {
		return r.setGroupSettings(ctx, settingsOf(r.manifest.GroupSettings, r.groups()))
	}
	if err := r.restoreClusterConfig(ctx); err != nil {
		return err
	}
	for _, name := range r.manifest.Namespaces {
		if err := r.createNamespace(ctx, name); err != nil {
			return err
		}
	}
	return r.setGroupSettings(ctx, r.manifest.GroupSettings)
}

func (r *restore) createNamespace(ctx context.Context, name string) error {
	_, err := ops.CreateNamespace.Call(ctx, r.Admin, ops.CreateNamespaceInput{Name: name})
	if err != nil && !client.IsReason(err, "NAMESPACE_EXISTS") {
		return fmt.Errorf("create namespace %s: %w", name, err)
	}
	return nil
}

// setGroupSettings gives groups the settings that they lack. Settings that already exist in this cluster are kept.
func (r *restore) setGroupSettings(ctx context.Context, wanted map[string]map[string]string) error {
	if len(wanted) == 0 {
		return nil
	}
	present, err := r.cluster.groupSettings(ctx)
	if err != nil {
		return err
	}
	for _, group := range slices.Sorted(maps.Keys(wanted)) {
		lacking := maps.Clone(wanted[group])
		for name := range present[group] {
			delete(lacking, name)
		}
		if len(lacking) == 0 {
			continue
		}
		request := ops.AlterGroupInput{GroupID: text.Encode(group), Config: lacking}
		if _, err := ops.AlterGroup.Call(ctx, r.Admin, request); err != nil {
			return fmt.Errorf("restore the settings of group %s: %w", text.Show(group), err)
		}
	}
	return nil
}
