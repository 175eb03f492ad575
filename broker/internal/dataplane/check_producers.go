package dataplane

import (
	"fmt"
	"math"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/advice"
)

func init() { checks = append(checks, (*Checks).checkProducers) }

// checkProducers reports producer state that is at its bound.
func (c *Checks) checkProducers() (found refusal.Findings) {
	load := c.host.ProducerLoad()
	if !load.IsRefusing && !load.IsForgettingEarly {
		return nil
	}
	self, _ := c.control.Self()
	has := fmt.Sprintf("it has %d of %d entries of producer state", load.Count, load.Max)
	if im := c.control.Image(); im.Partition(load.Busiest) != nil {
		has += fmt.Sprintf(", most of them in %s", im.PartitionName(load.Busiest))
	}
	steps := advice.Advice{
		advice.Say("find the program that makes a new producer for each request, and have it reuse one"),
	}
	if load.isFull() || !load.IsRefusing { // The setting does not raise the bound of a single log.
		entries := min(2*int64(max(load.Max, load.Count)), math.MaxInt32)
		raise := fmt.Sprintf("%s=%d", metadata.BrokerProducerEntriesMax, entries)
		steps = append(steps, advice.Run("if the broker has the memory, %s makes room", "config", "set", raise).
			If("the broker has the memory"))
	}
	if load.IsRefusing {
		found.Advise(refusal.SeverityError, "PRODUCER_STATE_FULL", refusal.OfNode(self),
			fmt.Sprintf("broker %d refuses new producers: %s", self, has), steps...)
	} else {
		found.Advise(refusal.SeverityWarning, "PRODUCERS_FORGOTTEN_EARLY", refusal.OfNode(self),
			fmt.Sprintf("broker %d forgets idle producers before they expire, to make room: %s", self, has), steps...)
	}
	return found
}
