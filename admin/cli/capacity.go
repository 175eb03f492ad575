package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/capacity"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

type capacityOptions struct {
	rate, recordSize, disk, network, like string
	records, growth, readers              float64
	retention, localRetention             time.Duration
	replicas, partitions, brokers         int
}

// Bounds of the flags, far beyond any real load. Within them no figure of a plan overflows.
const (
	plannedBytesMax  = humanize.PByte
	plannedCountMax  = 1_000_000
	growthPercentMax = 1000
)

// planned is the result as JSON.
type planned struct {
	capacity.Answer
	Brokers  int               `json:"brokers"`
	Measured capacity.Measured `json:"measured"`
	racks    int
}

func (a *app) capacityCommand() *cobra.Command {
	o := capacityOptions{retention: 7 * 24 * time.Hour, replicas: 3, readers: 1}
	c := &cobra.Command{
		Use: "plan", Short: "How many brokers the cluster needs now, or what a planned load would need",
		Long: `How many brokers the cluster needs now, or what a planned load would need.

Without --rate or --records, it shows the number of brokers that the controller wants,
why, and which to add or remove. The lead time is how long new brokers would take to
start and to get their share. While the number is unknown, the exit status is 6.

With one of them, it says how many brokers, disks and partitions that load needs, and what
runs out first. The other flags describe that load, and are refused without it.

How much a record takes on disk is measured: the command reads some records of the topic
that is most like the new load (--like), or of the largest one. Disks are as large as the
smallest of this cluster unless --disk says otherwise. Nothing is changed.

Disks are planned to be full to 80 %, networks to half: the rest is for reassignments.`,
		Example: `  ister admin capacity plan
  ister admin capacity plan -o json | jq .wanted.brokers
  ister admin capacity plan --rate 20MB --retention 3d
  ister admin capacity plan --records 50000 --record-size 400B --growth 5 --like orders`,
		Args: cobra.NoArgs,
		RunE: a.run(func(c *call) error { return c.planCapacity(o) }),
	}
	f := c.Flags()
	f.StringVar(&o.rate, "rate", "", "produce throughput in bytes per second, such as 20MB")
	f.Float64Var(&o.records, "records", 0, "produce throughput in records per second, instead of --rate")
	f.StringVar(&o.recordSize, "record-size", "", "bytes of one record (default: as measured; 1KB with --records)")
	f.DurationVar(&o.retention, "retention", o.retention, "how long records are kept")
	f.DurationVar(&o.localRetention, "local-retention", 0,
		"plan a tiered topic, whose disks keep records this long (default: not tiered)")
	f.IntVar(&o.replicas, "replicas", o.replicas, "replication factor")
	f.Float64Var(&o.readers, "readers", o.readers, "how often each record is read")
	f.Float64Var(&o.growth, "growth", 0, "percent by which the load grows each month")
	f.IntVar(&o.partitions, "partitions", 0, "partitions (default: one for each 10 MiB a second, as many on each broker)")
	f.IntVar(&o.brokers, "brokers", 0, "how many brokers (default: those of this cluster)")
	f.StringVar(&o.disk, "disk", "", "disk of a broker, such as 2TB (default: the smallest of this cluster)")
	f.StringVar(&o.network, "network", "", "bytes that a broker's network carries in a second, such as 1.2GB (default: no bound)")
	f.StringVar(&o.like, "like", "", "a topic whose records are like those to come (default: the largest one)")
	_ = c.RegisterFlagCompletionFunc("like", a.complete(topicNames))
	return newGroup("capacity", "How many brokers and disks a load needs", "What a load needs, by what was measured on this cluster.", c)
}

func (c *call) planCapacity(o capacityOptions) error {
	// A flag that is given empty, as by a shell variable that is not set, still asks for a plan.
	if flags := c.command.Flags(); !flags.Changed("rate") && !flags.Changed("records") {
		return c.showWanted()
	}
	load, machine, err := c.loadOf(o)
	if err != nil {
		return err
	}
	t, err := c.kafka()
	if err != nil {
		return err
	}
	like := o.like
	if like != "" {
		found, err := c.target(like)
		if err != nil {
			return err
		}
		like = found.topic.GetKafkaName()
	}
	measured, err := capacity.Measure(c.context, t.connect, like)
	if err != nil {
		return err
	}
	if machine.DiskBytes = cmp.Or(machine.DiskBytes, measured.Disk); machine.DiskBytes == 0 {
		return c.wrong("--disk", "nothing, and the brokers do not say how large their disks are", "a size such as 2TB")
	}
	brokers := cmp.Or(o.brokers, measured.Brokers)
	load.SegmentBytes = measured.SegmentBytes
	load.SegmentTime = time.Duration(min(measured.SegmentMs, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
	racks, err := capacity.Racks(c.context, t.connect)
	if err != nil {
		return err
	}
	plan := capacity.Plan(load, machine, measured.StoredPerByteOf(load.RecordBytes), brokers, racks)
	answer := planned{plan, brokers, measured, len(slices.Compact(racks))}
	return c.printPlain(answer, func(w io.Writer) { printCapacity(w, answer, load) })
}

// loadOf reads the flags.
func (c *call) loadOf(o capacityOptions) (capacity.Load, capacity.Machine, error) {
	bytes := map[string]int64{}
	for _, f := range []struct {
		flag, text string
		parse      func(string) (int64, error)
	}{
		{"--rate", o.rate, userinput.Rate}, {"--record-size", o.recordSize, userinput.Size},
		{"--disk", o.disk, userinput.Size}, {"--network", o.network, userinput.Rate},
	} {
		n, err := f.parse(cmp.Or(f.text, "0"))
		if err == nil && n > plannedBytesMax {
			err = errors.New("expected at most 1PB")
		}
		if err != nil {
			return capacity.Load{}, capacity.Machine{}, c.unreadable(f.flag, f.text, err)
		}
		bytes[f.flag] = n
	}
	load := capacity.Load{
		BytesPerSecond: float64(bytes["--rate"]), Readers: o.readers, Retention: o.retention, Replicas: o.replicas,
		Partitions: o.partitions, GrowthPerMonth: o.growth / 100, RecordBytes: float64(bytes["--record-size"]),
		LocalRetention: o.localRetention,
	}
	if o.rate == "" {
		load.RecordBytes = cmp.Or(load.RecordBytes, humanize.KByte)
		load.BytesPerSecond = o.records * load.RecordBytes
	}
	machine := capacity.Machine{DiskBytes: bytes["--disk"], NetworkBytesPerSecond: float64(bytes["--network"])}
	switch {
	case load.BytesPerSecond <= 0:
		return load, machine, c.wrong("--rate", "no load", "--rate 20MB, or --records 50000 --record-size 400B")
	case o.retention <= 0:
		return load, machine, c.wrong("--retention", o.retention.String(), "a time such as 72h")
	case o.localRetention < 0 || o.localRetention > o.retention:
		return load, machine, c.wrong("--local-retention", o.localRetention.String(),
			fmt.Sprintf("a time of at most --retention, which is %v", o.retention))
	}
	for _, n := range []struct {
		flag             string
		got, least, most float64
	}{
		{"--records", o.records, 0, plannedBytesMax},
		{"--replicas", float64(o.replicas), 1, capacity.BrokersMax},
		{"--brokers", float64(o.brokers), 0, capacity.BrokersMax},
		{"--partitions", float64(o.partitions), 0, plannedCountMax},
		{"--readers", o.readers, 0, plannedCountMax},
		{"--growth", o.growth, -99, growthPercentMax},
	} {
		if math.IsNaN(n.got) || n.got < n.least || n.got > n.most {
			return load, machine, c.wrong(n.flag, fmt.Sprint(n.got), fmt.Sprintf("a number from %.0f to %.0f", n.least, n.most))
		}
	}
	return load, machine, nil
}

func printCapacity(w io.Writer, a planned, load capacity.Load) {
	if a.Measured.Records > 0 {
		fmt.Fprintf(w, "A byte of a record takes %.2f bytes on disk, as in %s.\n\n",
			a.Measured.StoredPerByteOf(load.RecordBytes), a.Measured.Topic)
	} else {
		fmt.Fprintf(w, "No records were found to measure: a byte of a record is taken to need %.2f bytes on disk.\n\n", a.Measured.StoredPerByte)
	}
	t := newTable("", "BROKERS", "PARTITIONS", "DISK IN ALL", "NETWORK IN", "NETWORK OUT")
	needs := []struct {
		when string
		capacity.Need
	}{{"now", a.Now}, {"in a year", a.InYear}}
	if load.GrowthPerMonth == 0 {
		needs = needs[:1]
	}
	allFit := true
	for _, n := range needs {
		if n.Need.Brokers == 0 {
			allFit = false
			t.row(n.when, "none", "-", "-", "-", "-")
			continue
		}
		t.row(n.when, strconv.Itoa(n.Need.Brokers), strconv.Itoa(n.Partitions), size(n.DiskBytes), size(int64(n.In))+"/s", size(int64(n.Out))+"/s")
	}
	t.print(w)
	if load.LocalRetention > 0 && a.Now.Brokers > 0 {
		store := newTable("", "IN THE STORE", "UPLOADS", "DISKS LAST WITHOUT THE STORE")
		for _, n := range needs {
			if n.Need.Brokers > 0 {
				store.row(n.when, size(n.StoreBytes), size(int64(n.Upload))+"/s", outage(n.OutageSeconds))
			}
		}
		fmt.Fprintln(w)
		store.print(w)
	}
	if a.racks > 1 {
		fmt.Fprintf(w, "\nPartitions are spread over %d racks: add each broker to the smallest.\n", a.racks)
	}
	if !allFit {
		fmt.Fprintf(w, "\nNone: no cluster of up to %d such brokers is enough. Each partition has to fit on one broker.\n"+
			"Plan with more --partitions, a larger --disk or --network, or a shorter --retention.\n", capacity.BrokersMax)
	}
	fmt.Fprintf(w, "\nWith %s, this runs out first:\n", plural.Count(a.Brokers, "broker"))
	limits := newTable("WHAT", "USED", "ENOUGH FOR")
	for _, l := range a.Limits {
		enough := "ten years and more"
		if l.Months != nil {
			enough = plural.Count(*l.Months, "month")
			if *l.Months == 0 {
				enough = "not enough now"
			}
		}
		limits.row(l.What, fmt.Sprintf("%.0f %%", l.Used*100), enough)
	}
	limits.print(w)
}

// outage is a time in its largest unit that has at least two, rounded down.
func outage(seconds float64) string {
	for _, unit := range []struct {
		name   string
		length time.Duration
	}{{"days", 24 * time.Hour}, {"hours", time.Hour}, {"minutes", time.Minute}} {
		if n := math.Floor(seconds / unit.length.Seconds()); n >= 2 {
			return fmt.Sprintf("%.0f %s", n, unit.name)
		}
	}
	return fmt.Sprintf("%.0f s", seconds)
}
