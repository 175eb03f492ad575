package brokercmd

import (
	"context"
	"log/slog"
	"os"
	"sync"

	"github.com/ister-mq/ister/internal/leaf/practice"
)

// untilPracticeEnds returns a context that ends with the practice of the shell that started the broker, if it has one.
func untilPracticeEnds(ctx context.Context, logger *slog.Logger) (_ context.Context, release func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	if dir := os.Getenv(practice.Variable); dir != "" {
		watcher.Go(func() {
			if practice.AwaitEnd(ctx, dir) {
				logger.Info("the practice of this broker ended")
				cancel()
			}
		})
	}
	return ctx, func() {
		cancel()
		watcher.Wait()
	}
}
