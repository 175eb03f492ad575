package verb

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/ister-mq/ister/internal/leaf/userinput"
)

const initialDelay = "group.initial.rebalance.delay.ms"

// setsInitialDelay reports that a file has chosen the delay itself, by the setting or by its flag.
func setsInitialDelay(settings map[string]string) bool {
	named, _ := userinput.KafkaSettings(settings) // configure has refused those that cannot be read.
	_, hasSetting := named[initialDelay]
	_, hasFlag := named["group-initial-delay"]
	return hasSetting || hasFlag
}

// shortenInitialRebalance spares each run up to 6 s in which a new group would only wait for more members.
func shortenInitialRebalance(ctx context.Context, env *ClusterEnv) error {
	admin, err := env.kafkaAdmin()
	if err != nil {
		return err
	}
	defer admin.Close()
	responses, err := admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: initialDelay, Value: new("400")}})
	for _, response := range responses {
		err = errors.Join(err, response.Err)
	}
	if err != nil {
		return fmt.Errorf("set %s: %w", initialDelay, err)
	}
	return nil
}
