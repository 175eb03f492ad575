package brokercmd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/ister-mq/ister/internal/leaf/practice"
)

// untilPracticeEnds runs a broker. If that belongs to a practice, its context ends with the practice, whose stop waits
// for it.
func untilPracticeEnds(
	ctx context.Context, dataDir string, logger *slog.Logger, run func(context.Context) error,
) error {
	const ended = "the practice of this broker ended"
	dir := practice.DirOfBroker(dataDir)
	if dir == "" {
		return run(ctx)
	}
	leave, err := practice.Attend(dir)
	if errors.Is(err, practice.ErrNone) {
		logger.Info(ended)
		return nil
	}
	if err != nil {
		return fmt.Errorf("join the practice in %s: %w", dir, err)
	}
	defer leave()
	ctx, cancel := context.WithCancel(ctx)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		if practice.AwaitEnd(ctx, dir) {
			logger.Info(ended)
			cancel()
		}
	}()
	err = run(ctx)
	cancel()
	<-watched
	return err
}
