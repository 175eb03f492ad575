// Package kafka is the setup whose brokers are Apache Kafka's, as processes on this machine. They end with the runner,
// however that ends.
//
// Scenarios scale it through the admin API, which the runner's own process serves on top of admin/kafkaops.
// So a run tests the very code of `ister kafka rebalance` and `ister kafka decommission`.
//
// File map:
//
//	kafka.go    the setup, and what it cannot do
//	cluster.go  the processes
//	admin.go    the admin API
package kafka

import (
	"context"
	"errors"

	"github.com/ister-mq/ister/setups"
	"github.com/ister-mq/ister/setups/apachekafka"
)

// Setup runs the Kafka in KAFKA_HOME, or else the one that Maven fetches.
type Setup struct{ foreign }

// Name implements setups.Setup.
func (Setup) Name() string { return "kafka" }

// Check implements setups.Setup. It fetches nothing.
func (Setup) Check(ctx context.Context) []setups.Finding {
	f := setups.Finding{Code: "APACHE_KAFKA", OK: true, Message: "Java is there, and Apache Kafka or Maven to fetch it"}
	if err := apachekafka.Check(ctx); err != nil {
		f.OK, f.Fatal, f.Message, f.Remedy = false, true, "Apache Kafka cannot run here", err.Error()
	}
	return []setups.Finding{f}
}

// Cannot implements setups.Limited.
func (s Setup) Cannot(ability setups.Ability) *setups.Refused {
	switch ability {
	case setups.AbilityRacks, setups.AbilityDamage, setups.AbilityFreeze, setups.AbilityConnections:
		return nil
	case setups.AbilityInspect, setups.AbilityAdminister, setups.AbilityFlags:
		why := "its brokers are Apache Kafka's, which has other commands and flags"
		return &setups.Refused{Setup: s.Name(), What: ability.What(), Why: why, Remedy: "use the setup process"}
	case setups.AbilityFollow:
		why := "Apache Kafka computes no wanted number, and reports no client load"
		remedy := "use the setup process, or change the size with the steps of the scenario broker-scaling"
		return &setups.Refused{Setup: s.Name(), What: ability.What(), Why: why, Remedy: remedy}
	}
	return setups.StartsBrokers(s.Name(), ability)
}

// New implements setups.Setup.
func (Setup) New(ctx context.Context, options setups.Options) (setups.Cluster, error) {
	if options.CAFile != "" {
		return nil, errors.New("its brokers speak no TLS")
	}
	release, err := apachekafka.Find(ctx, apachekafka.Options{Say: options.Say})
	if err != nil {
		return nil, err
	}
	return &cluster{release: release, dir: options.Dir}, nil
}

type foreign struct{}

// Lacks implements setups.Foreign.
func (foreign) Lacks(feature setups.Feature) string {
	return map[setups.Feature]string{
		setups.FeatureAdmission:  "a broker of Kafka registers itself",
		setups.FeatureVoters:     "Kafka neither makes a broker a voter nor hands the controller role on",
		setups.FeatureTombstones: "Kafka lets an unregistered broker register again",
	}[feature]
}
