//go:build !plant_one_copy

package metadata

// plantOneCopy is a planted bug, for the simulator to catch. It is off without the build tag plant_one_copy.
const plantOneCopy = false
