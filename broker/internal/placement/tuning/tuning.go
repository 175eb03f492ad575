// Package tuning has the planner's constants, each with its unit and its reason.
package tuning

const (
	// FilesCeiling is the part of ReplicasMax above which a node is short of open files.
	FilesCeiling = 0.9
	// Handicap is the part by which the counts of a node with twice the mean traffic seem higher to a new partition.
	// Its load is unknown, and a larger handicap would pile all new partitions on the idlest node.
	Handicap = 0.03
	// Width is with how many others a node shares partitions. Each then takes a twelfth of its load when it fails. More
	// would gain little, and each further replica set is one more way for three failures to stop a partition.
	Width = 12
	// Choices is how many candidates are compared before one is taken.
	Choices = 48
	// Rounds bounds how often a search starts over.
	Rounds = 8
)
