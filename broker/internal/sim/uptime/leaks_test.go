package uptime

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
)

const (
	nodeCount = 3
	// imagesMax is the number of metadata images in memory: each node's, and older ones that the controller compares.
	imagesMax = 8
	// operationsKept is the number of finished operations in the metadata. Each here moves the partitions of one topic.
	operationsKept = 200
	movesKept      = nodeCount * operationsKept * partitions
	// internalBytesMax is a segment and the growth between two snapshots, with a round's records, on each node.
	internalBytesMax = nodeCount * (16 + 8 + 1) << 20
)

// noise is by how much a figure of a kind may rise in a round. Counts may by countNoise, which is less than any leak
// of a thing that each round makes.
var noise = map[string]float64{diskBytes: 64, metadataBytes: 4, heapBytes: 16 << 10}

const countNoise = 0.5

// rates are by how much the figures that must grow do so in a round. docs/operate/uptime.md lists them.
var rates = map[figure]float64{
	// The removed broker, for ever.
	{metadataBytes, "tombstones"}:              160,
	{entries, "metadata.Image.Tombstones"}:     imagesMax,
	{entries, "controlplane.identity.Removed"}: nodeCount,
	// Purged records, until their segment is full or a week old.
	{diskBytes, "purged"}:                6 << 10,
	{entries, "segment.segment.aborted"}: nodeCount * partitions,
	// The deleted replicas, until the journal reuses its file.
	{entries, "segment.half.logs"}: (nodeCount + 1) * partitions,
	// The traffic of the deleted topic, for 36 hours.
	{entries, "traffic.Peaks.highest"}: partitions,
	{entries, "traffic.Peaks.latest"}:  nodeCount * partitions,
	{entries, "traffic.Peaks.log"}:     2 * nodeCount * partitions,
}

// ceilings are the bounds of the figures that take more than the first rounds to reach theirs.
var ceilings = map[figure]int64{
	{diskBytes, "journal"}:             nodeCount * 2 * 64 << 20,
	{diskBytes, "__consumer_offsets"}:  internalBytesMax,
	{diskBytes, "__transaction_state"}: internalBytesMax,

	{entries, "segment.segment.entries"}:             2 * internalBytesMax / (16 << 10),
	{entries, "controlplane.digestingMachine.spans"}: nodeCount * 2 * 4096,
	{entries, "kafka.Quotas.meters"}:                 nodeCount * 10_000,

	{heapBytes, "digests"}:  nodeCount * 2 * 4096 * 128,
	{heapBytes, "audit"}:    nodeCount * 1000 * 512,
	{heapBytes, "metadata"}: nodeCount * operationsKept * 5 << 10,

	{metadataBytes, "operations"}:              operationsKept * 700,
	{entries, "metadata.Image.Operations"}:     imagesMax * operationsKept,
	{entries, "metadata.moveTree.moves"}:       movesKept * 11 / 10,
	{entries, "metadata.MoveList.byPartition"}: movesKept * 11 / 10,
	{entries, "metadata.Move.From"}:            movesKept * 33 / 10,
	{entries, "metadata.Move.To"}:              movesKept * 33 / 10,
}

// findLeaks describes each figure whose lowest late sample is too far above its highest early one.
func findLeaks(early, late []figures, roundsBetween int) (leaks []string) {
	for name := range late[0] {
		before, after := int64(0), int64(math.MaxInt64)
		for _, sample := range early {
			before = max(before, sample[name])
		}
		for _, sample := range late {
			after = min(after, sample[name])
		}
		bound, hasCeiling := ceilings[name]
		if !hasCeiling {
			perRound := rates[name] + max(noise[name.kind], countNoise)
			bound = before + int64(perRound*float64(roundsBetween))
		}
		if after > bound {
			leaks = append(leaks, fmt.Sprintf("%v grew from %d to %d, expected at most %d", name, before, after, bound))
		}
	}
	slices.Sort(leaks)
	return leaks
}

// table has a row for each kind, and one for each figure that has a rate or a ceiling.
func table(early, late figures) string {
	rows := map[string][2]int64{}
	for column, sample := range []figures{early, late} {
		for name, value := range sample {
			titles := []string{name.kind}
			if rates[name] > 0 || ceilings[name] > 0 {
				titles = append(titles, name.kind+": "+name.part)
			}
			for _, title := range titles {
				row := rows[title]
				row[column] += value
				rows[title] = row
			}
		}
	}
	var out strings.Builder
	for _, title := range slices.Sorted(maps.Keys(rows)) {
		fmt.Fprintf(&out, "%-56s %10d %10d\n", title, rows[title][0], rows[title][1])
	}
	return out.String()
}

func TestOneThingARoundIsALeak(t *testing.T) {
	plain, removed := figure{files, "purged"}, figure{entries, "controlplane.identity.Removed"}
	journal := figure{diskBytes, "journal"}
	for name, c := range map[string]struct {
		late   []figures
		isLeak bool
	}{
		"one a round":       {[]figures{{plain: 100}, {plain: 101}}, true},
		"a peak that goes":  {[]figures{{plain: 100}, {plain: 0}}, false},
		"at its rate":       {[]figures{{removed: 300}}, false},
		"above its rate":    {[]figures{{removed: 400}}, true},
		"at its ceiling":    {[]figures{{journal: ceilings[journal]}}, false},
		"above its ceiling": {[]figures{{journal: ceilings[journal] + 1}}, true},
	} {
		if leaks := findLeaks([]figures{{}}, c.late, 100); (len(leaks) > 0) != c.isLeak {
			t.Errorf("%s: got the leaks %q", name, leaks)
		}
	}
}
