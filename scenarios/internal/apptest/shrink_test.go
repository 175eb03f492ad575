package apptest

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ister-mq/ister/internal/runfile"
)

func TestMinimizeFindsTheFaultsThatFailTogether(t *testing.T) {
	for _, c := range []struct {
		needs, want []int
		runsMax     int
	}{
		{[]int{5}, []int{5}, 1},
		{[]int{1, 5}, []int{1, 5}, 20},
		{[]int{1, 5}, []int{0, 1, 2, 3, 4, 5}, 1}, // What was never seen to fail is not told.
	} {
		runs := 0
		isOver := func() bool { return runs == c.runsMax }
		got := minimize([]int{0, 1, 2, 3, 4, 5}, [][]int{{5}}, isOver, func(set []int) bool {
			runs++
			return !slices.ContainsFunc(c.needs, func(fault int) bool { return !slices.Contains(set, fault) })
		})
		if !slices.Equal(got, c.want) {
			t.Errorf("%+v: got %v after %d runs", c, got, runs)
		}
	}
}

func TestTheBlamedFaultIsTriedAloneFirst(t *testing.T) {
	hits := []hit{{ids: []string{"a"}}, {ids: []string{"b", "b_restart"}}, {ids: []string{"c"}}}
	tied, byClock := runfile.Violation{FaultStep: "b_restart", Tied: true}, runfile.Violation{FaultStep: "c"}
	for want, violations := range map[string][]runfile.Violation{
		"[[1] [0 1]]":      {tied},
		"[[1] [2] [0 1]]":  {byClock, byClock, tied},
		"[[] [2] [0 1 2]]": {byClock},
		"[[2] [0 1 2]]":    nil, // a stall
	} {
		if got := fmt.Sprint(guesses(hits, &runfile.Run{Violations: violations})); got != want {
			t.Errorf("%+v: got %s, expected %s", violations, got, want)
		}
	}
}
