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
// Files: image.go (the state), command.go (what can be asked), record.go (the
// facts), decide.go, decide_node.go, decide_goal.go, decide_join.go, decide_partition.go, decide_topic.go, decide_alter.go,
// decide_operation.go and decide_reassign.go (the rules), elect.go (who may lead a partition), apply.go
// (replay), lookup.go (reading), group_config.go (settings of groups), access.go (users, rules, tokens and quotas), config.go and config_keys.go (topic settings), codec.go and
// columns.go (bytes), level.go (what the members of a cluster may write for each other),
// propagate.go (changes that concern very many partitions), throttle.go (how fast moves may copy), balancing.go (when nodes are evened out), security.go (how members and clients connect), standby.go (topics that follow others),
// restore.go (topics that come back from a backup),
// propagate.go (changes that concern very many partitions), recover.go (a cluster
// that lost its quorum for ever), compaction.go (backups keep compaction away),
// plant_*.go (planted bugs for testing the simulator).
package metadata
