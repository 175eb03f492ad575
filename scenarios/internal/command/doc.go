// Package command is the command that runs scenarios: `scenario`, which is also `ister scenario`.
//
// File map:
//
//	doc.go              this page
//	load.go             finding a scenario by name or path
//	command.go          the command tree, flags, exit codes
//	runner.go           what the commands do, for programs
//	authoring.go        verbs in few words, and what a scenario does outside its cluster
//	completing.go       words for a shell's completion
//	attaching.go        the flags of a cluster that runs already
//	kubernetes.go       the flags of the setup kubernetes, and its command for pods
//	running.go          run
//	running_help.go  the flags of run, in groups
//	suite_plan.go       the cells of a command with several runs
//	suite.go            running them
//	explore.go          explore: its flags, and what it prints
//	explore_host.go     its runs and files
//	client.go           run --client
//	prove.go            prove: delivery-check as people type it
//	apptest*.go         ister test: what it runs and prints
//	runs.go             runs
//	ending.go           stop, clean
//	interrupts.go       signals
//	detached.go         supervisors, watch
//	pausing.go          step, resume, runs that pause
//	layout.go           text within its columns
//	listing.go          list, show, plan
//	own.go              the scenarios of the user's repository
//	reporting.go        report
//	doctor.go           doctor
//	verifying.go        verify
//	table.go            table
//	table_figures.go    its builds and ratios
//	lint.go             lint
//	lint_sarif.go       its findings for code scanning
//	schema.go           the JSON Schema of scenario files
//	skills.go           skills gen, check, install
//	skills_try.go       skills try: what is typed by hand
//	matrix.go           matrix
//	new.go              new
//	new_like.go         new --like
//	reference_verbs.go  docs/reference/verbs.md
package command
