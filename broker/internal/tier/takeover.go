package tier

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/objectstore"
)

const (
	heartbeats = "heartbeat/"
	// A cluster counts as gone when it has missed heartbeatsMissed heartbeats, and has been silent for silenceMin.
	heartbeatsMissed = 3
	silenceMin       = 3 * time.Second
	silenceMax       = 15 * time.Second
)

// Heartbeat is the sign of life that a controller writes into its store. All its fields are in the object's name.
type Heartbeat struct {
	At       time.Time // by the controller's wall clock; zero: the store has none
	Interval time.Duration
	ClockMs  int64 // metadata.Tier.ClockMs
}

func (h Heartbeat) name() string {
	return fmt.Sprintf("%s%015d-%d-%d", heartbeats, h.At.UnixMilli(), h.Interval.Milliseconds(), h.ClockMs)
}

// WriteHeartbeat writes h and deletes the caller's previous heartbeat. If previous is zero, it deletes all other
// heartbeats in the store.
func (s *Store) WriteHeartbeat(ctx context.Context, h, previous Heartbeat) error {
	older := []string{previous.name()}
	if previous.At.IsZero() {
		listed, err := s.list(ctx, heartbeats)
		if older = namesOf(listed); err != nil {
			return err
		}
	}
	if err := s.put(ctx, h.name(), []byte("heartbeat\n")); err != nil {
		return err
	}
	return s.discard(ctx, slices.DeleteFunc(older, func(name string) bool { return name == h.name() })...)
}

// LastHeartbeat returns the newest heartbeat in the store.
func (s *Store) LastHeartbeat(ctx context.Context) (last Heartbeat, err error) {
	listed, err := s.list(ctx, heartbeats)
	for _, o := range listed {
		var at, interval, clock int64
		n, _ := fmt.Sscanf(path.Base(o.Name), "%d-%d-%d", &at, &interval, &clock)
		if n == 3 && at > last.At.UnixMilli() {
			last = Heartbeat{time.UnixMilli(at), time.Duration(interval) * time.Millisecond, clock}
		}
	}
	return last, err
}

// ErrAlive means that the cluster which owns a store still writes heartbeats to it.
var ErrAlive = errors.New("its cluster is running")

// AwaitSilence watches the store until its cluster counts as gone, and returns the last heartbeat.
func (s *Store) AwaitSilence(ctx context.Context) (Heartbeat, error) {
	first, err := s.LastHeartbeat(ctx)
	if err != nil {
		return first, err
	}
	silence := min(max(heartbeatsMissed*first.Interval, silenceMin), silenceMax)
	for began := time.Now(); ; {
		isLast := time.Since(began) >= silence
		switch now, err := s.LastHeartbeat(ctx); {
		case err != nil:
			return first, err
		case now != first:
			return now, ErrAlive
		case isLast:
			return first, nil
		}
		if err := sleep.For(ctx, silence/10); err != nil {
			return first, err
		}
	}
}

// Visit prepares a Store for reading, whoever owns it, and returns the owners. There are two owners during a takeover,
// and none if the location is not a remote store.
func (s *Store) Visit(ctx context.Context) (clusters []model.ClusterID, err error) {
	markers, err := s.list(ctx, owners)
	for _, m := range markers {
		if cluster, token := ownerOf(m.Name); token != probeToken {
			s.setMarker(m.Name)
			clusters = append(clusters, cluster)
		}
	}
	return slices.Compact(clusters), err
}

// TakeOver makes a cluster the store's owner, and returns the new token. It deletes the former owner's markers, without
// which that owner can neither commit nor delete anything. The former owner's probe objects count as markers, since
// they name it.
func (s *Store) TakeOver(ctx context.Context, cluster model.ClusterID) (token string, err error) {
	if token, err = s.writeMarker(ctx, cluster); err != nil {
		return "", err
	}
	markers, err := s.list(ctx, owners)
	if err != nil {
		return "", err
	}
	s.setMarker(markerName(cluster, token))
	isOwn := func(name string) bool { return strings.HasPrefix(name, markerName(cluster, "")) }
	if err := s.discard(ctx, slices.DeleteFunc(namesOf(markers), isOwn)...); err != nil {
		return "", err
	}
	return token, s.confirm(ctx) // Another cluster may have done the same meanwhile.
}

func namesOf(objects []objectstore.Object) (names []string) {
	for _, o := range objects {
		names = append(names, o.Name)
	}
	return names
}
