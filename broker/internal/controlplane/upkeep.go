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
	relief, preferred findCache[metadata.Election]
	blocked           findCache[*metadata.Partition]
	standstills       operation.Standstills
	probes            linkProbes
}

// findCache keeps what was found for as long as the image and the disks that it follows from stay the same.
type findCache[T any] struct {
	image *metadata.Image
	disks operation.Disks
	found []T
}

func (c *findCache[T]) get(im *metadata.Image, disks operation.Disks, find func(operation.Disks) []T) []T {
	if im != c.image || !maps.Equal(disks, c.disks) {
		*c = findCache[T]{image: im, disks: disks, found: find(disks)}
	}
	return c.found
}

// followLinks makes later elections go by the state of the links.
func (u *upkeep) followLinks(links operation.Links) {
	if u.index.FollowLinks(links) {
		u.relief = findCache[metadata.Election]{}
		u.preferred = findCache[metadata.Election]{}
	}
}

// blockedPartitions commit nothing, although another replica could lead them.
func (u *upkeep) blockedPartitions(im *metadata.Image, disks operation.Disks) []*metadata.Partition {
	u.index.Follow(im)
	return u.blocked.get(im, disks, u.index.Blocked)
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
