package registry

import (
	"fmt"
	"slices"

	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/internal/schema"
)

// unpackedBytesMax bounds what a compressed batch may unpack to.
const unpackedBytesMax = 64 << 20

// Validate judges a batch by the schema settings of its topic. A null key or value passes. Errors are
// *record.BadRecords and the errors of record.Each. After any other error, the batch is not known to be good or bad.
//
// isUnknown reports that a record was refused for an id that its subject does not have. A newer State may accept the
// record.
func (s *State) Validate(topic string, rules *record.Rules, batch record.Checked) (isUnknown bool, _ error) {
	key := validation{Validation: rules.Key, state: s, topic: topic, part: "key", header: "__key_schema_id"}
	value := validation{Validation: rules.Value, state: s, topic: topic, part: "value", header: "__value_schema_id"}
	var bad record.BadRecords
	var fault error
	index := int32(-1)
	err := batch.Each(unpackedBytesMax, func(k, v []byte, headers record.Headers) bool {
		index++
		if key.passes(k, headers) && value.passes(v, headers) {
			return true
		}
		why, err := key.judge(k, headers)
		if why == "" && err == nil {
			why, err = value.judge(v, headers)
		}
		if why != "" && len(bad.Indexes) == 0 {
			bad.Message = why
		}
		fault = err
		return err == nil && (why == "" || bad.Add(index))
	})
	switch {
	case err != nil:
		return false, err
	case fault != nil:
		return false, fault
	case len(bad.Indexes) > 0:
		return key.isUnknown || value.isUnknown, &record.BadRecords{Indexes: bad.Indexes, Message: bad.Message}
	}
	return false, nil
}

// validation judges the keys or the values of one batch.
type validation struct {
	record.Validation
	state               *State
	topic, part, header string
	isUnknown           bool

	// The schema of the previous record, and the subject in which it was found. Most batches have only one schema.
	id      int32
	parsed  *schema.Schema // nil where the id is all that counts
	subject string
	// acceptedID equals id if that id alone makes a record valid. Otherwise it is 0, which no schema has.
	acceptedID int32
}

// passes is the fast path of judge. If it returns false, judge has to decide.
func (v *validation) passes(data []byte, headers record.Headers) bool {
	if v.Depth == record.ValidateOff {
		return true
	}
	id, _, ok := schema.Split(data)
	return ok && id == v.acceptedID && id != 0 && headers.IsEmpty()
}

// judge says why a key or a value is not valid, or "".
func (v *validation) judge(data []byte, headers record.Headers) (string, error) {
	if v.Depth == record.ValidateOff || data == nil {
		return "", nil
	}
	id, body, why := v.identify(data, headers)
	if why != "" {
		return why, nil
	}
	if id != v.id || v.subject == "" {
		entry := v.state.entries.get(id)
		if entry == nil {
			v.isUnknown = true
			return fmt.Sprintf("the %s names the schema id %d, which the registry does not have", v.part, id), nil
		}
		v.id, v.subject, v.acceptedID = id, "", 0
		if v.Depth == record.ValidatePayload || v.Strategy != record.TopicName {
			var err error
			if v.parsed, err = v.state.Parsed(entry); err != nil {
				return "", err
			}
		}
	}
	if why := v.checkSubject(body); why != "" {
		return why, nil
	}
	if v.Depth == record.ValidatePayload {
		if err := v.parsed.Validate(body); err != nil {
			return fmt.Sprintf("the %s does not match the schema with id %d: %.500s", v.part, id, err), nil
		}
	} else if v.Strategy == record.TopicName || v.parsed.Type() != schema.Protobuf {
		v.acceptedID = id
	}
	return "", nil
}

// The first byte of a schema id, in the data or in a header.
const (
	magicID   = 0
	magicGUID = 1
)

// identify finds the schema that a record names. As in Confluent's deserializers, a header takes precedence over the
// data.
func (v *validation) identify(data []byte, headers record.Headers) (id int32, body []byte, why string) {
	header := headers.Last(v.header)
	if header == nil {
		id, body, ok := schema.Split(data)
		if !ok {
			why = fmt.Sprintf("the %s has no schema id: it begins with %q, expected the byte %d and four bytes of id; "+
				"use a serializer of the schema registry", v.part, data[:min(len(data), 5)], magicID)
		}
		return id, body, why
	}
	id, indexes, ok := schema.Split(header)
	if len(header) > guidBytes && header[0] == magicGUID {
		guid := guidText(header[1:])
		ids := v.state.byGUID.get(guid)
		if len(ids) == 0 {
			v.isUnknown = true
			return 0, nil, fmt.Sprintf("the %s names the schema GUID %s, which the registry does not have", v.part, guid)
		}
		id, indexes, ok = ids[0], header[1+guidBytes:], true
	}
	if !ok {
		return 0, nil, fmt.Sprintf("the header %s has neither a schema id nor a GUID", v.header)
	}
	if len(indexes) > 0 { // Those of Protobuf, which otherwise precede the message.
		data = slices.Concat(indexes, data)
	}
	return id, data, ""
}

// checkSubject checks that the schema is a version of the record's subject. A soft-deleted version counts, since
// consumers can still read its id.
func (v *validation) checkSubject(body []byte) (why string) {
	subject := v.subject
	switch {
	case v.Strategy == record.RecordName:
		subject = v.parsed.RecordName(body)
	case v.Strategy == record.TopicRecordName:
		subject = v.topic + "-" + v.parsed.RecordName(body)
	case subject == "":
		subject = v.topic + "-" + v.part
	}
	if subject != "" && subject == v.subject {
		return ""
	}
	for _, version := range slices.Backward(v.state.subjects.get(subject)) {
		if version.ID == v.id {
			v.subject = subject
			return ""
		}
	}
	v.isUnknown = true
	return fmt.Sprintf("the %s names the schema id %d, which is no version of the subject %q", v.part, v.id, subject)
}
