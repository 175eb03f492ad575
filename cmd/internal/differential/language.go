package main

// This file describes the language of the probes, and how the table of differences names them.
//
// # Scripts (`probes/*.txt`)
//
//   - `api Api 3-12 fields`: the versions that are probed, and the fields that its requests have by default
//   - `== name [once] [Api/4+]`: a sequence; `once`: only the pass `hi`
//   - `name: [@conn] Api[/versions] fields options`: a probe; versions are `4`, `4+`, `4-9`, or `*` for each
//   - `. Api ...`, `& Api ...`, `name: await`: not compared; sent without waiting; the connection's next answer
//   - `topic t 2 key=value`, `let x text`, `sleep ms`: preparation
//   - `for %x in a b` ... `end`: repetition
//   - `def name` ... `end`, `use name a b`: a macro, also for later scripts; arguments are `%1`, and `%*2` for the rest
//
// Fields have the names of franz-go's `kmsg`: `Acks:1`, `Groups:[$g]`, `t/0{FetchOffset:3}` for a partition of topic
// `$t`, `Records:{N:3}` for a batch (`batch.go`). A variable that was not set is a name that only this sequence uses. A
// connection with a name such as `@127.0.0.9` comes from that address, which macOS needs as an alias of `lo0`.
// Sequences run side by side, so none may change what another sees.
//
// The options:
//
//   - `>v=Field`: sets `$v` to the first such field of the answer
//   - `=text`, `~text`: compares only the paths that contain the text, and error codes; leaves them out
//   - `^`: compares only the sequence's own elements of lists
//   - `?text`: asks again until the answer contains the text, for 45 s at most
//
// # The last column of the table
//
// Each code span has probes, and then the fields in which they may differ: `metadata/{by-id,all} Topics*.IsInternal`.
//
//   - `*` is any text and `{a,b}` is each of these. Without `@pass`, every pass is meant.
//   - A field is the end of a path. `Field=value` allows only that value of Ister's, and `Field=` only its absence.
//   - `ErrorCode` and `outcome` need a value. They also cover the fields beside them that only one answer has.
//   - Each alternative of probes and of fields must explain a difference, unless the span begins with `sometimes`.
//   - A difference that no probe can show has `none`.
