// Package cli is `ister admin`: the admin commands over admin/client.
//
// Invariants:
//
//   - Results go to standard output, errors and progress to standard error, and
//     the exit status says what kind of answer it was (exit.go).
//   - --output json and yaml print the messages of the API with the field names
//     of their .proto files; 64-bit numbers are strings in them. Errors are JSON
//     then too, and there are no progress lines.
//   - A table fits 100 columns, unless that would cut a figure. Nothing is coloured.
//
// It decides nothing about the cluster: a check that only the CLI made would be
// one that other callers lack.
//
// File map:
//
//	command.go        NewCommand, the global flags, what every command shares
//	operation.go      the commands of the operations in package ops, and how to add to their rendering
//	operation_inputs.go  their arguments and flags
//	execute.go        Execute, unknown flags and arguments with a suggestion
//	aliases.go        what users of rpk type: ls, singular nouns, shorthands
//	several.go        commands that take several topics or groups, and --if-exists
//	exit.go           exit statuses
//	errors.go         errors as text and as JSON
//	flags.go          flag values: ids, choices, settings
//	output.go         JSON, YAML and words
//	table.go          tables
//	progress.go       waiting with progress
//	plan.go           plans, operations and moves as text
//	context.go        context ...: stored clusters and logins
//	context_note.go   naming the context whose cluster a command changes
//	login.go          login, logout
//	access.go         access ..., acls ..., audit
//	users.go          users ..., roles ..., tokens ...
//	quotas.go         quotas ...
//	cluster.go        cluster ...
//	joining.go        cluster join-tokens ..., cluster voters ...
//	balancing.go      cluster balancing
//	decommission.go   cluster decommission
//	scaling.go        brokers add, replace and remove
//	advice.go         commands in texts, so that they can be typed
//	watch.go          --watch
//	broker_config.go  config set and unset
//	settings.go       log-level, config list, and questions to each broker
//	top.go            top
//	recover.go        cluster recover
//	tls.go            cluster tls ...
//	preflight.go      cluster preflight ...
//	onboarding.go     cluster onboarding ...
//	store.go          what commands print of the remote store
//	store_commands.go store: list, restore, purge, replace
//	scalein.go        cluster scale-in ...
//	voters.go         --accept-fewer-voters
//	upgrade.go        cluster upgrade ...
//	health.go         cluster health
//	moves.go          cluster moves, cluster moves throttle, and why moves are planned
//	verify.go         verify
//	backup.go         backup: create, list, verify, restore
//	backup_schedule.go  backup schedule
//	backup_store.go   the backup location that a command names
//	brokers.go        brokers ...
//	capacity.go       capacity plan
//	wanted.go         the wanted number of brokers, in capacity plan and brokers balance
//	topics.go         topics ..., namespaces ...
//	topics_standby.go topics create --follow, standby and promote
//	topics_change.go  topics set-replication, delete-records and recover
//	topics_settings.go  topics settings
//	topics_alter.go   topics alter, topics add-partitions
//	groups.go         groups ...
//	records.go        produce and consume: the topic, and who has it
//	records_kafka.go  the same without a controller, or without the admin API
//	records_schemas.go  keys and values decoded and encoded by a schema registry
//	produce_input.go  lines, layouts and JSON as records
//	produce_delivery.go  which records were acknowledged
//	produce.go        records from the input to a topic
//	consume.go        records of a topic to the output
//	perf.go           perf: load on any Kafka cluster, and its figures
//	kafka*.go         kafka ...: rebalance and decommission on Apache Kafka, and their proof
//	schemas.go        schemas ...
//	schemas_export.go schemas export
//	schemas_import.go schemas import
//	schemas_import_plan.go what an import leaves out, and what differs afterwards
//	transactions.go   transactions
//	complete.go       shell completion of names and ids
//
// A further command goes into a file named for its family, which needs no entry here:
// cluster_*.go, brokers_*.go or topics_*.go.
package cli
