// Package clientload computes a broker's client load: the highest use among its link in, link out, disk time and CPU
// (decision 134).
//
// Invariants:
//
//   - The load is at least 1 while admission holds producers back.
//   - A slower disk, a narrower link or less CPU never lowers the load of the same traffic.
//   - Background work is not load.
//   - A load is known, or has a reason why it is not.
//   - Links are measured only while clients use them, and within a bound that is a part of the clients' own bytes.
//
// Everything is a function of the arguments, and time is one of them. The package does not read counters, send or wait:
// dataplane does.
//
// Files:
//
//	constants.go    every constant, with its unit and reason
//	figure.go       Figure: the load, its resource, or why it is unknown
//	gauge.go        Gauge: from readings of counters to a Figure
//	link.go         the capacity of one direction, and when it is due for a measurement
//	schedule.go     whose turn it is to measure
//	measurement.go  Measurement: filling a link briefly
//	disk.go         Disk: the time that syncs take
package clientload
