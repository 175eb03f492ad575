// Package runfile is the one reader and writer of the files by which others follow a run: its record (run.json), its
// events (events.ndjson), its state (state.json) and the orders for its pauses. All are published formats.
//
// A runner writes events first, then the record, then the state. So whoever reads them in the opposite order has all
// that led to what is called paused or ended.
package runfile
