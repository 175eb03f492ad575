package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// carriedSettings decide which records a topic keeps and accepts. For the numeric settings, a greater value keeps more.
var carriedSettings = []string{
	metadata.KeyCleanup, metadata.KeyRetentionMs, metadata.KeyRetentionBytes, metadata.KeyDeleteRetention,
	metadata.KeyMinCompactionLag, metadata.KeyMaxMessage,
	"key" + validationSuffix, "key" + strategySuffix, "value" + validationSuffix, "value" + strategySuffix,
}

// The name of a schema setting is "key" or "value", followed by one of these suffixes.
const (
	validationSuffix = ".schema.validation"
	strategySuffix   = ".subject.name.strategy"
)

// bound parses a setting in which -1 means no limit. It returns false if the value is not a number.
func bound(value string) (int64, bool) {
	n, err := strconv.ParseInt(value, 10, 64)
	if n < 0 {
		n = math.MaxInt64
	}
	return n, err == nil
}

// keepsAll stands for the settings of a source that does not tell them.
var keepsAll = map[string]string{metadata.KeyRetentionMs: "-1", metadata.KeyRetentionBytes: "-1"}

// settingsToTake returns the source's settings that the standby needs. Without them it would delete records that the
// source keeps, or accept records whose schemas the source refuses. Only a new standby begins to compact, since that
// would delete records which have arrived.
func settingsToTake(t *metadata.Topic, theirs map[string]string, isNew bool) map[string]string {
	out := map[string]string{}
	for _, name := range carriedSettings {
		own, isSet := t.Setting(name)
		value, isKnown := theirs[name]
		isDue := metadata.KeepsMore(name, value, own) && (!isSet || mayBeTaken(t, name))
		if name == metadata.KeyCleanup && !isSet {
			isDue = isNew && !t.Tiered() && strings.Contains(value, metadata.CleanupCompact)
		}
		if strings.HasSuffix(name, validationSuffix) || strings.HasSuffix(name, strategySuffix) {
			isDue = !isSet && value != own
		}
		if isKnown && isDue && metadata.CheckConfig(map[string]string{name: value}) == nil {
			out[name] = value
		}
	}
	policy, _ := t.Setting(metadata.KeyCleanup)
	if policy == metadata.CleanupCompact && theirs[metadata.KeyCleanup] == metadata.CleanupDelete {
		maps.Copy(out, metadata.WithoutCompaction(t))
	}
	expires := cmp.Or(out[metadata.KeyCleanup], policy) != metadata.CleanupCompact
	if expires && theirs[metadata.KeyCleanup] == metadata.CleanupCompact { // The source deletes nothing for its age.
		maps.Copy(out, settingsToTake(t, keepsAll, isNew))
	}
	return out
}

// mayBeTaken reports whether a setting of the standby can be one that was taken from the source. The metadata does not
// say who has set it, but only values that keep more than a default are ever taken.
func mayBeTaken(t *metadata.Topic, name string) bool {
	own, _ := t.Setting(name)
	if name == metadata.KeyCleanup {
		return strings.Contains(own, metadata.CleanupCompact)
	}
	bare := *t
	bare.Config = nil
	ofCluster, _ := bare.Setting(name)
	builtIn, _ := (&metadata.Topic{Dispatch: t.Dispatch}).Setting(name)
	return metadata.KeepsMore(name, own, ofCluster) || metadata.KeepsMore(name, own, builtIn)
}

// takeSettings gives a standby the settings of a source in another cluster. With the defaults it would delete the
// records of a compacted or long-lived topic after a week.
func (s *Standbys) takeSettings(ctx context.Context, from source, t *metadata.Topic, isNew bool) error {
	theirs, unread := from.settings(ctx)
	if unread != nil {
		isRefused := errors.Is(unread, kerr.TopicAuthorizationFailed) || isNew && !isPassing(unread)
		if !isRefused || ctx.Err() != nil {
			return fmt.Errorf("read the settings of the source: %w", unread)
		}
		theirs = keepsAll
	}
	taken := settingsToTake(t, theirs, isNew)
	if len(taken) == 0 {
		return nil
	}
	// Settings are read by the name of the topic. They are the source's if the name has its id afterwards.
	if _, err := lookUp(ctx, from, t.Follows.ID); err != nil {
		return err
	}
	if _, err := s.propose(ctx, &metadata.AlterTopic{ID: t.ID, Set: taken}); err != nil {
		return fmt.Errorf("take over the settings of the source: %w", err)
	}
	if unread != nil {
		s.cfg.Logger.Warn("standby keeps all records, since its source does not tell its settings",
			"topic", t.Name.String(), "reason", unread)
		return nil
	}
	s.cfg.Logger.Info("standby took over settings of its source",
		"topic", t.Name.String(), "settings", fmt.Sprint(taken))
	return nil
}

// keepUpWith is takeSettings for a standby that follows already. Within one cluster, the controller does that when the
// source is altered.
func (s *Standbys) keepUpWith(ctx context.Context, from source, t *metadata.Topic) {
	if t.Follows.Cluster == "" {
		return
	}
	if err := s.takeSettings(ctx, from, t, false); err != nil && ctx.Err() == nil {
		s.cfg.Logger.Debug("settings of the source not taken over", "topic", t.Name.String(), "reason", err)
	}
}

// followSettings repeats keepUpWith until ctx ends.
func (f *follower) followSettings(ctx context.Context, from source) {
	for {
		t, err := f.topic()
		if err != nil {
			return
		}
		f.keepUpWith(ctx, from, t)
		if sleep.For(ctx, lookInterval) != nil {
			return
		}
	}
}

// keptSince is the timestamp, for ListOffsets, of the oldest record that the source's settings keep. Older records only
// wait for their segment to be deleted. It returns false if both topics have a retention by size, and the standby's is
// no smaller.
func keptSince(t *metadata.Topic, theirs map[string]string, now time.Time) (int64, bool) {
	if !strings.Contains(theirs[metadata.KeyCleanup], metadata.CleanupDelete) {
		return dataapi.TimestampEarliest, true
	}
	own, _ := t.Setting(metadata.KeyRetentionBytes)
	ownBytes, _ := bound(own)
	bytes, isKnown := bound(theirs[metadata.KeyRetentionBytes])
	if isKnown && bytes <= ownBytes && ownBytes < math.MaxInt64 {
		return 0, false
	}
	if ms, isKnown := bound(theirs[metadata.KeyRetentionMs]); isKnown && ms < now.UnixMilli() {
		return now.UnixMilli() - ms, true
	}
	return dataapi.TimestampEarliest, true
}
