// Package standby brings the records of a topic's source to it: metadata.Topic.Follows.
//
// The leader of each partition of a standby reads the same partition of the source as a consumer does, and appends what it reads at the
// offsets that it has there. The standby's log end is the only position that is kept, so a change of leader or a crash needs nothing of its
// own: the next leader goes on there. An append that does not begin at the log end is refused by the log.
//
// Invariants:
//
//   - A record has the same offset in both topics, and those that did not arrive leave a gap.
//   - Only records that are committed arrive, so a transaction that is open or aborted never shows.
//   - A standby that has what its source lacks stops: nothing of it is given up, and nothing appended behind it.
//   - A later topic with the name of the source is another topic: neither its records nor its positions arrive.
//   - A delay counts from the append at the source or later, whatever the timestamps say.
//   - A schema id in a record that has arrived stands for no other schema here, then or afterwards.
//   - What a standby lacks is told only from a high watermark that the source gave during the same call.
//
// Files:
//
//	standby.go  Config, Standbys: the standby topics with a partition led here
//	follow.go   follower: one topic, the identity and the layout of its source
//	copy.go     the partitions whose source has one leader: fetch, append, repeat
//	start.go    a new standby begins where its source does
//	compare.go  whether the source still has the last records of the standby
//	arrive.go   what of an answer is appended
//	ages.go     how old the records of the source are, for retention
//	delay.go    which records have waited for long enough
//	schemas.go  what the schema ids in the records mean here
//	clash.go    records that wait, since their ids mean other schemas here
//	subjects.go subjects here that have the name of one at the source
//	source_registry.go  the schema registry of another cluster
//	source.go   source, and the one in this cluster
//	remote.go   the source in another cluster
//	clusters.go the file of other clusters
//	settings.go the settings that decide which records both topics keep
//	groups.go   how far consumer groups have read the source
//	state.go    what the leader of a partition knows and tells
//	status.go   what a standby lacks, by asking its leaders and its source
//	plant_*.go  bugs for the simulator to catch, each behind its build tag
package standby
