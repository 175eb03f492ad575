// Package spec reads scenario files: strict YAML in the format scenario/v1,
// checked completely before anything runs.
//
// Invariants: a *Scenario that Parse returned has no unknown key, every
// reference in it resolves to a value of a fitting type, every step uses a known
// verb with its required inputs, and every `until` repeats a read only. Mistakes
// come as Problems, all of them at once, each with file, line, column and, where
// a near word exists, a suggestion.
//
// It does not run anything, and reads no file itself. Only short.go knows verbs by name.
//
// File map:
//
//	cluster.go     the cluster section: brokers, links, disks
//	condition.go   conditions: when, until, expect, refused, guards and criteria
//	curve.go       an input that is a rate over time
//	doc.go         this page
//	expr.go        expressions: compile and evaluate, with github.com/expr-lang/expr
//	expr_check.go  their static types, and the strict operations that take the place of the library's
//	expr_funcs.go  the functions that they may call
//	expr_ops.go    the operations on values
//	expr_text.go   from the text of an expression to the library's syntax tree
//	hints.go       what to tell someone who writes another tool's words, or indents wrongly
//	include.go     groups of steps in files of their own
//	inputs.go      the inputs of a step, and their defaults
//	keys.go        the keys and words of the format
//	limits.go      how large a file may be
//	loop.go        repeat and each
//	meanwhile.go   steps that run beside another, and the guard that they overlapped
//	nodes.go       reading YAML nodes, and noting problems
//	object.go      inputs that have members
//	outcome.go     the outputs that say whether a step did what its verb's name says
//	params.go      parameters, and the table of their values
//	parse.go       a file to a Scenario and its aspects
//	parts.go       scenarios that are made of other scenarios
//	problem.go     mistakes and suggestions
//	scenario.go    Scenario, Aspect, Step, Check; stages and parameters
//	schema.go      the JSON Schema of the format
//	schema_step.go the part of it for steps
//	scope.go       what a name stands for at one place in a file
//	short.go       the short form: the cluster, the topics and the load that start by themselves
//	slips.go       conditions that hold whatever happens
//	step.go        a step, its id, and how long its fault lasts
//	template.go    values that may hold expressions
//	type.go        static types, and types of Go structs
//	type_json.go   JSON Schemas of values
//	value.go       run-time values, formatting, comparison
package spec
