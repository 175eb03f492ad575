package records

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/schema"
)

// Part is the key or the value of a record, by its name in subjects and headers.
type Part string

// The parts.
const (
	Key   Part = "key"
	Value Part = "value"
)

// Of returns the bytes of the part.
func (p Part) Of(r *kgo.Record) *[]byte {
	if p == Key {
		return &r.Key
	}
	return &r.Value
}

// SchemaHeader is the header in which newer clients name the part's schema, in place of a prefix.
func (p Part) SchemaHeader() string { return "__" + string(p) + "_schema_id" }

const (
	// lookupTimeout bounds the calls for one schema and its references.
	lookupTimeout = 5 * time.Second
	// cachedMax bounds the schemas that a Codec keeps.
	cachedMax = 1000
	// Binary numbers begin with a zero byte too, and each would be looked up as a separate id. After missesMax unknown
	// ids in a row, the ids of that part are looked up only once a second.
	missesMax = 20
)

// ErrUnknownSchema is in the error for bytes that look like the wire format, with an id that the registry lacks.
var ErrUnknownSchema = errors.New("the registry does not have it")

// Codec decodes and encodes keys and values by the schemas of a registry. It is for one goroutine.
type Codec struct {
	registry client.Schemas
	// Pause is how long the codec stops asking a registry that has failed, so that it does not hold up every record.
	Pause time.Duration

	cache    map[schemaKey]cached
	misses   map[Part]int
	missedAt map[Part]time.Time
	failure  error
	failedAt time.Time
}

// schemaKey has one of the two ways to name a schema.
type schemaKey struct {
	id   int32
	guid uuid.UUID
}

func (k schemaKey) String() string {
	if k.id != 0 {
		return fmt.Sprint("schema ", k.id)
	}
	return "schema " + k.guid.String()
}

type cached struct {
	schema *schema.Schema
	err    error
}

// NewCodec returns a codec that asks the registry only when a record names a schema.
func NewCodec(registry client.Schemas) *Codec {
	return &Codec{
		registry: registry, Pause: 10 * time.Second,
		cache: map[schemaKey]cached{}, misses: map[Part]int{}, missedAt: map[Part]time.Time{},
	}
}

// Decoded is a key or a value that was in the wire format.
type Decoded struct {
	JSON   json.RawMessage
	Schema Label
}

// Label says by which schema something was decoded.
type Label struct {
	ID   int32  `json:"id,omitempty"`
	GUID string `json:"guid,omitempty"` // in place of the id, if a header gave it
	Type string `json:"type"`
	Name string `json:"name,omitempty"` // of the record or message type
}

// String returns a text such as "AVRO schema 7, shop.Order".
func (l Label) String() string {
	return strings.TrimSuffix(l.Type+" schema "+cmp.Or(l.GUID, strconv.Itoa(int(l.ID)))+", "+l.Name, ", ")
}

// RegistryError is a failure to ask the registry. It says nothing about the record.
type RegistryError struct{ Err error }

// Error implements error.
func (e *RegistryError) Error() string { return "ask the schema registry: " + e.Err.Error() }

// Unwrap gives the cause.
func (e *RegistryError) Unwrap() error { return e.Err }

// Decode returns a part of a record as JSON, or nil if it names no schema. An error means that the part names a schema
// but cannot be decoded, and it is then best shown as raw bytes. A nil Codec decodes nothing.
func (c *Codec) Decode(ctx context.Context, r *kgo.Record, part Part) (*Decoded, error) {
	key, body, ok := split(r, part)
	if !ok || c == nil {
		return nil, nil
	}
	s, err := c.schemaOf(ctx, key, part)
	if err != nil {
		return nil, err
	}
	text, err := s.Decode(body)
	if err != nil {
		return nil, fmt.Errorf("it does not fit %s: %w", key, err)
	}
	label := Label{ID: key.id, Type: string(s.Type()), Name: s.RecordName(body)}
	if key.id == 0 {
		label.GUID = key.guid.String()
	}
	return &Decoded{text, label}, nil
}

// split finds the schema of a part in a header, or else in its first bytes. A header has the byte 0 and the id, or the
// byte 1 and the GUID, followed by the message indexes of Protobuf.
func split(r *kgo.Record, part Part) (key schemaKey, body []byte, ok bool) {
	b := *part.Of(r)
	if b == nil {
		return key, nil, false
	}
	for _, h := range slices.Backward(r.Headers) {
		if h.Key != part.SchemaHeader() {
			continue
		}
		if len(h.Value) > len(key.guid) && h.Value[0] == 1 {
			copy(key.guid[:], h.Value[1:])
			return key, slices.Concat(h.Value[1+len(key.guid):], b), true
		}
		b = slices.Concat(h.Value, b)
		break
	}
	key.id, body, ok = schema.Split(b)
	return key, body, ok && key.id > 0
}

func (c *Codec) schemaOf(ctx context.Context, key schemaKey, part Part) (*schema.Schema, error) {
	if found, ok := c.cache[key]; ok {
		return found.schema, found.err
	}
	if c.failure != nil && time.Since(c.failedAt) < c.Pause {
		return nil, c.failure
	}
	unknown := fmt.Errorf("it names %s, and %w", key, ErrUnknownSchema)
	if c.misses[part] >= missesMax && time.Since(c.missedAt[part]) < time.Second {
		return nil, unknown
	}
	s, err := c.lookUp(ctx, key)
	switch _, failed := errors.AsType[*RegistryError](err); {
	case failed:
		c.failure, c.failedAt = err, time.Now()
		return nil, err
	case errors.Is(err, ErrUnknownSchema):
		c.misses[part], c.missedAt[part], err = c.misses[part]+1, time.Now(), unknown
	default:
		c.misses[part] = 0
	}
	if len(c.cache) >= cachedMax {
		clear(c.cache)
	}
	c.cache[key] = cached{s, err}
	return s, err
}

func (c *Codec) lookUp(ctx context.Context, key schemaKey) (_ *schema.Schema, err error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	var found client.Schema
	if key.id != 0 {
		found, err = c.registry.ByID(ctx, key.id)
	} else {
		found, err = c.registry.ByGUID(ctx, key.guid.String())
	}
	if r := client.AsRefusal(err); r != nil && r.Kind == adminv1.Refusal_NOT_FOUND {
		return nil, ErrUnknownSchema
	} else if err != nil {
		return nil, &RegistryError{err}
	}
	return c.parse(ctx, found, key.String())
}

func (c *Codec) parse(ctx context.Context, found client.Schema, name string) (*schema.Schema, error) {
	source, err := c.source(ctx, found, map[client.SchemaReference]*schema.Source{})
	if err != nil {
		return nil, err
	}
	s, err := schema.Parse(*source)
	if err != nil {
		return nil, fmt.Errorf("%s cannot be parsed: %w", name, err)
	}
	return s, nil
}

// source fetches the references of a schema, each once. It stops beyond the limit on references, and leaves that error
// to Parse.
func (c *Codec) source(
	ctx context.Context, s client.Schema, seen map[client.SchemaReference]*schema.Source,
) (*schema.Source, error) {
	source := &schema.Source{Type: schema.Type(s.Type), Text: s.Text}
	for _, r := range s.References {
		if _, ok := seen[r]; !ok && len(seen) <= schema.ReferencesMax {
			seen[r] = nil
			referenced, err := c.registry.Version(ctx, r.Subject, r.Version, true)
			if err != nil {
				return nil, &RegistryError{err}
			}
			if seen[r], err = c.source(ctx, referenced, seen); err != nil {
				return nil, err
			}
		}
		source.References = append(source.References, schema.Reference{Name: r.Name, Source: seen[r]})
	}
	return source, nil
}

// SchemaChoices says what Codec.Encoder takes.
const SchemaChoices = "latest, an id, SUBJECT or SUBJECT:VERSION"

// Encoder turns JSON into the wire format of one schema. It is safe for concurrent use.
type Encoder struct {
	id      int32
	schema  *schema.Schema
	message string
}

// Encoder finds a schema by one of SchemaChoices, where latest is the newest version of the subject TOPIC-PART. message
// names the message type of a Protobuf schema; "" is its first. An unknown message type gives an ErrQuery.
func (c *Codec) Encoder(ctx context.Context, topic string, part Part, choice, message string) (*Encoder, error) {
	found, err := c.choose(ctx, topic+"-"+string(part), choice)
	if err != nil {
		return nil, err
	}
	s, err := c.parse(ctx, found, schemaKey{id: found.ID}.String())
	if err != nil {
		return nil, err
	}
	if err := s.CheckMessage(message); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrQuery, err)
	}
	return &Encoder{found.ID, s, message}, nil
}

func (c *Codec) choose(ctx context.Context, usualSubject, choice string) (client.Schema, error) {
	if id, err := strconv.ParseUint(choice, 10, 31); err == nil {
		return c.registry.ByID(ctx, int32(id))
	}
	subject, version := choice, int32(client.LatestVersion)
	if at := strings.LastIndexByte(choice, ':'); at > 0 {
		if number, err := strconv.ParseUint(choice[at+1:], 10, 31); err == nil {
			subject, version = choice[:at], int32(number)
		} else if choice[at+1:] == Latest {
			subject = choice[:at]
		}
	} else if choice == Latest {
		subject = usualSubject
	}
	return c.registry.Version(ctx, subject, version, false)
}

// ErrMisfit is in the error for JSON that a schema does not allow.
var ErrMisfit = errors.New("does not fit schema")

// Encode returns JSON in the wire format. Null stays null, so that a tombstone stays a tombstone. A nil Encoder changes
// nothing.
func (e *Encoder) Encode(text []byte) ([]byte, error) {
	if e == nil || text == nil {
		return text, nil
	}
	if e.schema.IsString() && !bytes.HasPrefix(text, []byte(`"`)) && utf8.Valid(text) {
		text, _ = json.Marshal(string(text)) // A key is mostly typed without its quotes.
	}
	encoded, err := e.schema.Encode(schema.AppendHeader(nil, e.id), text, e.message)
	if err != nil {
		return nil, fmt.Errorf("%w %d: %w", ErrMisfit, e.id, err)
	}
	return encoded, nil
}
