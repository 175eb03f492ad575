// Package histories draws what operators do to clusters of real nodes, and judges it by a model.
//
// A seed gives a set of features (steps.go), a cluster of 1 to 7 brokers, and a sequence of steps. The operator types
// the commands of the real CLI, which runs in the same process, on the network and the virtual time of package
// realnode. Clients write, commit and ask for offsets meanwhile, and the applications of the seed's features live
// across steps. Steps overlap: an outage, a slowdown or a damaged file lasts for the steps that follow it, and a long
// step takes light ones in its middle.
//
// The model (model.go) holds a claim for each record: pending, required, awaited or released. Only a command or a
// setting that says so beforehand releases a record (effects.go, reconcile.go). Now and then, and in the end, all
// faults end, the operator does what `cluster health` advises until it is green, and everything that can be read is
// compared.
//
// Invariants by name:
//
//	acked-kept          every required record and every topic is there
//	two-copies          no record or commit is acknowledged with one copy, unless the topic or a cluster of one says so
//	deleted-gone        no deleted record, key or topic returns, and the earliest offset never goes back
//	only-written        nothing is read that nobody wrote there, that was aborted, or that a standby has to hold back
//	written-once        a batch that is sent again keeps its offsets, and no log forgets an idempotent producer
//	transactions-whole  a transaction is read whole or not at all, with its offsets, also out of a backup
//	one-owner           a group takes no commit of an epoch once it has one of a later epoch
//	accepted-once       a share group gets every record, and none again that it has accepted
//	published-in-order  MQTT messages are acknowledged in order, and stored in order within a partition
//	offsets-monotone    no broker gives an offset below what a client was told before
//	positions-monotone  a group does not go back, unless a command moves it
//	lag-true            a group's lag has no deleted records
//	meaning-kept        a copy has the ACLs of its original, and the ids in its records mean no other schemas
//	twin-equal          Fetch, ListOffsets and OffsetForLeaderEpoch answer as a plain list of the records does
//	health-true         while health is green, every partition takes writes and can be read, store and metadata agree
//	                    in both directions, and replicas and voters are spread over the racks
//	health-warns        health is not green while a partition refuses writes, or its only replica lacks records
//	writes-resume       with most voters and min ISR up, however slow, a partition takes a write within a bound
//	controller-comes    with most voters up, however slow, one becomes the controller within a bound
//	stalls-harmless     short stalls, and long ones of all brokers together, cause no election and change no ISR
//	others-unharmed     neither a flood of one topic nor one limping follower holds up other writes
//	damage-repaired     a damaged replica is made whole from another, without a command that accepts a loss
//	advice-works        what health or a refusal advises can be done, and ends in green
//	said-beforehand     a command that leaves fewer than three voters says so
//	backup-made         a sound cluster can be backed up, whatever the operator does meanwhile
//	no-change-missed    a data plane is where a full pass over the metadata would bring it
//	no-fault            no command that only reads ends with a fault
//
// A new command needs a step or a line in excusedCommands, and an effect if it can take records away. A new setting is
// drawn by itself if it has a default or a list of values. Tests fail otherwise.
//
// Files:
//
//	history.go       Run, and the turns of the operator and the clients
//	site.go          clusters, their machines and outages
//	model.go         records, claims, logs and topics
//	reconcile.go     what the model takes from the metadata
//	effects.go       what it takes from commands
//	commands.go      typing a command
//	advice.go        following the advice of refusals and of health
//	limits.go        chunks and plans that are small enough to overflow
//	traffic.go       the clients that every history has
//	producers.go     idempotent producers, which send batches again
//	applications.go  the lives of the clients in the next five files
//	transactions.go  transactional producers
//	readers.go       consumers, with client.rack
//	members.go       members of a consumer group
//	shares.go        members of a share group
//	mqtt.go          MQTT devices
//	read.go          reading a partition
//	check.go         comparing records, positions and schemas with the model
//	check_apis.go    comparing the other read APIs with the records
//	check_transactions.go  what is known of each transaction, and whether it is whole
//	check_copies.go  how many copies an acknowledgement needs
//	check_health.go  what green health promises
//	check_writes.go  what a cluster owes while faults last
//	files.go         losing, cutting and flipping files
//	steps.go         features, and drawing steps
//	steps_*.go       the steps, by family
//	coverage.go      what the histories have exercised
//
// `make sim-histories` runs seeds, and `make sim-node HISTORY=1 SEED=7` takes away the steps that a failure does not
// need. docs/decisions/0039 and 0073 say what the model leaves out.
package histories
