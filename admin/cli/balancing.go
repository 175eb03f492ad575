package cli

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

var balancingModes = []string{"on", "off", "joined"}

func (a *app) balancingCommand() *cobra.Command {
	var between, rebuildAfter string
	c := &cobra.Command{
		Use: "balancing [on|off|joined]", Short: "See or change when the cluster rebalances by itself",
		Long: `See or change when the cluster rebalances by itself.

  joined  once for each broker that joins by itself, or is taken back; the default
  on      also whenever brokers stay uneven or hot. With --between moves begin only
          at these hours, and those that have begun by then finish. A broker that
          joins gets its share at any hour
  off     never, not even for brokers that join. What has begun finishes

With on, the controller looks every 30 seconds. It waits while a broker is down, joins
or leaves, another operation goes on, or replicas are not in sync. Without an argument
nothing changes, and you see what it waits for. brokers rebalance always works.

With --rebuild-after, the replicas of a broker that is down for that long are rebuilt on
others, at any hour, unless the mode is off. That gives up no record, and waits while
several brokers are down. The setting stays until you give another.`,
		Example: `  ister admin cluster balancing on --between 22:00-06:00
  ister admin cluster balancing on --rebuild-after 30m
  ister admin cluster balancing off`,
		Args: cobra.MaximumNArgs(1), ValidArgs: balancingModes,
		RunE: a.run(func(c *call) error {
			if len(c.args) == 0 {
				if between != "" {
					return c.wrong("--between", between, "on before it")
				}
				if rebuildAfter != "" {
					return c.wrong("--rebuild-after", rebuildAfter, "on or joined before it")
				}
				return show(c, c.Cluster.GetBalancing, &adminv1.GetBalancingRequest{},
					func(w io.Writer, r *adminv1.GetBalancingResponse) {
						printBalancing(w, r.GetBalancing(), r.GetWaitsFor())
					})
			}
			wanted := &adminv1.Balancing{}
			if !slices.Contains(balancingModes, c.args[0]) {
				return c.wrong("balancing", c.args[0], "on, off or joined")
			}
			wanted.Mode = adminv1.Balancing_Mode(adminv1.Balancing_Mode_value[strings.ToUpper(c.args[0])])
			if between != "" {
				from, until, _ := strings.Cut(between, "-")
				if from == "" || until == "" {
					return c.wrong("--between", between, "two times of the day in UTC, such as 22:00-06:00")
				}
				wanted.From, wanted.Until = from, until
			}
			return c.setBalancing(wanted, rebuildAfter)
		}),
	}
	c.Flags().StringVar(&between, "between", "", "with on: begin moves only at these hours in UTC, such as 22:00-06:00 (default: always)")
	c.Flags().StringVar(&rebuildAfter, "rebuild-after", "",
		"rebuild the replicas of a broker that is down for this long, such as 30m; or off, as in a new cluster")
	return c
}

func (c *call) setBalancing(wanted *adminv1.Balancing, rebuildAfter string) error {
	switch after, err := userinput.Duration(rebuildAfter); {
	case rebuildAfter == "":
	case rebuildAfter == "off":
		wanted.RebuildAfterSeconds = new(int32(0))
	case err != nil || after < 10*time.Second || after.Seconds() > math.MaxInt32:
		return c.wrong("--rebuild-after", rebuildAfter, "a time of at least 10s, such as 30m, or off")
	default:
		wanted.RebuildAfterSeconds = new(int32(after.Seconds()))
	}
	r, err := c.Cluster.SetBalancing(c.context, &adminv1.SetBalancingRequest{Balancing: wanted})
	if err != nil {
		return err
	}
	return c.print(r, func(w io.Writer) { printBalancing(w, r.GetBalancing(), r.GetWaitsFor()) })
}

func printBalancing(w io.Writer, b *adminv1.Balancing, waits string) {
	switch {
	case b.GetMode() == adminv1.Balancing_OFF:
		fmt.Fprintln(w, "The cluster never rebalances by itself.")
	case b.GetMode() != adminv1.Balancing_ON:
		fmt.Fprintln(w, "The cluster rebalances by itself only when a broker joins or is taken back.")
	case b.GetFrom() == "":
		fmt.Fprintln(w, "The cluster rebalances by itself at any time.")
	default:
		fmt.Fprintf(w, "The cluster rebalances by itself between %s and %s UTC.\n", b.GetFrom(), b.GetUntil())
	}
	if waits != "" {
		fmt.Fprintf(w, "It begins nothing now: %s.\n", waits)
	}
	switch after := time.Duration(b.GetRebuildAfterSeconds()) * time.Second; {
	case after == 0:
	case b.GetMode() == adminv1.Balancing_OFF:
		_, _ = fmt.Fprintf(w, "It rebuilds no replicas while balancing is off; --rebuild-after stays at %v.\n", after)
	default:
		_, _ = fmt.Fprintf(w, "It rebuilds the replicas of a broker that is down for %v.\n", after)
	}
}
