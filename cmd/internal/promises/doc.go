// Package promises tests this source against the last release, which it builds from git: what that release's manual
// shows must still be there, and a cluster must upgrade from it and roll back. Data directories, backups and runs of
// every format level must open whole. The tests need the repository's history and the tag promises; `make promises`
// runs them. They see a cluster only as clients do.
package promises
