//go:build !plant_ack_gathered

package dataplane

// plantAckGathered is a planted bug, for the simulator to catch. Off: the build tag is not given.
const plantAckGathered = false
