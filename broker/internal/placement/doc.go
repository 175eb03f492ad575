// Package placement plans where replicas and leaders should be. A plan is a
// value: the same world gives the same plan, and planning again after a plan
// has run gives an empty one.
//
// What every plan keeps, in this order: replicas of a partition on distinct
// nodes; new replicas only on nodes that are active and not fenced; no fewer
// racks per partition than before; disks below room.Tight at the peak, which counts
// both copies of everything planned or under way (a node whose disk is unknown
// is used, with a warning); the number of replicas; min ISR at every step. A
// partition of an operation under way counts as if it had finished and is not
// planned again.
//
// Within that, a plan takes the goals by rank (see ranking.go), and prefers a change of
// leadership to a move of data. Decision 114 says how, and why it comes to rest.
//
// Not here: carrying a plan out, and judging whether a node may leave (operation).
// New partitions are placed by package home. Package tuning has the constants.
//
//	plan.go       World, Plan, Finding: the values
//	balance.go    Balance: what each node carries
//	disk.go       Disk: the room of one node
//	state.go      the planner's scratch copy of the cluster
//	node_index.go its nodes by id
//	goals.go      the hard goals: may this replica be there
//	racks.go      spread each partition over the racks, and name those that are not
//	load.go       the kinds of load, and estimates for unmeasured traffic
//	rack_reads.go reads that stay in a rack, whoever leads
//	gauge.go      one kind of load against each node's fair share
//	siblings.go   the counts of one topic, and standbys that stay apart
//	room.go       disks and open files that run out
//	choose.go     the best node for one replica or leadership
//	pressure.go   how loaded the nodes are, for new partitions
//	ranking.go    the goals in order of rank, and how to add one
//	goal_racks.go each partition on as many racks as possible
//	goal_reach.go no leaders where clients cannot connect
//	goal_room.go  no node runs out of disk or files before the others
//	goal_topics.go each topic's replicas and leaders even
//	goal_traffic.go the same bytes in and out on each node
//	goal_dormant.go the same for the last day's traffic that has paused
//	goal_disks.go each disk equally full
//	goal_counts.go the same number of replicas and leaders
//	goal_user_leaders.go the same number of leaders without internal topics
//	goal_light_traffic.go light traffic chooses among the copies
//	goal_heirs.go a failed node's leaders go to many others
//	overlap.go    how much each two nodes have in common
//	sources.go    a saturated cluster copies from all leaders alike
//	balancer.go   one pass over the goals, and what they work with
//	worth.go      whether a goal achieves enough to begin a plan
//	limits.go     what a finished goal leaves to those below it
//	step.go       one change between two nodes, its cost and its undoing
//	level.go      even out one load by single steps
//	sweep.go      the order in which pairs of nodes are tried
//	exchange.go   several steps between two nodes
//	chain.go      steps by way of other nodes
//	rebalance.go  Rebalance: even out all nodes
//	unload.go     Unload: empty a node
//	topic.go      MoveTopic: hand over or relocate one topic
//	resize.go     Resize: give a topic more or fewer replicas
//	heal.go       Heal: raise topics to the replicas they desire
//	part.go       Part: the first moves of a plan
//	explain.go    why each move, and why no other node
//	share.go      why a new node gets less than its share
//	figures.go    the imbalance behind a move, in words
//	sequence.go   which moves go first, and where a bounded plan ends
//	order.go      from changed partitions to ordered moves and findings
package placement
