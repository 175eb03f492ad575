package report

import (
	"fmt"
	"slices"

	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/verdict"
)

// gap is a time in which a send to a partition waited, and none was acknowledged.
type gap struct {
	period
	ms       float64
	slot     history.Slot
	isOpen   bool // it had not ended when the history did
	isFolded bool // the history has only its length, and the period in which it lay
}

// gapBlock is gaps that are near each other in time, with the period that covers them. Every acknowledgement ends a
// gap, so a search that could not skip blocks would read the whole history for each moment.
type gapBlock struct {
	period
	gaps []gap
}

const gapsInBlock = 512

// gapsOf lists the produce gaps of all loads.
func gapsOf(h *history.History, loads []*verdict.Waits) (blocks []gapBlock) {
	var gaps []gap
	for _, load := range loads {
		for _, g := range load.ProduceGaps() {
			gaps = append(gaps, gap{period: period{g.From / 1e6, g.To / 1e6}, ms: g.MS, slot: g.Slot, isOpen: g.Open})
		}
	}
	for _, p := range h.Periods {
		gaps = append(gaps, gap{period: period{p.From / 1e6, p.To / 1e6}, ms: p.ProduceGapMS, isFolded: true})
	}
	for part := range slices.Chunk(gaps, gapsInBlock) {
		block := gapBlock{part[0].period, part}
		for i := range part {
			block.period = period{min(block.From, part[i].From), max(block.To, part[i].To)}
		}
		blocks = append(blocks, block)
	}
	return blocks
}

// longestGap is the longest of the gaps that overlap a period, or nil.
func longestGap(blocks []gapBlock, p period) (longest *gap) {
	for _, block := range blocks {
		if !block.overlaps(p) {
			continue
		}
		for i := range block.gaps {
			if g := &block.gaps[i]; g.overlaps(p) && (longest == nil || g.ms > longest.ms) {
				longest = g
			}
		}
	}
	return longest
}

// Length is how long the gap was.
func (g *gap) Length() string {
	if g.isOpen {
		return "at least " + duration(g.ms)
	}
	return duration(g.ms)
}

// Where names the partition, as far as it is known, in words that the period can follow.
func (g *gap) Where() string {
	switch {
	case g.isFolded:
		return "at some time from"
	case g.slot.Topic == "" || g.slot.Partition < 0:
		return "from"
	}
	return "on " + nameOfSlot(g.slot)
}

func nameOfSlot(s history.Slot) string { return oneLine(fmt.Sprintf("%s/%d", s.Topic, s.Partition)) }
