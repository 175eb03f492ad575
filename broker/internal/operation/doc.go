// Package operation drives accepted plans. An operation is a durable object in
// the metadata; this package looks at it and says which commands come next.
// Everything here is a function of its arguments; what is remembered only saves work.
//
// What holds: Step proposes only what metadata.Decide accepts on the same image,
// and each command can be proposed twice without harm. When nothing changed since
// the last step there is nothing to propose, so the metadata log does not grow
// while operations wait. An operation that cannot go on is blocked with a reason
// and goes on by itself when the reason is gone. A dead replica that a move keeps
// does not hold the move up; a dead target ends that move, and the next plan
// finds another.
//
// Not here: judging changes of members (membership), making plans (placement),
// the rules of each stage (metadata), moving
// bytes (replication, dataplane), changing the quorum (quorum, controlplane).
// Operations of the kinds add_node, promote and remove_node are driven by the
// control plane; Step leaves them alone.
//
//	operation.go    Observations and Limits
//	step.go         Step: the next commands of each live operation
//	agenda.go       which moves a step has to visit
//	slots.go        how much copies at the same time
//	combine.go      Combine: the moves of a step share commits
//	move.go         the stages of one move
//	copying.go      how copies go on, and what moves wait for
//	lags.go         Lags: which nodes copy less than producers write
//	slow.go         what becomes of their moves, and of later plans
//	steady.go       the traffic without noise, for plans that have to hold for hours
//	withdrawn.go    moves whose target is taken out of service
//	beside.go       the controller's operations beside others
//	unload.go       how an unload ends, or plans again
//	rebalance.go    how a rebalance of a large cluster goes on
//	rest.go         how other operations go on until their request holds
//	balancing.go    when the controller evens out the nodes by itself
//	balancer.go     Balancer: which imbalance is worth that
//	rebuild.go      the replicas of a node that stays down
//	share.go        one share for brokers that join together, and shares that are owed
//	index.go        Index: the partitions that may need healing or another leader
//	preferred.go    PreferredLeaders: leadership goes back after a restart
//	relief.go       Relief: leadership leaves a node whose disk is full
//	blocked.go      Successions: leadership leaves a stalled log, or a node that its followers do not reach
//	links.go        Links: which nodes can connect to each other
//	pursue.go       Pursue: joining and leaving without a hand
//	outages.go      a new broker's share waits for the end of a short outage
//	preflight.go    Preflight: a request judged before it runs
package operation
