package verb

import (
	"context"
	"fmt"

	"github.com/ister-mq/ister/setups"
)

// podScaler sets the number of pods. The operator joins and drains their brokers, and takes a drain back.
type podScaler struct {
	env      *ProcessEnv
	pods     setups.Orchestrated
	replicas int
	// isSet says that this step has set replicas. Until then it is the members, while more pods may be on their way.
	isSet bool
	// releases end the claims on the processes of the pods that were scaled away.
	releases []func(mustRun bool)
}

func (s *podScaler) observe(context.Context, sizeView) (int, error) { return s.replicas, nil }

func (s *podScaler) scale(ctx context.Context, _ sizeView, target int) (needsNewView bool, _ error) {
	if s.isSet && target == s.replicas {
		return false, nil
	}
	s.releases = append(s.releases, takePodsBeyond(s.env, target))
	if err := s.env.inTurn(ctx, func() error { return s.pods.Scale(ctx, target) }); err != nil {
		return false, &EnvironmentError{fmt.Errorf("scale to %d pods: %w", target, err)}
	}
	s.replicas = target
	s.isSet = true
	s.env.forgetNodes() // A pod that comes back is another broker.
	return false, nil
}

func (s *podScaler) close() error {
	for _, release := range s.releases {
		release(false)
	}
	s.releases = nil
	return nil
}
