package operation

import (
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
)

// combinedMax bounds the partitions of one combined command, so that it holds up a fence or an ISR change only briefly.
const combinedMax = 500

// Combine merges the commands of one step, so that moves share commits. A step has at most one command for each
// partition, and each holds by itself, so any order is safe. Elections come before the moves, since a node that opens
// new replicas takes no role meanwhile.
func Combine(commands []metadata.Command) []metadata.Command {
	var advances []*metadata.AdvanceMove
	var elections []metadata.Election
	var out []metadata.Command
	for _, command := range commands {
		switch c := command.(type) {
		case *metadata.AdvanceMove:
			advances = append(advances, c)
		case *metadata.ElectLeaders:
			elections = append(elections, c.Elections...)
		default:
			out = append(out, c)
		}
	}
	for chunk := range slices.Chunk(elections, combinedMax) {
		out = append(out, &metadata.ElectLeaders{Elections: chunk})
	}
	for chunk := range slices.Chunk(advances, combinedMax) {
		out = append(out, &metadata.AdvanceMoves{Moves: chunk})
	}
	return out
}
