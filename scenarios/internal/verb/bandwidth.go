package verb

import (
	"context"
	"errors"

	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

type bandwidthInputs struct {
	BytesPerSecond int64 `json:"bytes_per_second" required:"true" min:"100000" doc:"what each broker can receive"`

	Duplex bool `json:"duplex" doc:"it can send only as much, and all its connections share one queue in each direction"`
}

// limitedLinks says whether the brokers of a run are behind links that can be limited.
type limitedLinks struct{ exist bool }

func (*limitedLinks) close() {}

func init() {
	define(meta{
		name: "cluster.bandwidth", risk: spec.Additive,
		needs: []setups.Ability{setups.AbilityBandwidth, setups.AbilitySlow},
		doc: "Limit what each broker receives from Kafka clients and other brokers together, also on brokers that " +
			"join later. It comes before cluster.start, and may then come again to change the links.",
		command: "<give each broker a link of {bytes_per_second} bytes/s[ in each direction?duplex]>",
	}, limitBandwidth, nil)
}

func limitBandwidth(_ context.Context, env *ClusterEnv, in bandwidthInputs) (none, error) {
	limiter, ok := setups.As[setups.BandwidthLimiter](env.Cluster)
	if !ok {
		return none{}, &EnvironmentError{errors.New("this setup cannot limit a broker's link: use the setup process")}
	}
	links := owned[limitedLinks](env)
	if len(env.Cluster.Brokers()) > 0 && !links.exist {
		return none{}, errors.New("the brokers have started: put cluster.bandwidth before cluster.start")
	}
	links.exist = true
	limiter.LimitBandwidth(in.BytesPerSecond, in.Duplex)
	return none{}, nil
}
