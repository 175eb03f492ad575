// Package parallel runs independent pieces of work on a bounded number of goroutines.
package parallel

import "golang.org/x/sync/errgroup"

// Each calls f for 0 to n-1 on at most limit goroutines, and waits for all calls.
func Each(limit, n int, f func(i int)) {
	var workers errgroup.Group
	workers.SetLimit(limit)
	for i := range n {
		workers.Go(func() error {
			f(i)
			return nil
		})
	}
	_ = workers.Wait() // None fails.
}
