// Package registry is the state of the schema registry and its rules, which are those of Confluent's. Decide answers a
// command with records, and Apply is the only thing that changes a State. Neither has a clock or does I/O.
//
// Invariants:
//
//   - The next id only grows, and has a record of its own. So no id is given twice, whatever was deleted. Only an
//     import can name an id again, once its schema is gone.
//   - A schema is kept while a version has it, also a soft-deleted one. So is every version that it refers to.
//   - Only the last record of a key counts, and keys may come in any order.
//   - Values that a State points to never change, so a Clone shares them and can be read while the original moves on.
//   - A change costs the logarithm of the registry's size, and otherwise grows only with the versions of its subject.
//
// It does not parse or compare schemas (internal/schema), know who asks (rest), or store anything (coordinator).
//
// Files:
//
//	state.go     State, and what it consists of
//	table.go     the tables that it is kept in
//	tree.go      the trees below the tables
//	records.go   the records of the log; Apply
//	errors.go    Error: refusals with Confluent's codes
//	parse.go     schemas with their references, parsed
//	read.go      look-ups and the check of compatibility
//	find.go      the version that has a client's schema
//	command.go   Command, Decide
//	register.go  new versions
//	delete.go    soft and permanent deletion
//	settings.go  compatibility levels and modes
//	import.go    export and import
//	loss.go      ids after an accepted loss of records, or a restore from the remote store
//	foreign.go   records that were written with the ids of another registry
//	validate.go  which records a topic takes
package registry
