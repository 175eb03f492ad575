// Package loadcheck tells an operator what the load of a cluster means: why brokers are busy or full, what a change of
// members would make of it, and whether the brokers that stay can carry it. Everything here is a function of its
// arguments.
//
// What holds: a rebalance is advised only if its plan relieves the broker, and unknown traffic is never taken for none.
//
// Not here: choosing moves (placement), and refusing a change (membership). No finding of this package blocks anything.
//
//	cluster.go   Cluster, and the sums over its nodes
//	traffic.go   uneven brokers, a hot partition, a busy rack, or all brokers busy
//	room.go      a disk that fills beside empty ones, and the limit on replicas
//	removal.go   whether the others can carry the load of nodes that leave
//	capacity.go  the same for traffic, where nodes know their capacity
//	forecast.go  the plan that a join, a replacement or a decommission would lead to
package loadcheck
