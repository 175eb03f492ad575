// Package adminapi serves the admin API of one node: ister.admin.v1 by Connect,
// gRPC, gRPC-Web and HTTP+JSON on one port, and beside it GET /healthz, /readyz,
// /metrics, /ister/node and /debug/pprof/.
//
// Invariants:
//
//   - Any node answers. What needs the controller is sent on to it, once: a
//     request that was sent on and meets a node that is not the controller is
//     refused with NOT_CONTROLLER, so that it cannot go in circles.
//   - A request waits a bounded time while there is no controller, and is then
//     refused with NO_CONTROLLER, having changed nothing.
//   - A call whose answer was lost is repeated only where the API declares the
//     method idempotent or free of side effects; otherwise the caller is told
//     OUTCOME_UNKNOWN.
//   - A change with a request id has its effect once, and every repetition gets the first result.
//   - Once authorization is on, every method needs a permission, and so has one. Only a
//     login or a certificate says who asks; a node that sends a request on adds no
//     rights to it.
//   - No method does or shows what Kafka's API would refuse or hide from the same caller.
//   - A dry run decides with the code of the run itself and writes nothing.
//
// It does not plan, decide or store anything: that is the Backend's, which node
// implements from the planes.
//
// File map:
//
//	backend.go        what the node has to offer
//	handler.go        Handler, NewServer, the plain HTTP paths
//	host.go           CheckHost: requests that name another host are refused
//	login.go          who asks
//	permissions.go    what each method needs
//	further_needs.go  what some need beside that, as Kafka's APIs for the same work do
//	viewer.go         a caller's rights, and the report of its denials
//	conceal.go        what answers tell in passing: configs, sizes, other topics
//	conceal_names.go  the names of hidden topics in moves and findings
//	audit.go          who asked for which change
//	request_id.go     a change with a request id happens once
//	receipts.go       how a handler leaves a receipt with its effect
//	resumption.go     when an attempt may go on with the plan of an earlier one
//	receipt_box.go    what a receipt holds, and its encryption
//	access.go         AccessService
//	access_rules.go   its ACLs: what was meant, and what never matches
//	body.go           requests within their memory
//	forward.go        sending requests on to the controller
//	errors.go         refusals and faults as Connect errors
//	codec.go          JSON with the field names of the .proto files
//	convert.go        metadata as messages
//	advice.go         advice as messages
//	cluster.go        ClusterService
//	health.go         HealthService, which needs no controller
//	joining.go        join tokens and voters of ClusterService
//	balancing.go      when the cluster rebalances by itself
//	decommission.go   nodes on their way out
//	tls.go            TLS and certificates of ClusterService
//	upgrade.go        format levels of ClusterService
//	broker_config.go  settings that change while brokers run
//	settings.go       settings of this node, and what it logs
//	profiles.go       Go profiles and execution traces
//	scaling.go        ScalingService
//	brokers.go        BrokersService
//	topics.go         TopicsService and NamespacesService
//	recover.go        RecoverCluster
//	salvage.go        what this node holds, for a backup without a quorum
//	strangers.go      callers on other machines, while authorization is off
//	compaction.go     HoldCompaction, ReleaseCompaction
//	coordinated.go    which node lists the groups and the transactional ids
//	standby.go        FollowTopic, GetStandby
//	promotion.go      PromoteTopic, and when it is refused
//	topics_change.go  SetReplication, DeleteRecords, RecoverTopic
//	topics_plans.go   the last two for a request that may be repeated
//	groups.go         GroupsService, which needs no controller
//	groups_plans.go   whether a repeated reset or deletion may still act
//	groups_reset.go   the topics and partitions of a reset
//	transactions.go   transactions
//	verify.go         VerifyReplicas
//	verify_store.go   its wait for the audit of the remote store
//	verify_metadata.go its comparison of the brokers' metadata
//	store.go          what answers say of the remote store
//	store_service.go  listing a remote store, restoring topics from it, replacing it
//	moves.go          moves under way, and how fast they may be
//	operations.go     OperationsService, and plans and moves as messages
//	operation_bytes.go the sums of a long plan, kept between polls
//	operation_pace.go the present rate of an operation, and its time left
//	operations_start.go  what the methods that start an operation share
//
// A further command goes into a file named for its family, which needs no entry here:
// cluster_*.go, brokers_*.go or topics_*.go.
package adminapi
