// Package capacity answers how many brokers, how much disk and how much network a load needs, and
// which of them runs out first.
//
// Plan computes and reads nothing. Measure looks at a running cluster for what it needs to know
// beside the load: how much a record takes on disk, and what the brokers have.
//
// Files:
//
//	doc.go      this page
//	plan.go     Plan: from a load, ratios and machines to needs and limits
//	racks.go    what the fullest broker holds where racks bind
//	measure.go  Measure: ratios and machines of a running cluster
package capacity
