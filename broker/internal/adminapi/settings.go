package adminapi

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// NodeSetting is one setting that this node was started with.
type NodeSetting struct {
	Name, Value, Default, Meaning string
	Source                        string // default, file, environment or flag
}

// logLevelMax bounds the time after which the usual log level comes back.
const logLevelMax = 7 * 24 * time.Hour

// logLevel changes what this node logs, for a time where that is wanted. Kafka clients change the same variable without
// this type, so what counts is the variable: a timer that finds another level than it knows leaves it alone.
type logLevel struct {
	now    *slog.LevelVar
	usual  slog.Level // the one that the node was started with
	logger *slog.Logger

	mu    sync.Mutex  // guards what follows
	timer *time.Timer // nil: the level stays
	until time.Time
	taken slog.Level // the level that the timer ends
}

func newLogLevel(level *slog.LevelVar, logger *slog.Logger) *logLevel {
	if level == nil {
		return nil
	}
	return &logLevel{now: level, usual: level.Level(), logger: logger}
}

// set changes the level. After a time that is not 0 the usual one comes back.
func (l *logLevel) set(level slog.Level, keep time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timer != nil {
		l.timer.Stop()
		l.timer = nil
	}
	l.now.Set(level)
	if keep == 0 || level == l.usual {
		return
	}
	l.taken, l.until = level, time.Now().Add(keep)
	var mine *time.Timer
	mine = time.AfterFunc(keep, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.timer != mine { // replaced while this call waited for the lock
			return
		}
		l.timer = nil
		if l.now.Level() == l.taken {
			l.now.Set(l.usual)
			l.logger.Info("log level was set back", "level", levelWord(l.usual))
		}
	})
	l.timer = mine
}

func (l *logLevel) answer() *adminv1.LogLevel {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	out := &adminv1.LogLevel{Level: levelWord(l.now.Level()), Usual: levelWord(l.usual)}
	if l.timer != nil && l.now.Level() == l.taken {
		out.Until = timestamppb.New(l.until.UTC().Truncate(time.Second))
	}
	return out
}

// levelWord is a level as the setting log-level has it.
func levelWord(l slog.Level) string { return strings.ToLower(l.String()) }

// GetSettings tells with which settings this node was started, and those that change while it runs.
func (s clusterService) GetSettings(context.Context, *adminv1.GetSettingsRequest) (*adminv1.GetSettingsResponse, error) {
	self, _ := s.backend.Self()
	out := &adminv1.GetSettingsResponse{NodeId: int32(self), LogLevel: s.level.answer()}
	for _, one := range s.settings {
		out.Settings = append(out.Settings, &adminv1.NodeSetting{
			Name: one.Name, Value: one.Value, Default: one.Default, Source: one.Source, Meaning: one.Meaning,
		})
	}
	out.Settings = append(out.Settings, s.changeableSettings(self)...)
	return out, nil
}

// SetLogLevel changes what this node logs.
func (s clusterService) SetLogLevel(_ context.Context, request *adminv1.SetLogLevelRequest) (*adminv1.SetLogLevelResponse, error) {
	if s.level == nil {
		return nil, refusal.New(refusal.InvalidArgument, "log level", "this node has no log whose level can be changed",
			"change it where the logger comes from")
	}
	level := s.level.usual
	switch word := request.GetLevel(); word {
	case "":
	case "debug", "info", "warn", "error":
		_ = level.UnmarshalText([]byte(word)) // one of those that it knows
	default:
		return nil, invalid("level", fmt.Sprintf("%.40q", word), "debug, info, warn or error")
	}
	keep := time.Duration(request.GetForSeconds()) * time.Second
	if seconds := request.GetForSeconds(); seconds < 0 || seconds > int64(logLevelMax/time.Second) {
		return nil, invalid("for_seconds", fmt.Sprint(seconds), fmt.Sprintf("0 to %d", int64(logLevelMax/time.Second)))
	}
	s.level.set(level, keep)
	self, _ := s.backend.Self()
	return &adminv1.SetLogLevelResponse{NodeId: int32(self), LogLevel: s.level.answer()}, nil
}
