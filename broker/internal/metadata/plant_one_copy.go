//go:build plant_one_copy

package metadata

// plantOneCopy is a planted bug: new partitions go only to the eligible nodes, however few those are.
const plantOneCopy = true
