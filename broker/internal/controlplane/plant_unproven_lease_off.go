//go:build !plant_unproven_lease

package controlplane

// plantUnprovenLease is a planted bug, for the simulator to catch. Off: the build tag is not given.
const plantUnprovenLease = false
