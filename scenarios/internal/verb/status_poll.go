package verb

import (
	"context"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// restPerPartition spaces the looks at a large cluster. Each costs its controller a pass over all partitions, while it
// has most to do.
const restPerPartition = 80 * time.Microsecond

// pollStatus is poll for a condition on the cluster's status. A status that cannot be read is waited out.
func pollStatus(ctx context.Context, env *ClusterEnv, judge func(statusOutputs) (bool, string, error)) error {
	return poll(ctx, lookEvery, func() (bool, string, error) {
		now, err := status(ctx, env, none{})
		if err != nil {
			return false, err.Error(), nil
		}
		isDone, waitingFor, err := judge(now)
		if rest := time.Duration(now.Partitions)*restPerPartition - lookEvery; !isDone && rest > 0 {
			_ = sleep.For(ctx, rest) // poll ends with the context.
		}
		return isDone, waitingFor, err
	})
}
