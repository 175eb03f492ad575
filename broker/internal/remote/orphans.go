package remote

import (
	"context"
	"path"
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/tier"
	"github.com/ister-mq/ister/internal/leaf/advice"
)

// Metadata that was put back may lack a topic which has objects, but no description: it was uploaded below format level
// 4, or just before the cluster stopped, or its purge had begun. That the metadata lacks it is no order to delete. So
// health names such objects, and a person has them purged.

// topicsNamed bounds the findings. The other topics follow once those are purged.
const topicsNamed = 10

// findOrphans lists the prefixes of topics that have objects but no description, and that the metadata lacks. It
// finds none unless this node is the controller.
func (nt *Manager) findOrphans(ctx context.Context, s *tier.Store) ([]string, error) {
	if !nt.auditsTopics() {
		return nil, nil
	}
	before := nt.control.Image()
	prefixes, err := s.Prefixes(ctx)
	if err != nil {
		return nil, err
	}
	// A purge may have ended during the listing, and a topic may have been created.
	prefixes = withoutKnown(withoutKnown(prefixes, before), nt.control.Image())
	if len(prefixes) == 0 {
		return nil, nil
	}
	catalog, err := s.Catalog(ctx, "")
	if err != nil {
		return nil, err
	}
	var orphans []string
	for _, prefix := range prefixes {
		if len(catalog[prefix]) > 0 {
			continue
		}
		switch hasObjects, err := s.HasObjects(ctx, prefix); {
		case err != nil:
			return nil, err
		case hasObjects:
			orphans = append(orphans, prefix)
		}
	}
	return orphans, nil
}

// withoutKnown removes the prefixes that belong to a topic or to a purge.
func withoutKnown(prefixes []string, im *metadata.Image) []string {
	if len(prefixes) == 0 {
		return nil
	}
	known := im.TopicsByPrefix()
	return slices.DeleteFunc(prefixes, func(prefix string) bool {
		return known[prefix] != nil || im.Tier.IsPurged(prefix)
	})
}

// CheckOrphans names the objects without a description that the latest audit has found.
func (nt *Manager) CheckOrphans() (found refusal.Findings) {
	a, im := &nt.audits, nt.control.Image()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.orphans = withoutKnown(a.orphans, im)
	for _, prefix := range a.orphans[:min(len(a.orphans), topicsNamed)] {
		id := path.Base(prefix)
		purge := advice.Run("they cannot be restored, and nothing reads them: %s deletes them",
			"ister", "admin", "store", "purge", id)
		found.Advise(refusal.SeverityWarning, "STORE_UNKNOWN_TOPIC", refusal.Object{Name: "remote store"},
			"the remote store has objects of a topic with the id "+id+", which neither it nor the cluster describes",
			purge.Losing())
	}
	return found
}
