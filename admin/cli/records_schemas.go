package cli

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/records"
	"github.com/ister-mq/ister/internal/leaf/flagname"
	"github.com/ister-mq/ister/internal/leaf/text"
)

var recordParts = [...]records.Part{records.Key, records.Value}

func addRegistryFlag(flags *pflag.FlagSet, url *string) {
	flags.StringVar(url, "schema-registry", "",
		"URL of a schema registry, also with USER:PASSWORD@ (default: the cluster's own)")
}

// codec is that of the registry at url, or else the cluster's. It is nil if the admin API is not to be asked.
func (c *call) codec(url string) (*records.Codec, error) {
	if url == "" {
		if _, err := c.commandConfig(); err != nil {
			return nil, err
		}
		if _, isKafkaOnly := c.givenBrokers(); isKafkaOnly {
			return nil, nil
		}
		return records.NewCodec(c.Schemas()), nil
	}
	var secure *tls.Config // The CA of a context is that of its cluster, and not of any other server.
	if c.command.Flags().Changed("ca-file") {
		secure = c.options.TLS
	}
	registry, err := client.SchemasAt(url, secure)
	if err != nil {
		return nil, c.misuse("--schema-registry: "+err.Error(), "correct --schema-registry")
	}
	return records.NewCodec(registry), nil
}

// bytesLayout matches a layout that converts the bytes of a key or a value, as %v{hex} does.
var bytesLayout = regexp.MustCompile(`%[kv]\{`)

// recordDecoder decodes for `consume`. What it cannot decode is printed as it is, after a warning.
type recordDecoder struct {
	codec *records.Codec // nil: nothing is decoded
	// isNamed: the user has named the registry, so records are expected to have schemas, and it has to answer.
	isNamed bool
	stderr  io.Writer
	warned  map[string]bool // kinds of problems
}

func (c *call) recordDecoder(o consumeOptions) (*recordDecoder, error) {
	d := &recordDecoder{isNamed: o.registry != "", stderr: c.stderr, warned: map[string]bool{}}
	wantsBytes := bytesLayout.MatchString(o.format) || binaryLayout.MatchString(o.format) && !d.isNamed
	if o.raw || wantsBytes && c.output == formatTable {
		return d, nil
	}
	var err error
	d.codec, err = c.codec(o.registry)
	return d, err
}

// decode returns the key and the value, each nil unless it was decoded.
func (d *recordDecoder) decode(ctx context.Context, r *kgo.Record) (decoded [2]*records.Decoded, err error) {
	for i, part := range recordParts {
		decoded[i], err = d.codec.Decode(ctx, r, part)
		_, isRegistry := errors.AsType[*records.RegistryError](err)
		isUnknown, refusal := errors.Is(err, records.ErrUnknownSchema), client.AsRefusal(err)
		switch {
		case err == nil:
		case isRegistry && (d.isNamed || ctx.Err() != nil):
			return decoded, err
		case refusal != nil && refusal.Reason == client.ReasonNoSchemaRegistry:
			d.codec = nil
		case isUnknown && part == records.Key && !d.isNamed: // Many keys are binary numbers.
		default:
			if kind := fmt.Sprint(part, isRegistry, isUnknown); !d.warned[kind] {
				d.warned[kind] = true
				_, _ = fmt.Fprintf(d.stderr, "Warning: the %s at partition %d, offset %d is printed as it is, like "+
					"any such that follow: %s.\n", part, r.Partition, r.Offset, text.Line(err.Error()))
			}
		}
	}
	return decoded, nil
}

// withJSON returns a copy of a record with JSON in place of what was decoded.
func withJSON(r *kgo.Record, decoded [2]*records.Decoded) *kgo.Record {
	shown := *r
	for i, part := range recordParts {
		if decoded[i] != nil {
			*part.Of(&shown) = text.JSON(decoded[i].JSON)
		}
	}
	return &shown
}

// schemaChoice is what --key-schema and --key-message say, or the same for the value.
type schemaChoice struct{ schema, message string }

func addSchemaFlags(flags *pflag.FlagSet, choices *[2]schemaChoice) {
	for i, part := range recordParts {
		flags.StringVar(&choices[i].schema, string(part)+"-schema", "",
			fmt.Sprintf("encode each %s from JSON by this schema: %s", part, records.SchemaChoices))
		flags.StringVar(&choices[i].message, string(part)+"-message", "",
			fmt.Sprintf("the Protobuf message type of each %s (default: the schema's first)", part))
	}
}

// recordEncoders are those of the key and the value; nil for one that is written as it is.
type recordEncoders [2]*records.Encoder

func (c *call) recordEncoders(t target, o produceOptions) (encoders recordEncoders, err error) {
	codec, err := c.codec(o.registry)
	if err != nil {
		return encoders, err
	}
	for i, part := range recordParts {
		choice, flag := o.schemas[i], "--"+string(part)+"-schema"
		switch {
		case choice.schema == "" && (choice.message != "" || c.command.Flags().Changed(flag[2:])):
			return encoders, c.wrong(flag, "nothing", records.SchemaChoices)
		case choice.schema == "":
			continue
		case codec == nil:
			return encoders, c.misuse(flag+" needs a registry, and with --"+flagname.Kafka+" the admin API is not asked",
				"give its URL with --schema-registry")
		}
		encoders[i], err = codec.Encoder(c.context, t.topic.GetKafkaName(), part, choice.schema, choice.message)
		if errors.Is(err, records.ErrQuery) {
			problem := strings.TrimPrefix(err.Error(), records.ErrQuery.Error()+": ")
			return encoders, c.misuse(problem, "correct --"+string(part)+"-message")
		} else if err != nil {
			return encoders, err
		}
	}
	if o.registry != "" && encoders == (recordEncoders{}) {
		err = c.misuse("--schema-registry is given, but no schema to encode by", "add --value-schema latest")
	}
	return encoders, err
}

func (e recordEncoders) encode(r *kgo.Record) (err error) {
	for i, part := range recordParts {
		if e[i] == nil {
			continue
		}
		if *part.Of(r), err = e[i].Encode(*part.Of(r)); err != nil {
			return fmt.Errorf("has a %s that %w", part, err)
		}
		// A header from another topic would name a schema for bytes that now begin with their own id.
		r.Headers = slices.DeleteFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == part.SchemaHeader() })
	}
	return nil
}

// validates reports whether the topic refuses records without a schema.
func validates(t target) bool {
	return slices.ContainsFunc(recordParts[:], func(part records.Part) bool {
		mode := records.Setting(t.topic, string(part)+".schema.validation")
		return mode != "" && mode != "off"
	})
}
