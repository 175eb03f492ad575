package tier

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/objectstore"
)

// The first node that reaches a store writes a marker object into it, and the metadata keeps the marker's token. The
// location alone does not identify a store: the same path may be a different disk on each machine, or an empty mount
// point.

const (
	owners     = "owner/"
	probeToken = "probe"
)

const (
	// ownership is a pseudo-operation. It fails when the store's markers show that the store is not this cluster's.
	ownership Operation = "ownership"
	// sameness is a pseudo-operation. It fails when other brokers use a different store. Markers cannot show that,
	// since a copy of the store has the same markers.
	sameness Operation = "sameness"
)

// ErrOtherStore means that the location does not have the cluster's marker.
var ErrOtherStore = errors.New("it is not the store that the cluster uses")

// ErrIncomplete means that the location has a copy of the store that lacks objects.
var ErrIncomplete = errors.New("it is a copy of the cluster's store that is not complete")

var errForeign = errors.New("it belongs to another cluster")

// IsPermanent reports whether retrying cannot fix an error.
func IsPermanent(err error) bool {
	return errors.Is(err, ErrOtherStore) || errors.Is(err, ErrIncomplete) || errors.Is(err, errForeign) ||
		objectstore.IsPermanent(err)
}

// Advice says what to do about an error.
func Advice(err error) string {
	switch {
	case errors.Is(err, errForeign):
		return "give this cluster a bucket, prefix or directory of its own; to take over the topics of a cluster " +
			"that is lost, start without --remote-store and see `ister admin store restore --help`"
	case errors.Is(err, ErrIncomplete):
		return "copy the store again, or start the brokers with its old location"
	case errors.Is(err, ErrOtherStore):
		return "start every broker with the --remote-store of the cluster; " +
			"a directory must be one that all of them have mounted"
	case objectstore.Advice(err) != "":
		return objectstore.Advice(err)
	}
	return "check that the store runs, and that the broker can reach it"
}

func markerName(cluster model.ClusterID, token string) string {
	return owners + string(cluster) + "/" + token
}

func ownerOf(marker string) (_ model.ClusterID, token string) {
	cluster, token, _ := strings.Cut(strings.TrimPrefix(marker, owners), "/")
	return model.ClusterID(cluster), token
}

// Token returns the token of the marker by which the store was last reached, or "" if it has not been reached yet.
func (s *Store) Token() string {
	_, token := ownerOf(s.knownMarker())
	return token
}

// HasMarker reports whether the store has a marker of the cluster with the token.
func (s *Store) HasMarker(ctx context.Context, cluster model.ClusterID, token string) (bool, error) {
	_, err := s.get(ctx, markerName(cluster, token))
	if errors.Is(err, ErrDamaged) {
		return false, nil
	}
	return err == nil, err
}

// Distrust stops writes to the store, and stops this node from relying on it. A nil reason ends the distrust.
func (s *Store) Distrust(reason error) { s.note(sameness, reason) }

// Claim writes a new marker, unless the store has a marker of another cluster.
func (s *Store) Claim(ctx context.Context, cluster model.ClusterID) (token string, err error) {
	if err := s.refuseForeign(ctx, cluster); err != nil {
		return "", err
	}
	return s.writeMarker(ctx, cluster)
}

func (s *Store) writeMarker(ctx context.Context, cluster model.ClusterID) (token string, err error) {
	token = strings.ToLower(rand.Text())
	return token, s.put(ctx, markerName(cluster, token), []byte("The remote store of an Ister cluster. Keep this.\n"))
}

// Disclaim deletes a marker that has not become the cluster's.
func (s *Store) Disclaim(ctx context.Context, cluster model.ClusterID, token string) error {
	return s.discard(ctx, markerName(cluster, token))
}

func (s *Store) refuseForeign(ctx context.Context, cluster model.ClusterID) error {
	markers, err := s.list(ctx, owners)
	for _, m := range markers {
		if other, _ := ownerOf(m.Name); other != cluster {
			err = fmt.Errorf("%w: got cluster %s, expected %s", errForeign, other, cluster)
			s.note(ownership, err)
			break
		}
	}
	return err
}

// Reach checks that the store has the marker with this token, and that every kind of request works. It sends only the
// kinds of request that it has not yet seen succeed.
func (s *Store) Reach(ctx context.Context, cluster model.ClusterID, token string) error {
	marker := markerName(cluster, token)
	isNew := s.knownMarker() != marker
	if isNew || s.hasFailed(List) || s.hasFailed(ownership) {
		if err := s.refuseForeign(ctx, cluster); err != nil {
			return err
		}
	}
	if err := s.find(ctx, marker); err != nil {
		return err
	}
	if !isNew && !s.hasFailed(Put) && !s.hasFailed(Delete) {
		return nil
	}
	probe := markerName(cluster, probeToken)
	if err := s.put(ctx, probe, []byte("probe\n")); err != nil {
		return err
	}
	s.setMarker(marker)
	return s.discard(ctx, probe)
}

func (s *Store) setMarker(marker string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.marker = marker
}

func (s *Store) knownMarker() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.marker
}

func (s *Store) find(ctx context.Context, marker string) error {
	_, err := s.get(ctx, marker)
	if errors.Is(err, ErrDamaged) {
		err = fmt.Errorf("%w: it has no object %s", ErrOtherStore, marker)
		s.note(ownership, err)
	} else if err == nil {
		s.note(ownership, nil)
	}
	return err
}

// confirm checks that the marker is still there, which shows that the preceding requests went to the cluster's store.
func (s *Store) confirm(ctx context.Context) error {
	marker := s.knownMarker()
	if marker == "" {
		return errors.New("the broker has not reached the remote store yet")
	}
	return s.find(ctx, marker)
}
