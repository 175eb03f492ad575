package verb

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/ister-mq/ister/scenarios/internal/driver"
	"github.com/ister-mq/ister/scenarios/internal/load"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

type gatewaysInputs struct {
	SchemaRegistry bool     `json:"schema_registry" doc:"the port of the schema registry"`
	HTTP           bool     `json:"http" doc:"the port for records over HTTP"`
	MQTTRules      []string `json:"mqtt_rules" doc:"the MQTT port, with these rules, each FILTER=TOPIC"`
}

func init() {
	define(meta{
		name: "cluster.gateways", needs: []setups.Ability{setups.AbilityGateways}, risk: spec.Additive,
		doc:     "Open the ports for the schema registry, HTTP or MQTT on every broker. It comes before cluster.start.",
		command: "<give each broker the flags of these ports>",
	}, openGateways, nil)
}

func openGateways(_ context.Context, env *ClusterEnv, in gatewaysInputs) (none, error) {
	opener, ok := setups.As[setups.GatewayOpener](env.Cluster)
	if !ok {
		return none{}, &EnvironmentError{errors.New("this setup has no optional ports: use the setup process")}
	}
	choice := setups.GatewayChoice{
		SchemaRegistry: in.SchemaRegistry, HTTP: in.HTTP, MQTTRules: strings.Join(in.MQTTRules, ","),
	}
	switch {
	case choice == setups.GatewayChoice{}:
		return none{}, errors.New("no port is given: set schema_registry, http or mqtt_rules")
	case len(env.Cluster.Brokers()) > 0:
		return none{}, errors.New("the brokers have started: put cluster.gateways before cluster.start")
	}
	opener.OpenGateways(choice)
	return none{}, nil
}

// gatewayOf is how the producer of a load reaches the cluster; nil for Kafka's protocol.
func gatewayOf(env *ClusterEnv, in loadStartInputs) (*load.Gateway, error) {
	if in.Protocol == "kafka" || in.Protocol == "" {
		return nil, nil
	}
	if in.Only != "" || in.InKafka || driver.LanguageOf(in.Client) != driver.Builtin {
		return nil, fmt.Errorf("the protocol %s does not go with only, in_kafka or client: leave those out",
			in.Protocol)
	}
	gateway := &load.Gateway{Protocol: in.Protocol, Addresses: func() []string {
		free, _ := env.addresses(func(b setups.Broker) string {
			return map[string]string{"http": b.Gateways.HTTP, "mqtt": b.Gateways.MQTT}[in.Protocol]
		})
		return free
	}}
	if len(gateway.Addresses()) == 0 {
		return nil, fmt.Errorf("no broker has a port for %s: put cluster.gateways before cluster.start", in.Protocol)
	}
	return gateway, nil
}
