// Package report renders the record and the events of a run (package runfile) for a terminal, Markdown,
// JUnit and HTML. Renderings are functions of the record alone, so they can be made
// again from a run's directory.
//
// File map:
//
//	doc.go       this page
//	terminal.go  progress and tables on a terminal
//	screen.go    the one screen with which a run ends on a terminal
//	view.go      View: what the live view shows, as lines
//	live.go      Live: the view on a terminal
//	html.go      report.html, from page.tmpl, page.css and page.js
//	account.go   what the evidence shows: verdicts on programs, violations, the timeline
//	logs.go      the brokers' logs at the moment of a violation
//	timeline.go  the timeline in report.html
//	moments.go   what can be selected on it: steps, faults and violations
//	gaps.go      the produce gap of a moment
//	leaders.go   the leaders of a moment, and over time
//	page_log.go  the lines of the brokers' logs that the page has
//	opening.go   the verdict, timeline and violations as text and Markdown
//	bugs.go      a program's bugs, each with its cause, its mend and an example
//	program_view.go  ister test on a terminal
//	charts.go    plots over time, bars
//	traffic.go   what clients saw: over the run, and around each disturbance
//	by_broker.go  the traffic of each broker over the run
//	objective.go  the load, the brokers and the latency of each load.objective
//	balance.go   leaders, replicas and moves: before, after and over time
//	excerpt.go   the history around violations, and sends of unknown outcome
//	ndjson.go    progress as lines of JSON
//	figures.go   the figures at the top of a report
//	suite.go     the reports of a suite, with suite.tmpl
//	grid.go      a suite as scenarios by setups
//	parts.go     the result and the figures of one aspect, for its row there
//	reasons.go   each failure as one sentence
//	files.go     junit.xml and summary.md
package report
