// Package promises tests this source against the binaries of earlier releases, which it builds from git: their data
// directories, backups and runs must open whole, and what scripts and agents call must still be there. The tests need
// the repository's history and the tag promises; `make promises` runs them. They see a cluster only as clients do.
package promises
