// Package verb holds what a scenario's steps can do. A verb has typed inputs and
// outputs (structs whose tags are their schema), a sentence of documentation, a
// risk, and the command that a person would type instead.
//
// Verbs reach the cluster through admin/client and Kafka clients, and its
// processes through the setup. They judge nothing: they return what they saw.
//
// File map:
//
//	doc.go           this page
//	verb.go          Verb, the registry, rendering of commands
//	operation.go  the verbs that follow from the operations of admin/ops
//	outcome.go       whether a step did what its verb's name says, and why it was refused
//	commandline.go  lists, loops and variants in the command of a verb
//	env.go           what a verb works on, and its parts
//	env_cluster.go   the part that knows and reaches the brokers
//	env_traffic.go   the part with the loads and their readers
//	meanwhile.go     steps side by side: when a verb has its effect, and taking turns at the setup
//	owned.go         state that a family of verbs keeps for a run
//	access.go        access.*: authorization, and who may do what
//	access_misuse.go access.misuse, access.password
//	access_certificates.go access.intrude, access.renew
//	cluster.go       cluster.*: forming, membership, status
//	status_poll.go   waits for a status of the cluster
//	broker.go        broker.*, brokers.*: draining, balance
//	processes.go     broker.start, broker.stop, broker.kill, broker.restart
//	exits.go         brokers that end, crash or restart although no verb asked for it
//	exits_log.go     what a broker's log says of its end
//	exits_remote.go  the same for brokers whose processes cannot be watched
//	forks.go         whether the brokers agree on the metadata
//	exits_frozen.go  brokers that run and answer nothing
//	hand_line.go     what can be told from the text of a shell command
//	timetable.go     when steps and clients began, and which windows were measured
//	census.go        where the partitions of the users' topics are, and which are offline
//	aim.go           the partitions that a step is aimed at
//	changes_book.go  which changes are the run's, and which of them were cancelled or have failed
//	changes.go       waiting until the cluster has finished what the run began
//	roles.go         roles in place of the names of brokers, and Resolve
//	roles_lookup.go  which broker has a role now
//	roles_block.go   the broker that a role means in the block of a fault
//	stranded.go      partitions that no time would bring back
//	look.go          where logs start before a step that may remove records
//	deletion.go      steps that delete topics or records under the run's clients
//	groups_reset.go  steps that reset or delete the offsets of the run's groups
//	domains.go       the values that outputs of text can have
//	settings.go      how brokers get settings and racks
//	settings_check.go which settings and flags there are, for lint
//	inputs_check.go  what a step needs and risks by its inputs, and their lint
//	admin.go         admin: any command of ister admin
//	admin_line.go    such a command, taken apart
//	admin_risk.go    its risk, and what a step may not run
//	stages.go        cluster.preflight, onboarding and scale-in: by stages
//	scaling.go       broker.join, cluster.decommission: without a hand
//	follow.go        cluster.follow: reads the wanted number, and has a scaler follow it
//	follow_join.go   the scaler that starts and decommissions brokers
//	follow_pods.go   the scaler that sets the number of pods
//	follow_hpa.go    the formula of the Kubernetes HPA
//	follow_record.go the outputs of cluster.follow
//	app*.go          app.*: the user's own program, fed, disturbed and judged
//	protocol.go      protocol.*: faults in front of the user's program, at moments of the Kafka protocol
//	applications.go  clients that run during a restore
//	backup.go        backup.*, broker.wipe, groups.position: the worst day, and after it
//	gateways.go      cluster.gateways: the ports for the schema registry, HTTP and MQTT
//	schemas.go       schemas.*: clients of the schema registry, and their verdict
//	replicas.go      cluster.racks, replicas.*: on which racks replicas are, and whether they hold the same
//	recovery.go      cluster.recover, cluster.roll
//	topic.go         topic.*
//	topic_inputs.go  the inputs that name topics
//	topic_known.go   waiting until brokers know a new topic
//	order.go  which verbs need an earlier one, for lint
//	standby.go       standby.*: a topic that follows another one, and takes its place
//	apachekafka.go   kafka.*: a real Apache Kafka beside the cluster
//	switchover.go    clients.*: applications that stop in Apache Kafka and go on in the cluster
//	reach.go         topics that have a leader on every broker
//	mirror.go        topics that are like those of the cluster's owner, and get such traffic
//	kafka.go         topics and brokers of a cluster without the admin API
//	hand.go          hand.run: a command of the cluster's own tools
//	hand_traffic.go  how the loads fare, in a file for that command
//	partitions.go    partitions.*: the topics of the cluster's owner, before and after
//	load.go          load.*: traffic, and its verdict
//	load_wait.go     load.wait, and the errors that a producer has met
//	load_refused.go  waits that refused sends explain
//	load_shapes.go   the rate, the record size and the stored bytes of each topic of a load
//	load_objective.go load.objective: bounds on a load in each window of its life
//	broker_counts.go how many brokers ran when, for that verb
//	load_rate.go     load.rate: a spike
//	load_traffic.go  load.traffic: throughput, and its shares by broker
//	bandwidth.go     cluster.bandwidth: a limited link for each broker
//	load_fold.go     keeps the history of a long load short
//	load_names.go    which load a step means
//	load_topics.go   the topics of a load, and steps that change them
//	fill.go          load.fill: much data, quickly
//	store.go         store.start, store.stop, store.slow: the remote store of tiered topics, and its faults
//	tiers.go         store.status, store.wait, store.read: what is in that store, and what on disk
//	copied.go        replicas.copied: what moves cost
//	metric.go        brokers.metric
//	window.go        the time of a disturbance, and waiting until it can be measured
//	login.go         the user as whom clients log in
//	groups.go        groups.*: consumer groups that read a load
//	queue.go         queue.*: a share group that works through a load
//	groups_delay.go  how long a new group waits for members
//	groups_pause.go  groups.pause, groups.resume
//	groups_rebalance.go groups.rebalance
//	transactions.go  transactions.*: processors that read a load and write in transactions
//	fault.go         the faults that last, and how one of them ends
//	fault_network.go network.*
//	fault_disk.go    disk.*
//	fault_freeze.go  broker.pause, broker.slow
//	fault_syncs.go   disk.slow
//	fault_connections.go connections.*
//	damage.go        replica.damage
//	pick.go          broker.pick, cluster.in_sync, run.wait
//	epochs.go        epochs.*: who leads, as every broker tells it
//	chaos.go         chaos.kill
//	soak.go          chaos.soak: windows of load that are judged and given up
//	soak_mix.go      what a soak does to the cluster, and what brokers use
//	capture.go       capture.state
//	message.go       message.*: records written and read step by step, and judged
//	offsets.go       offsets.*: what a topic's partitions answer about offsets
//	pods.go          brokers that are pods
//	metadata.go      metadata.compare, namespace.*, topic.delete
//	probe.go         broker.probe, admin.read: does everything answer
//	whole.go         cluster.stop, cluster.kill, cluster.restart: every broker
//	mistake.go       broker.mistake: starts that must be refused
//	health.go        cluster.health
//	connections_verify.go connections.verify: whether a broker hangs up on new clients
//	health_verify.go health.verify: whether health tells the truth
//	explain.go       why a load stands still
//	upgrade.go       two builds of the broker, and brokers that go from one to the other
package verb
