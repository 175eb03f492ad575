// Command layout prints the order in which the goroutines of a bubble ran. Its first argument names what they do. Its
// second, a number, changes nothing but the layout of the heap.
package main

import (
	"fmt"
	"os"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// order has a number for each goroutine that has run. The seeded runtime runs one at a time.
var order []int

// garbage makes the compiler allocate on the heap.
var garbage []byte

func main() {
	work := map[string]func(layout int){"timers": timers, "crowd": crowd}[os.Args[1]]
	layout, err := strconv.Atoi(os.Args[2])
	if err != nil {
		panic(err)
	}
	os.Args = os.Args[:1]
	testing.Main(func(string, string) (bool, error) { return true, nil }, []testing.InternalTest{{
		Name: "Layout",
		F: func(t *testing.T) {
			synctest.Test(t, func(*testing.T) { work(layout) })
			fmt.Println(order)
		},
	}}, nil, nil)
}

// timers has each goroutine select on two timers, of which the earlier ones all fire together. The layout decides
// which of the two is allocated first.
func timers(layout int) {
	var all sync.WaitGroup
	for i := range 16 {
		made := [2]*time.Timer{time.NewTimer(time.Hour), time.NewTimer(time.Hour)}
		early, late := made[layout%2], made[1-layout%2]
		early.Reset(time.Second)
		all.Go(func() {
			select {
			case <-early.C:
			case <-late.C:
			}
			order = append(order, i)
		})
	}
	all.Wait()
}

// crowd lets a collection pass, and then starts more goroutines than a run queue holds. The layout decides how much
// there is to sweep.
func crowd(layout int) {
	for range layout * 3 {
		garbage = make([]byte, 64<<10)
	}
	for range 30_000 {
		time.Sleep(time.Millisecond)
	}
	var all sync.WaitGroup
	for i := range 400 {
		all.Go(func() {
			// The second takes the place of the first as the next to run, which puts that at the end of the queue.
			all.Go(func() { order = append(order, -i) })
			all.Go(func() {})
			order = append(order, i)
		})
	}
	all.Wait()
}
