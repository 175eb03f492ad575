// Package userinput reads what people type and save: sizes, rates, durations, times, booleans, numbers, text files and
// YAML. Every flag, environment variable, setting and tool argument goes through it, so a value means the same
// everywhere.
//
// A value is read as it was meant or refused with the cause. Where two readings are plausible, as in 1,5GB or
// 01/02/2026, nothing is guessed. An error says what was expected, and leaves it to the caller to say what the value
// was and where it came from. Files that Ister writes for itself do not belong here: they are read exactly.
//
// Files:
//
//	number.go    whole and decimal numbers, booleans
//	size.go      sizes and rates in bytes
//	duration.go  durations
//	time.go      dates and times
//	position.go  places in a log: offsets, ages and times
//	kafka.go     values of topic and group settings
//	text.go      text files and streams: encodings, line ends, limits
//	jwt.go       which tokens are JWTs
//	placeholder.go  secrets that a tool has failed to put in
//	yaml.go      YAML documents, with aliases and merge keys expanded
//	flags.go     makes the typed flags of a command tree use these parsers
package userinput
