// Package schema knows the three formats of a schema registry: Avro, Protobuf and JSON Schema. It parses and prints
// schemas and decides their compatibility as Confluent's registry does, and it validates, decodes and encodes payloads.
//
// It does no I/O: the caller looks up references, and a $ref or an import that is not among them is an error. Schemas
// and payloads come from clients, so all work has a bound on size, depth and steps, beyond which the answer is no.
//
//	schema.go                    Parse, the limits, and the wire format
//	compatibility.go             levels, messages, and the comparison of two graphs of types
//	meaning.go                   changes of meaning: Avro's logical types, and annotations
//	jsontree.go                  JSON that keeps the order of members
//	ids.go                       which numbers in records may be schema ids
//	subject.go                   which names a subject can have
//	guess.go                     the format of a text that does not name it
//	avro.go                      Avro: the parser
//	avro_print.go                its stored and normalized texts
//	avro_compatibility.go        its rules of resolution
//	avro_aliases.go              how a reader's aliases rename a writer
//	avro_default.go              which defaults a reader can use
//	avro_decode.go               its binary encoding, validated or printed as JSON
//	avro_encode.go               JSON to its binary encoding
//	avro_logical.go              logical types as people write them, and UUIDs
//	avro_decimal.go              decimals
//	avro_time.go                 dates, times and durations
//	protobuf.go                  Protobuf: parsing and linking of texts and descriptors
//	protobuf_builtin.go          the imports that need no reference
//	protobuf_print.go            descriptors as text
//	protobuf_maps.go             the names of the entries of maps
//	protobuf_options.go          options as text
//	protobuf_compatibility.go    its rules of compatibility
//	protobuf_meaning.go          its rules for values that would read as others
//	protobuf_payload.go          message indexes, validation and JSON
//	jsonschema.go                JSON Schema: compilation and references
//	jsonschema_payload.go        validation within a bound on work
//	jsonschema_compatibility.go  its rules for combinations and scalars
//	jsonschema_content.go        its rules for objects and arrays
//	jsonschema_overlap.go        its rule for oneOf
package schema
