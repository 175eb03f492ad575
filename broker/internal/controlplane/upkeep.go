package controlplane

import (
	"maps"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/operation"
)

// upkeep is what the reconcile loop keeps between its rounds, so that a round costs what has changed.
type upkeep struct {
	stepper           operation.Stepper
	index             *operation.Index
	relief, preferred electionCache
}

// electionCache keeps elections for as long as the image and the disks that they follow from stay the same.
type electionCache struct {
	image     *metadata.Image
	disks     operation.Disks
	elections []metadata.Election
}

func (c *electionCache) get(
	im *metadata.Image, disks operation.Disks, find func(operation.Disks) []metadata.Election,
) []metadata.Election {
	if im != c.image || !maps.Equal(disks, c.disks) {
		*c = electionCache{image: im, disks: disks, elections: find(disks)}
	}
	return c.elections
}

// reliefElections take leadership from draining nodes, and from full or hung disks.
func (u *upkeep) reliefElections(im *metadata.Image, disks operation.Disks) []metadata.Election {
	u.index.Follow(im)
	return u.relief.get(im, disks, func(disks operation.Disks) []metadata.Election {
		return append(u.index.HandAway(disks), u.index.Relief(disks)...)
	})
}

// preferredElections give leadership back to preferred leaders.
func (u *upkeep) preferredElections(im *metadata.Image, disks operation.Disks) []metadata.Election {
	u.index.Follow(im)
	return u.preferred.get(im, disks, u.index.PreferredLeaders)
}
