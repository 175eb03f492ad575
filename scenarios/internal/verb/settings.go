package verb

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/setups"
)

// A broker gets a setting in one of two ways. Flags, and all properties of Apache Kafka, are given to the setup before
// the broker starts. Settings under Kafka's names go through the admin API once it serves, and so work on any setup.

// ownSettings are the inputs that set one broker apart.
type ownSettings struct {
	Settings map[string]string `json:"settings" doc:"settings for this broker from now on, as in cluster.start; an empty value removes one"`
	Rack     string            `json:"rack" doc:"its rack from now on"`
}

// isFlag tells a flag of ister broker from a setting under Kafka's name.
func isFlag(setting string) bool { return !strings.Contains(setting, ".") }

// splitSettings parts settings into those for the setup and those for the admin API.
func splitSettings(env *ClusterEnv, settings map[string]string) (atStart, live map[string]string, err error) {
	if _, isBorrowed := env.Cluster.(setups.Borrowed); isBorrowed && len(settings) > 0 {
		return nil, nil, &EnvironmentError{errors.New("the cluster is somebody else's, so its settings stay as they are")}
	}
	if settings, err = userinput.KafkaSettings(settings); err != nil {
		return nil, nil, err
	}
	_, isForeign := env.Cluster.(setups.Foreign)
	atStart, live = map[string]string{}, map[string]string{}
	for name, value := range settings {
		if err := checkNotTheSetups(name); err != nil {
			return nil, nil, err
		}
		if isFlag(name) || isForeign {
			atStart[name] = value
		} else {
			live[name] = value
		}
	}
	return atStart, live, nil
}

// configure gives the setup what a broker, or with "" every broker, needs at its next start. It returns the settings
// that are left for alterSettings.
func (e *ClusterEnv) configure(name string, own ownSettings) (live map[string]string, err error) {
	atStart, live, err := splitSettings(e, own.Settings)
	if err != nil {
		return nil, err
	}
	if own.Rack != "" {
		atStart[setups.RackSetting] = own.Rack
	}
	if len(atStart) == 0 {
		return live, nil
	}
	configurable, ok := setups.As[setups.Configurable](e.Cluster)
	if !ok {
		names := strings.Join(slices.Sorted(maps.Keys(atStart)), ", ")
		return nil, &EnvironmentError{fmt.Errorf("this setup cannot start brokers with %s: use the setup process", names)}
	}
	if err := configurable.Configure(name, atStart); err != nil {
		return nil, err
	}
	if own.Rack != "" {
		e.mu.Lock()
		defer e.mu.Unlock()
		if e.ownRacks == nil {
			e.ownRacks = map[string]string{}
		}
		e.ownRacks[name] = own.Rack
	}
	return live, nil
}

// nextBroker is the name of the broker that is added next. The caller has the turn.
func nextBroker(env *ClusterEnv) string { return fmt.Sprint("b", len(env.Cluster.Brokers())+1) }

// alterSettings changes settings under Kafka's names for a broker that is a member, or with "" for the cluster.
func alterSettings(ctx context.Context, env *ClusterEnv, name string, settings map[string]string) error {
	if len(settings) == 0 {
		return nil
	}
	request := ops.BrokerSettings{Set: map[string]string{}}
	if name != "" {
		id, err := env.nodeID(ctx, name)
		if err != nil {
			return err
		}
		request.BrokerID = int32(id)
	}
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		if settings[key] == "" {
			request.Unset = append(request.Unset, key)
		} else {
			request.Set[key] = settings[key]
		}
	}
	err := insist(ctx, env, ops.Passing, func(admin *client.Client) error {
		_, err := ops.AlterBrokerConfig.Call(ctx, admin, request)
		return err
	})
	if err != nil {
		return fmt.Errorf("change settings: %w", err)
	}
	return nil
}

// useRacks puts the brokers into racks in turn. It comes before they start.
func (e *ClusterEnv) useRacks(racks []string) error {
	racked, ok := setups.As[setups.Configurable](e.Cluster)
	if !ok {
		return &EnvironmentError{errors.New("brokers of this setup have no racks: use the setup process")}
	}
	racked.SetRacks(racks)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.racks = racks
	return nil
}

// rackOf is the rack that the run has given a broker, or "".
func (e *ClusterEnv) rackOf(name string) string {
	at := slices.Index(namesOf(e.Cluster.Brokers()), name)
	e.mu.Lock()
	defer e.mu.Unlock()
	if own := e.ownRacks[name]; own != "" || len(e.racks) == 0 || at < 0 {
		return own
	}
	return e.racks[at%len(e.racks)]
}
