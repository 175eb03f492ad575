// Package controlplane is one node's part of the control plane: who the node
// is, how it comes into a cluster and leaves it, the metadata image it follows,
// and, while it leads the metadata quorum, the controller.
//
// What holds:
//   - A data directory belongs to one process, one node and one cluster. What
//     does not fit is refused with advice and its own exit status, before
//     anything is written.
//   - A process takes no part in raft while another process of its node answers. One on an older copy of the
//     data directory does not help to elect a controller that lacks what the node has forgotten.
//   - Forming, admission and removal are sequences of steps of which each can be
//     repeated, and which the controller finishes by itself after a crash
//     between any two.
//   - Commands are decided one after the other on the latest image; those that
//     wait together go into one raft entry.
//   - A caller is told NOT_CONTROLLER only when nothing was written, and
//     OUTCOME_UNKNOWN whenever something may have been.
//   - Liveness uses the monotonic clock. The lease a node believes in ends before
//     the one the controller grants, and rests on proof that the controller led. A silent node is fenced when its lease is
//     out; a node whose process is gone is fenced at once.
//   - The voters never change by themselves, except to finish a removal that was
//     asked for, and to keep the number of voters that was asked for.
//
// What it does not do: it holds no records and serves no client; it decides
// nothing itself (metadata, membership, placement and operation do); it opens no port.
//
// Files:
//
//	peaks.go            the voters' memory of the last day's traffic
//	sizing.go           the number of brokers that the controller wants
//	plane.go            Plane: Config, Start, Close, the view of the node
//	types.go            timing, and errors with exit statuses
//	identity.go         the identity file and the lock of the data directory
//	files.go            files of the data directory that are lost or damaged
//	forming.go          a new cluster from its seed nodes, or of one
//	founding.go         a wiped node that would found a second cluster at a member's address
//	introduction.go     what members tell each other without a controller, and when a node may take part in raft
//	addresses.go        where the other nodes listen
//	duplicate.go        two processes on copies of one data directory
//	restored.go         a data directory that is an older copy
//	witnesses.go        when such a node may vote without a controller
//	streams.go          raft's connections
//	machine.go          the metadata image and its listeners
//	digests.go          the digests of the latest images, by raft index
//	compare.go          asking the members for theirs
//	fork.go             a node whose metadata differs from the majority's stops serving
//	heal.go             it takes the majority's snapshot
//	report_news.go      the sizes of this node's replicas that the controller does not have yet
//	attend.go           registration and heartbeats of a node
//	cues.go             heartbeats that do not wait for their tick
//	level.go            raising the format level of a cluster that is older than this build serves
//	report_pace.go      large reports must not make heartbeats late
//	lease.go            the lease of a node, and the proof of leadership that it rests on
//	latency.go          longer waits and leases where links are slow
//	ask.go              calling the controller from any node
//	trust.go            what other nodes may send, and which of them are believed
//	controller_term.go  becoming, being and ceasing to be the controller
//	decide.go           the controller's queue of commands
//	isr_log.go          the log lines about ISRs that shrink and grow
//	reach.go            links that fail in one direction, and a controller that nobody reaches
//	links.go            giving the controller role to a voter that reaches more nodes
//	liveness.go         contacts, probes, fencing and unfencing
//	departed.go         the controller forgets removed nodes
//	lifelines.go        the proof that a process has exited, without which a fence waits for the lease
//	vacancy.go          an election at once when the controller's process is gone
//	reconcile.go        operations, healing and unfinished membership
//	preference.go       handing leadership back to preferred leaders
//	blocked.go          replacing leaders that are stalled or isolated, and probing the links between replicas
//	upkeep.go           what that loop keeps between its rounds
//	balancing.go        rebalances that the controller begins when nodes have become uneven
//	share.go            the rebalance for nodes that have joined
//	rebuild.go          the replicas of a node that stays down
//	listeners.go        nodes that clients cannot reach
//	admission.go        adding a node
//	shown_traffic.go    the traffic that a confirmed plan is made on
//	pressures.go        how loaded the nodes are, for new partitions
//	replacement.go      adding a node in the place of another
//	join.go             a node that asks to be let in by itself
//	waiting.go          nodes that wait to be added say so
//	certificates.go     certificates of nodes: making, fetching and renewing them
//	renewal.go          a certificate that expired while its node was off
//	signer.go           the key of the cluster's CA, which the voters have
//	lineage.go          following the cluster when it was recovered
//	succession.go       recovering the cluster when its quorum is lost for ever
//	securing.go         from a cluster without TLS to one with it, and from one CA to the next
//	clients.go          asking a node that leaves for its clients
//	store.go            the remote store: checks before a node leaves, and the backlog of uploads
//	backlog.go          a metadata log that grows, for health
//	pursue.go           bringing nodes to their goals: joining and leaving without a hand
//	membership.go       promoting, demoting, removing, transferring
//	storing.go          a member counts for the quorum only while it stores entries
//	requests.go         plans and operations on request
//	observations.go     sizes and progress, from the reports of the nodes
//	slow_nodes.go       nodes that are too slow for their moves
//	evidence.go         what is known of the nodes, and the gates before activation and promotion
//	store_wait.go       commands that need a remote store which has not answered yet
//	traffic.go          samples of traffic, from the nodes to the controller's ledger
//	stages.go           onboarding and scale-in, one step at a time
//	plant_*.go          bugs for the simulators to catch, each behind its build tag
package controlplane
