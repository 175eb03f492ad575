package remote

import (
	"cmp"
	"context"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/tier"
)

// All that this package deletes is deleted here. A test in cmd/internal/archtest keeps other files from doing so
// (decision 71).

// beginPurge records the command of a person to delete objects that the metadata does not know.
func (v *StoreVisit) beginPurge(ctx context.Context, prefix string, isDryRun bool) error {
	command := &metadata.PurgeFromStore{Token: v.token, Prefix: prefix, ValidateOnly: isDryRun}
	_, err := v.node.control.Propose(ctx, command)
	return err
}

// forgetPurged takes a topic that is being purged out of the catalog at once, so that no restore brings it back.
func (nt *Manager) forgetPurged(s *tier.Store, catalog tier.Catalog, prefix string) error {
	if len(catalog[prefix]) == 0 {
		return nil
	}
	// The marker shows that the catalog is this store's: another store may have been put at the location.
	token := s.Token()
	if hasMarker, err := s.HasMarker(nt.ctx, nt.control.Image().Cluster, token); !hasMarker {
		return cmp.Or(err, tier.ErrOtherStore)
	}
	if !nt.control.Image().Tier.IsPurgedIn(token, prefix) {
		return nil
	}
	return s.Forget(nt.ctx, catalog, prefix)
}
