//go:build plant_unproven_lease

package controlplane

// plantUnprovenLease is a planted bug, for the simulator to catch: a controller grants leases without proof that it
// still leads, so that one which wakes from a pause grants itself one.
const plantUnprovenLease = true
