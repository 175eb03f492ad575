package adminapi

import (
	"context"
	"fmt"
	"slices"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// Started is a Backend that knows what its node was started with, by the names of metadata.BrokerKeys.
type Started interface {
	StartValues() map[string]string
}

type brokerConfigService struct{ *service }

// GetBrokerConfig gives what is set for the cluster or for one broker.
func (s brokerConfigService) GetBrokerConfig(
	_ context.Context, request *adminv1.GetBrokerConfigRequest,
) (*adminv1.GetBrokerConfigResponse, error) {
	im := s.backend.Image()
	node, err := s.optionalMember("broker_id", request.GetBrokerId())
	if err != nil {
		return nil, err
	}
	return &adminv1.GetBrokerConfigResponse{Config: im.BrokerConfig[node], TopicDefaults: im.TopicDefaultsOn(node)}, nil
}

// AlterBrokerConfig changes single settings.
func (s brokerConfigService) AlterBrokerConfig(
	ctx context.Context, request *adminv1.AlterBrokerConfigRequest,
) (*adminv1.AlterBrokerConfigResponse, error) {
	node, err := s.optionalMember("broker_id", request.GetBrokerId())
	if err != nil {
		return nil, err
	}
	for _, name := range request.GetDeleteConfig() {
		if _, isKnown := metadata.LookupBrokerKey(name); !isKnown {
			return nil, metadata.ErrUnknownBrokerSetting(name)
		}
		if _, isSet := request.GetConfig()[name]; isSet {
			return nil, refusal.New(refusal.InvalidConfig, name,
				fmt.Sprintf("setting %q is to be set and deleted", name), "ask for one of the two")
		}
	}
	cmd := &metadata.ConfigureBrokers{
		Node: node, Set: request.GetConfig(), Delete: request.GetDeleteConfig(), ValidateOnly: request.GetDryRun(),
	}
	answer := func(d metadata.Decided) *adminv1.AlterBrokerConfigResponse {
		out := &adminv1.AlterBrokerConfigResponse{DryRun: cmd.ValidateOnly}
		if r, isResult := d.Result.(*metadata.BrokerConfigResult); isResult {
			out.Config = r.Config
		}
		return out
	}
	return proposeAnswering(ctx, s.service, cmd, answer)
}

// changeableSettings lists the settings that change while this node runs, as they are in force on it.
func (s *service) changeableSettings(self model.NodeID) []*adminv1.NodeSetting {
	backend, knowsFlags := s.backend.(Started)
	if !knowsFlags {
		return nil
	}
	im, started := s.backend.Image(), backend.StartValues()
	var out []*adminv1.NodeSetting
	for _, key := range metadata.BrokerKeys {
		if key.Scope == metadata.ReadOnly {
			continue
		}
		one := &adminv1.NodeSetting{Name: key.Name, Source: string(metadata.SourceDefault), Meaning: key.Doc}
		if !key.HasNoDefault {
			one.Default = key.Default
		}
		if values := im.BrokerValues(self, started, key.Name); len(values) > 0 {
			one.Value, one.Source = values[0].Value, string(values[0].Source)
		}
		if at := slices.IndexFunc(s.settings, func(n NodeSetting) bool { return n.Name == key.Flag }); at >= 0 {
			one.Meaning += " While it is not set, --" + key.Flag + " counts."
			if one.Source == string(metadata.SourceStart) {
				one.Source = s.settings[at].Source
			}
		}
		out = append(out, one)
	}
	return out
}
