// Package practice keeps a throwaway cluster apart from all others, so that a pasted runbook reaches only that one.
//
// A practice has its own directory, ports and file of contexts. It is either started, and then every shell of its user
// finds it, or a shell is bound to it, in which the reader starts the brokers. A line names it by a flag, or by a
// variable of the bound shell, and so fails where there is none.
//
// File map:
//
//	doc.go       this page
//	practice.go  the directory, the ports, the code that binds a shell, and the end
//	started.go   the practice that every shell of its user finds
//	locks.go     which brokers still run, and whose turn it is to start or stop them
//	enter.go     binding one command
//	owner*.go    whose a file is
package practice
