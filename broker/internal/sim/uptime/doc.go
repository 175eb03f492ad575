// Package uptime tests that a cluster which is never restarted levels off. Three whole nodes run in virtual time, with
// their logs in real files. Each round does once what clients and operators do for ever, under new names. What the
// nodes hold after n rounds is compared with what they hold after 10 n. `make sim-uptime` runs it, and
// docs/operate/uptime.md has the figures.
//
// Idle nodes cost CPU time too, so a round takes a minute, and the settings that default to days are set to minutes.
// Times that are constants keep their length. Raft's log is in memory: package quorum tests that its store levels off.
package uptime
