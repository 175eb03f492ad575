// Package console is the page that people open at /ui of a broker's admin port: how
// the cluster is, what it does, and everything that the admin API can change.
//
// Invariants:
//
//   - The page changes the cluster only through the admin API, with the same plans,
//     fences and refusals as the command line, and shows the command that it equals.
//     It reads and writes records as a Kafka client that is logged in as its user.
//   - What could not be read is shown as not known, never as zero. What is old is shown as
//     old, and so every request has a deadline. A lost answer is an unknown outcome.
//   - Different bytes look different. Nothing of one user is left for the next.
//   - The page is plain files within the binary. It loads nothing from elsewhere,
//     and no other page may frame it.
//
// File map:
//
//	doc.go      this page
//	console.go  Handler: the files, and who may ask for what
//	state.go    GET /ui/state: the cluster as the page polls it
//	session.go  logging in and out, a new password, and the caller's rights towards the cluster
//	rights.go   GET /ui/rights: what the caller may do with one topic or group
//	share.go    GET /ui/share: whether a new broker has got its share
//	records.go  GET /ui/records: a page of a topic's records, or of those that a search finds
//	produce.go  POST /ui/records: one record more
//	schemas.go  GET and POST /ui/schemas: the schema registry, with the caller's rights
//	position.go GET /ui/reset-target: an offset or a time that somebody typed
//	page/        the page itself: HTML, CSS and JavaScript modules
package console
