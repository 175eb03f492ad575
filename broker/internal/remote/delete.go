package remote

import (
	"context"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/tier"
)

// All that this package deletes is deleted here. A test in cmd/internal/archtest keeps other files from doing so
// (decision 71).

// beginPurge records the command of a person to delete objects that the metadata does not know.
func (nt *Manager) beginPurge(ctx context.Context, prefix string, isDryRun bool) error {
	_, err := nt.control.Propose(ctx, &metadata.PurgeFromStore{Prefix: prefix, ValidateOnly: isDryRun})
	return err
}

// forgetPurged takes a topic that is being purged out of the catalog at once, so that no restore brings it back.
func (nt *Manager) forgetPurged(s *tier.Store, catalog tier.Catalog, prefix string) error {
	if !nt.control.Image().Tier.IsPurged(prefix) {
		return nil
	}
	return s.Forget(nt.ctx, catalog, prefix)
}
