//go:build plant_ack_gathered

package dataplane

// plantAckGathered is a planted bug, for the simulator to catch: the commit of a round also acknowledges the batches
// that wait for the next one.
const plantAckGathered = true
