package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

func init() {
	printsWith(ops.AddBroker, printAdded)
	printsWith(ops.Replace, printReplaced)
	renderingOf(ops.Replace.Entry).part = func(r proto.Message) proto.Message {
		if added := r.(ops.Replacement).Added; added.GetDryRun() {
			return added
		}
		return r
	}
}

func printAdded(w io.Writer, c *call, in ops.AddInput, r *adminv1.AddNodeResponse) {
	switch id := r.GetNodeId(); {
	case in.DryRun:
		fmt.Fprintf(w, "Dry run: the broker at %s can be added; nothing was changed.\n", in.NodeAddr)
		printForecast(w, r.GetForecast())
	case c.report.HasEnded:
		fmt.Fprintf(w, "Broker %d is in service%s.\n", id, c.holdings(id))
	case r.GetAlready():
		fmt.Fprintf(w, "Broker %d is a member already; `brokers list` shows its state.\n", id)
	case c.isSet("wait"): // The error says why the wait has ended.
		fmt.Fprintf(w, "Broker %d was added.\n", id)
	default:
		fmt.Fprintf(w, "Broker %d was added. It catches up and gets its share by itself; `brokers list` shows how far it is.\n", id)
	}
}

func printReplaced(w io.Writer, c *call, in ops.ReplaceInput, r ops.Replacement) {
	switch id, old := r.Added.GetNodeId(), in.BrokerID; {
	case in.DryRun:
		fmt.Fprintf(w, "Dry run: the broker at %s can be added, and then take the place of broker %d; nothing was changed.\n", in.NodeAddr, old)
		printCopySize(w, old, r.Added.GetCopy())
		printForecast(w, r.Added.GetForecast())
	case c.report.HasEnded:
		fmt.Fprintf(w, "Broker %d is in the place of broker %d%s. The old machine may go.\n", id, old, c.holdings(id))
	case len(r.GetDepartures()) == 0: // The error says why it is not in service.
		fmt.Fprintf(w, "Broker %d was added, and broker %d stays until that is in service.\n", id, old)
	default:
		fmt.Fprintf(w, "Broker %d takes the place of broker %d. `cluster decommission %d --wait` follows it to the end.\n", id, old, old)
	}
}

// knownBrokers are the brokers by id, for a command that does without them if the cluster gives no prompt answer.
func (c *call) knownBrokers() map[int32]*adminv1.Broker {
	ctx, cancel := context.WithTimeout(c.context, 2*time.Second)
	defer cancel()
	r, _ := ops.ListBrokers.Call(ctx, cmp.Or(c.report.Client, c.Client), ops.None{})
	brokers := map[int32]*adminv1.Broker{}
	for _, b := range r.GetBrokers() {
		brokers[b.GetBrokerId()] = b
	}
	return brokers
}

// holdings says what a broker has, where that can be asked.
func (c *call) holdings(id int32) string {
	b := c.knownBrokers()[id]
	if b == nil {
		return ""
	}
	return fmt.Sprintf(": it leads %s and holds %s", plural.Count(b.GetLeaders(), "partition"), plural.Count(b.GetReplicas(), "replica"))
}
