package apptest

import (
	"slices"
	"testing"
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
