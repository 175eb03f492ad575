package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/health"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// traffic is what a broker has done since its start.
type traffic struct {
	at              time.Time
	writes, in, out float64
}

// topCommand is `ister top`.
func (a *app) topCommand() *cobra.Command {
	every := watchUsual
	looks := 0
	c := &cobra.Command{
		Use: "top", Short: "Watch the brokers: produce requests, throughput, leaders, disks and reassignments",
		Long: `Watch the brokers: produce requests, throughput, leaders, disks and reassignments.

Rates are those between two samples, so the first has none.`,
		Args: noArguments,
		RunE: func(command *cobra.Command, args []string) error {
			if every <= 0 {
				return misuse(command, fmt.Sprintf("--every: got %s, expected more than 0", every), "give a time such as 2s")
			}
			if looks < 0 {
				return misuse(command, fmt.Sprintf("--looks: got %d, expected 0 or more", looks), "correct --looks")
			}
			before := map[int32]traffic{}
			left := looks
			show := a.run(func(c *call) error {
				facts, err := health.Gather(c.context, c.options)
				if err != nil {
					return err
				}
				now := map[int32]traffic{}
				view := topOf(facts, before, now)
				before = now
				return c.printPlain(view, func(w io.Writer) { printTop(w, view) })
			})
			if looks == 0 {
				return watch(command, args, every, show)
			}
			for ; left > 0; left-- {
				if err := show(command, args); err != nil {
					return err
				}
				if left == 1 || sleep.For(command.Context(), every) != nil {
					break
				}
			}
			return nil
		},
	}
	c.Flags().DurationVar(&every, "every", every, "time between two samples")
	c.Flags().IntVarP(&looks, "looks", "n", 0, "end after so many samples (0: go on until Ctrl-C)")
	return c
}

// topRow is a broker in the table. Rates are null where they are not known.
type topRow struct {
	Broker   int32    `json:"broker_id"`
	Alive    bool     `json:"alive"`
	Leaders  int32    `json:"leaders"`
	Replicas int32    `json:"replicas"`
	Writes   *float64 `json:"writes_per_second"`
	In       *float64 `json:"bytes_in_per_second"`
	Out      *float64 `json:"bytes_out_per_second"`
	DiskFree *float64 `json:"disk_free_percent"`
}

type topView struct {
	Status  health.Status `json:"status"`
	Brokers []topRow      `json:"brokers"`
	Moves   []string      `json:"operations"`
}

// topOf makes the view of one look. It notes in now what the next one needs.
func topOf(f health.Facts, before, now map[int32]traffic) topView {
	v := topView{Status: health.Judge(f).Status, Brokers: []topRow{}, Moves: []string{}}
	nodes := map[int32]health.Node{}
	for _, n := range f.Nodes {
		nodes[n.ID] = n
	}
	for _, b := range f.Brokers {
		row := topRow{Broker: b.GetBrokerId(), Alive: !b.GetFenced(), Leaders: b.GetLeaders(), Replicas: b.GetReplicas()}
		if m := nodes[row.Broker].Metrics; m != nil {
			t := traffic{at: f.At, writes: m[`ister_produce_requests_total{outcome="accepted"}`], in: m["ister_produce_bytes_total"], out: m[`ister_fetch_bytes_total{to="consumer"}`]}
			now[row.Broker] = t
			if old, ok := before[row.Broker]; ok && t.writes >= old.writes && t.at.After(old.at) { // else it started anew
				seconds := t.at.Sub(old.at).Seconds()
				rate := func(after, before float64) *float64 { r := (after - before) / seconds; return &r }
				row.Writes, row.In, row.Out = rate(t.writes, old.writes), rate(t.in, old.in), rate(t.out, old.out)
			}
			if size := m["ister_disk_capacity_bytes"]; size > 0 {
				free := 100 * m["ister_disk_free_bytes"] / size
				row.DiskFree = &free
			}
		}
		v.Brokers = append(v.Brokers, row)
	}
	for _, op := range f.Operations.GetOperations() {
		if op.GetEndedAt() == nil {
			v.Moves = append(v.Moves, fmt.Sprintf("%s %s %s: %d of %d moves done", ops.OperationName(op.GetOperationId()), lower(op.GetKind()), lower(op.GetState()), op.GetMovesDone(), op.GetMovesTotal()))
		}
	}
	return v
}

func printTop(w io.Writer, v topView) {
	fmt.Fprintf(w, "The cluster is %s.\n\n", v.Status)
	t := newTable("BROKER", "ALIVE", "LEADERS", "REPLICAS", "PRODUCE REQUESTS", "BYTES IN", "BYTES OUT", "DISK FREE")
	for _, b := range v.Brokers {
		free := "-"
		if b.DiskFree != nil {
			free = fmt.Sprintf("%.0f %%", *b.DiskFree)
		}
		t.row(number(b.Broker), yesNo(b.Alive), number(b.Leaders), number(b.Replicas), perSecond(b.Writes, func(n int64) string { return fmt.Sprint(n) }), perSecond(b.In, size), perSecond(b.Out, size), free)
	}
	t.print(w)
	for _, m := range v.Moves {
		fmt.Fprintln(w, m)
	}
}
