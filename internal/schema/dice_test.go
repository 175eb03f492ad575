package schema

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"strings"
)

// dice make the choices of a generated schema. A choice depends on its place alone, so two schemas of one seed are
// alike except at the few places that an edit has touched, as two versions of a subject are.
type dice struct {
	seed, edit uint64 // edit 0 touches nothing
	rarity     int    // an edit touches one choice of so many
	place      string
}

// versions returns the dice of a schema and those of a later version.
func versions(seed int) (old, next dice) {
	rarity := []int{6, 12, 25}[seed%3]
	return dice{seed: uint64(seed), rarity: rarity}, dice{seed: uint64(seed), edit: 1, rarity: rarity}
}

func (d dice) at(step any) dice {
	d.place += fmt.Sprint("/", step)
	return d
}

func (d dice) roll(what string, n int) int {
	place := fnv.New64a()
	_, _ = place.Write([]byte(d.place + "#" + what)) // A hash does not fail.
	random := rand.New(rand.NewPCG(d.seed, place.Sum64()))
	usual, edited := random.IntN(n), random.IntN(n)
	if d.edit != 0 && random.IntN(d.rarity) == 0 {
		return edited
	}
	return usual
}

func (d dice) pick(what string, choices ...string) string { return choices[d.roll(what, len(choices))] }

// rarely returns one of the choices once in n times, and otherwise "".
func (d dice) rarely(n int, what string, choices ...string) string {
	if at := d.roll(what, n*len(choices)); at < len(choices) {
		return choices[at]
	}
	return ""
}

// joined joins what is not empty with commas.
func joined(parts ...string) string {
	return strings.Join(strings.FieldsFunc(strings.Join(parts, "\x00"), func(r rune) bool { return r == 0 }), ",")
}
