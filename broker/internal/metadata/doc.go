// Package metadata is the control plane's state and its rules. Decide answers a
// command on an image with facts (records) or a refusal; Apply puts facts in
// place and is the only thing that replay runs. Both are functions of their
// arguments: no clock, no I/O, no goroutine.
//
// What must hold: an Image never changes once published; a batch applies only
// on the revision it was decided on; a partition's leader is a member of its
// ISR, its ISR a subset of its replicas and never empty; leader and partition
// epochs only grow; node and topic ids are never reused.
//
// It does not place replicas of running clusters (placement), advance
// operations by itself (operation), or know who is alive: fencing is a command.
//
// A command, or a small family of them, is one file. It holds the command with its decide, its result, and its
// records with their apply, and registers their names and traits in its init.
//
// The machinery: image.go (the state), lookup.go (reading), command.go (Decide), apply.go (replay), registry.go,
// change.go (what differs between two images), codec.go and columns.go (bytes), digest.go (a checksum of the state),
// indexes.go (what is derived from the topics), plant_*.go (planted bugs for testing the simulator).
//
// The cluster: cluster.go (forming), level.go (what each format level changed), level_raise.go, voters.go,
// security.go (how members and clients connect), recover.go (a cluster that lost its quorum for ever),
// access.go (users, ACLs, tokens and quotas), producers.go (producer ids), group_config.go (settings of groups),
// broker_config.go and broker_keys.go (settings of brokers), receipt.go (results of admin requests).
//
// Nodes: node_add.go, join_token.go, node.go (registration and fencing), node_state.go, goal.go (joining and
// leaving without a hand), node_lease.go, node_reach.go, node_remove.go, node_replace.go,
// propagate.go (changes that concern very many partitions).
//
// Topics: namespace.go, topic.go (creation), topic_alter.go, topic_delete.go, config.go, config_keys.go and
// config_value.go (topic settings), topic_defaults.go (what topics inherit from brokers),
// standby.go (topics that follow others), restore.go (topics that come back from a backup),
// compaction.go (backups keep compaction away).
//
// Tiered storage: tier.go (the remote store), tier_head.go (what it has of each partition), tier_config.go (settings),
// tier_restore.go (topics and partitions of which only the store is left).
//
// Partitions: partition.go, isr.go, log_start.go (deletions that a replica has missed),
// elect.go (who may lead), copies.go (what nodes report of their replicas), begin_again.go (all replicas are lost),
// operation.go, operation_aim.go, move.go, move_list.go, reassign.go, throttle.go (how fast moves may copy),
// balancing.go (when nodes are evened out).
//
// A further command goes into a file named for its family, which needs no entry here:
// cluster_*.go, node_*.go or topic_*.go.
package metadata
