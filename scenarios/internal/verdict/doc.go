// Package verdict judges a recorded history. Judge is a pure function, so a
// verdict can be computed again, offline, from the file that a run left.
//
// A history has to be judged as a whole: counting records finds few of the ways
// in which a log can be wrong. Each Check below has a planted anomaly in
// selftest.go that it must catch, and legal histories must raise none.
//
// File map:
//
//	doc.go                 this page
//	verdict.go             checks, findings, Judge
//	index.go               the numbering of sends and offsets, which keeps the checks linear
//	safety.go              what the log and its readers must never show
//	removal.go             which records may be missing from a log, and which belong to another load
//	deletion.go            topics that a step has deleted, which an earlier read judges
//	delivery.go            what consumers with acknowledgements must never see
//	resets.go              offsets that a step has moved, and the deliveries that are due then
//	transactions.go        what transactions that process records must never show
//	liveness.go            gaps, latencies and windows around disturbances
//	attempt_index.go       which sends of a partition concern a window
//	coverage.go            which partitions had traffic when, and the gaps of all loads
//	objective.go           bounds on a load in each window of its life
//	broker_time.go         the time that brokers ran, and that an oracle would have needed
//	share.go               how evenly the producers of a load were served
//	traffic.go             which brokers acknowledged the records of a load
//	fold.go                which records may leave a long history, and the checks of what stands for them
//	legal.go               a generator of legal histories
//	legal_transactions.go  the same with transactions, and a small one to plant anomalies in
//	selftest.go            planted anomalies, and the self-test
//	selftest_liveness.go   stalls that are planted before, in and after a window
package verdict
