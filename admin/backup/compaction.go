package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// renewPause is the time between two renewals of a hold, and bounds each. A hold lasts for five minutes.
const renewPause = 30 * time.Second

// compactionHold keeps compaction away from topics, so that a record which is written after the backup's moment does
// not remove the value that its key had then. It has to begin before the moment.
type compactionHold struct {
	admin    *client.Client
	topics   []string // are the ids of the compacted topics.
	id       string   // is empty if nothing is held.
	isDenied bool     // reports that the caller may not hold compaction.
	asksOnce bool     // reports that a call is not repeated beyond what the admin client does.
	release  func()   // ends the hold. It may be called again.
}

// holdCompaction holds the compacted ones of the topics, and renews the hold until it is released. It asks
// so many times while the cluster is unavailable.
func holdCompaction(ctx context.Context, admin *client.Client, topics []Topic, attempts int) (*compactionHold, error) {
	h := &compactionHold{admin: admin, asksOnce: attempts == 1, release: func() {}}
	for _, t := range topics {
		if t.isCompacted() {
			h.topics = append(h.topics, t.ID)
		}
	}
	if len(h.topics) == 0 {
		return h, nil
	}
	held, err := askForHold(ctx, admin, h.topics, "")
	for n := 1; isUnavailable(err) && n < attempts && sleep.For(ctx, momentPause) == nil; n++ {
		held, err = askForHold(ctx, admin, h.topics, "")
	}
	if h.isDenied = client.IsReason(err, "NOT_AUTHORIZED"); h.isDenied {
		return h, nil
	}
	if err != nil {
		return nil, fmt.Errorf("hold compaction: %w", err)
	}
	h.id = held.GetHoldId()
	ctx, stop := context.WithCancel(ctx)
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for sleep.For(ctx, renewPause) == nil {
			_ = h.renew(ctx) // The renewal after the copy finds out whether a failure here did harm.
		}
	})
	h.release = sync.OnceFunc(func() {
		stop()
		renewing.Wait()
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseWait)
		defer cancel()
		// If this fails, the hold expires.
		_, _ = admin.Topics.ReleaseCompaction(ctx, &adminv1.ReleaseCompactionRequest{HoldId: h.id})
	})
	return h, nil
}

func isUnavailable(err error) bool {
	var refused *client.Refusal
	return errors.As(err, &refused) && refused.Kind == adminv1.Refusal_UNAVAILABLE
}

// renew succeeds only if the hold has lasted without a break.
func (h *compactionHold) renew(ctx context.Context) error {
	if h.id == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, renewPause)
	defer cancel()
	var held *adminv1.HoldCompactionResponse
	ask := func(ctx context.Context) (err error) {
		held, err = askForHold(ctx, h.admin, nil, h.id)
		return err
	}
	err := ask(ctx)
	if err != nil && !h.asksOnce {
		err = retry(ctx, ask)
	}
	if err != nil {
		return fmt.Errorf("renew the hold on compaction: %w", err)
	}
	if held.GetHoldId() == "" {
		return compactedMeanwhile("the hold on compaction expired, because it was not renewed for five minutes")
	}
	return nil
}

// checkCovers refuses a backup with records of a topic that became a compacted one after the hold began.
func (h *compactionHold) checkCovers(ctx context.Context, copied []Topic) error {
	listed, err := h.admin.Topics.ListTopics(ctx, &adminv1.ListTopicsRequest{})
	if err != nil {
		return err
	}
	isCompactedNow, stops := map[string]bool{}, map[string]int32{}
	for _, t := range listed.GetTopics() {
		isCompactedNow[t.GetTopicId()] = Topic{Config: t.GetConfig()}.isCompacted()
		stops[t.GetTopicId()] = t.GetCompactionStops()
	}
	for _, t := range copied {
		isHeld := t.isCompacted() && slices.Contains(h.topics, t.ID)
		wasCompacted := t.isCompacted() || isCompactedNow[t.ID] || stops[t.ID] > t.CompactionStops
		if wasCompacted && !isHeld && t.offsets() > 0 {
			return compactedMeanwhile(fmt.Sprintf("%s became a compacted topic after the backup began", t.Name))
		}
	}
	return nil
}

// askForHold begins a hold on topics, or renews the hold that has an id.
func askForHold(
	ctx context.Context, admin *client.Client, topicIDs []string, holdID string,
) (*adminv1.HoldCompactionResponse, error) {
	return admin.Topics.HoldCompaction(ctx, &adminv1.HoldCompactionRequest{TopicIds: topicIDs, HoldId: holdID})
}
