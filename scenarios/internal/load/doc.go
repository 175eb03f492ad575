// Package load is what real clients do to a cluster during a run: a
// producer that sends at a given rate, a reader that follows it, and a fresh
// reader at the end. Everything goes into a history.
//
// A load owns its goroutines and clients; Stop or Close ends them.
//
// File map:
//
//	doc.go          this page
//	load.go         Config, Load, sending
//	sender.go       giving records to the client when they are due
//	stored.go       records that are written before the load begins
//	probe.go        records out of turn, for a wait on quiet topics
//	rate.go         when records are due, and changing the rate
//	owed.go         partitions that get another record before the load stops
//	partitions.go   what each partition has acknowledged, and partitions that are added
//	errors.go       the errors that the producer has met
//	fill.go         large records, as fast as they are acknowledged
//	client.go       options of the Kafka clients
//	silence.go      leaving a broker alone after it has let a request time out
//	settings.go     settings of the producer by Kafka's names
//	deletion.go     going on without a topic that a step deletes
//	removal.go      records that leave the log before a queue or transactions have finished them
//	crowd.go        several producers that share a load
//	driver.go       a producer and a reader in another language
//	gateway.go      a producer that speaks another protocol
//	mqtt.go         devices that publish with MQTT
//	read.go         the following reader and the complete read
//	retention.go    why records may be missing at the start of a log
//	look.go         where logs start before a step that may remove records
//	drain.go        reading up to the high watermarks, while retention deletes
//	read_steady.go  a complete read that takes as long as records come
//	coordinator.go  finding a group's next coordinator
//	group.go        consumer groups that read a load
//	group_offsets.go reading their committed offsets back
//	group_pause.go  members that take records slowly, or not at all
//	group_rebalance.go a rebalance that lasts until a fault has hit
//	group_share.go  the same for share groups
//	http.go         calls of the HTTP port, and a producer that uses them
//	queue.go        a share group whose workers use Kafka and HTTP
//	queue_ledger.go what they do with each record, and its judgement
//	transfers.go    processors that read a load and write in transactions
//	move.go         stopping all of these, and going on in another cluster
//	payload.go      what a record holds
//	stream.go       records that a scenario writes step by step
//	stream_read.go  reading them, at once or bit by bit
//	repeat.go       a producer that sends its numbered batches again
package load
