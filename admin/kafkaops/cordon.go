package kafkaops

import (
	"context"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// toCordon lists the brokers that leave and still take new partitions. Where Kafka cannot cordon, the next plan finds
// what has arrived meanwhile.
func (v *View) toCordon(goal Goal) []int32 {
	return xslices.Filter(goal.Brokers, func(id int32) bool {
		return goal.empties(id) && v.canCordon[id] && !v.isDown(id) && !v.isCordoned(id)
	})
}

// SetCordon keeps new replicas off a broker, or lets it take them again. It returns once the broker has the change.
func (c *Cluster) SetCordon(ctx context.Context, broker int32, isCordoned bool) (err error) {
	var value *string
	var wasKept bool
	if isCordoned {
		value = new(everything)
	} else if wasKept, err = c.forgetEmptied(ctx, broker); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, grace)
	defer cancel()
	on, isSent := brokerResource(broker), false
	return sleep.Until(ctx, pollFirst, func() (string, error) {
		v, err := c.kafka.look(ctx, []string{})
		if err != nil {
			return "", err
		}
		switch b, _ := v.Broker(broker); {
		case b.Down && wasKept:
			return "", nil
		case b.Down:
			return "", refuse(adminv1.Refusal_PRECONDITION, reasonUnreachable,
				on.String()+" does not run, and Kafka changes the configs of a broker only through that broker",
				"check the id, or start the broker")
		case v.Dirs[broker] == nil:
			return on.String() + " does not tell of its log directories", nil
		case b.Cordoned == isCordoned || !v.canCordon[broker]:
			return "", nil
		case !isSent:
			isSent, err = true, c.kafka.configure(ctx, on, map[string]*string{cordonedDirs: value})
		}
		return on.String() + " keeps its " + cordonedDirs + "; its server.properties may set that", err
	})
}
