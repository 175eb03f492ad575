package app

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/records"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/schema"
)

var schemaTypes = map[string]schema.Type{".avsc": schema.Avro, ".proto": schema.Protobuf, ".json": schema.JSON}

// isSchemaFile tells a file from one of records.SchemaChoices.
func isSchemaFile(choice string) bool {
	return schemaTypes[strings.ToLower(filepath.Ext(choice))] != ""
}

var protoImport = regexp.MustCompile(`(?m)(?:^|;)\s*import\s+(?:public\s+)?["']([^"']+)["']`)

// readSchema reads a schema with the files that it imports from root. Other imports have to be built in.
func readSchema(name, root string, seen map[string]*schema.Source) (*schema.Source, error) {
	content, err := userinput.ReadFile(name, schema.TextMaxBytes)
	if err != nil {
		return nil, err
	}
	source := &schema.Source{Type: schemaTypes[strings.ToLower(filepath.Ext(name))], Text: string(content)}
	var top struct{ Type any }
	if json.Unmarshal(content, &top) == nil && top.Type == "record" {
		source.Type = schema.Avro
	}
	if source.Type != schema.Protobuf {
		return source, nil
	}
	for _, match := range protoImport.FindAllStringSubmatch(source.Text, -1) {
		imported, file := match[1], findImport(root, match[1])
		if file == "" {
			continue
		}
		if _, ok := seen[imported]; !ok {
			seen[imported] = nil
			if seen[imported], err = readSchema(file, root, seen); err != nil {
				return nil, err
			}
		}
		source.References = append(source.References, schema.Reference{Name: imported, Source: seen[imported]})
	}
	return source, nil
}

// findImport returns the file of an import, or "". In the layout of protoc and buf, shop/v1/order.proto imports
// shop/v1/money.proto, so the directories above root count too.
func findImport(root, imported string) string {
	for dir, err := filepath.Abs(root); err == nil; dir = filepath.Dir(dir) {
		file := filepath.Join(dir, imported)
		if _, err := os.Stat(file); err == nil {
			return file
		}
		if dir == filepath.Dir(dir) {
			break
		}
	}
	return ""
}

func (c Config) readInputSchema() (*schema.Source, error) {
	return readSchema(c.InputSchema, filepath.Dir(c.InputSchema), map[string]*schema.Source{})
}

// checkSchemas finds the mistakes that need no registry, among them inputs that do not fit a schema's file.
func (c Config) checkSchemas(s *source) error {
	if c.SchemaRegistry != "" {
		if _, err := client.SchemasAt(c.SchemaRegistry, nil); err != nil {
			return &SettingError{"schema_registry", err}
		}
	}
	if c.InputMessage != "" && c.InputSchema == "" {
		return mistake("input_message", "it names a message type of the input schema, and there is none")
	}
	if !isSchemaFile(c.InputSchema) {
		return nil
	}
	source, err := c.readInputSchema()
	if err != nil {
		return &SettingError{"input_schema", err}
	}
	parsed, err := schema.Parse(*source)
	if err != nil {
		return mistake("input_schema", "%s is no valid %s schema: %w", text.Show(c.InputSchema), source.Type, err)
	}
	if err := parsed.CheckMessage(c.InputMessage); err != nil {
		return &SettingError{"input_message", err}
	}
	return s.checkFit(func(value []byte) ([]byte, error) { return parsed.Encode(nil, value, c.InputMessage) })
}

// checkFit encodes every sample, or a record of the template.
func (s *source) checkFit(encode func([]byte) ([]byte, error)) error {
	for turn := range max(1, len(s.samples)) {
		in, err := s.make(draw{turn: turn, number: int64(turn + 1), key: "key-1", seq: 1})
		if err != nil {
			return err
		}
		if _, err := encode(in.record.Value); err != nil {
			return mistake("input_schema", "the input %s is refused: %w; give inputs that fit it, as a template or a sample",
				excerpt(string(in.record.Value)), err)
		}
	}
	return nil
}

// openRegistry sets the registry of the run, if it has one, and gives the tape its encoders.
func (a *App) openRegistry(ctx, life context.Context, t *tape) (err error) {
	c := a.config
	if a.registry = c.SchemaRegistry; a.registry == "" && len(a.host.Admins()) > 0 {
		if a.registry, err = a.serveRegistry(life); err != nil {
			return err
		}
	}
	if a.registry == "" && c.hasSchemas() {
		return mistake("schema_registry", "it is missing: the input has a schema, and the cluster has no admin API")
	} else if a.registry == "" {
		return nil
	}
	registry, err := client.SchemasAt(a.registry, nil)
	if err != nil {
		return err
	}
	a.codec = records.NewCodec(registry)
	a.codec.Pause = 0 // An output waits for its schema.
	for _, topic := range slices.Concat(c.inputs(), c.Table) {
		if t.encoders[topic], err = a.encoderOf(ctx, registry, c.configOf(topic), t.sources[topic]); err != nil {
			return err
		}
	}
	return nil
}

func (c Config) hasSchemas() bool { return c.InputSchema != "" || len(c.SchemaFor) > 0 }

// encoderOf returns the encoder of a configuration's input, or nil.
func (a *App) encoderOf(ctx context.Context, registry client.Schemas, c Config, s *source) (*records.Encoder, error) {
	choice := c.InputSchema
	if choice == "" {
		return nil, nil
	}
	if isSchemaFile(choice) {
		source, err := c.readInputSchema()
		if err != nil {
			return nil, &SettingError{"input_schema", err}
		}
		registered, err := a.register(ctx, registry, c.Input+"-value", source, map[string]client.Schema{})
		if err != nil {
			return nil, &SettingError{"input_schema", err}
		}
		choice = strconv.Itoa(int(registered.ID))
	}
	encoder, err := a.codec.Encoder(ctx, c.Input, records.Value, choice, c.InputMessage)
	if err != nil {
		return nil, mistake("input_schema", "%w; expected a file (.avsc, .proto, .json), %s", err, records.SchemaChoices)
	}
	return encoder, s.checkFit(encoder.Encode)
}

// register returns the version of a subject that has a schema, and adds it if there is none. In a registry that
// outlives the run it adds no version to a subject that exists, since others may read its latest.
func (a *App) register(
	ctx context.Context, registry client.Schemas, subject string, source *schema.Source, done map[string]client.Schema,
) (client.Schema, error) {
	if found, ok := done[subject]; ok {
		return found, nil
	}
	s := client.Schema{Type: string(source.Type), Text: source.Text}
	for _, r := range source.References {
		imported, err := a.register(ctx, registry, r.Name, r.Source, done)
		if err != nil {
			return s, err
		}
		s.References = append(s.References, client.SchemaReference{Name: r.Name, Subject: r.Name, Version: imported.Version})
	}
	found, err := registry.Lookup(ctx, subject, s, false)
	if refusal := client.AsRefusal(err); refusal != nil && refusal.Kind == adminv1.Refusal_NOT_FOUND {
		outlives := a.host.IsAttached || a.config.SchemaRegistry != ""
		if outlives && refusal.Reason != "SUBJECT_NOT_FOUND" {
			return s, fmt.Errorf("the subject %s has other schemas, and a test adds no version to it: "+
				"register this one first, or use latest", text.Show(subject))
		}
		if _, err = registry.Register(ctx, subject, s, false); err == nil {
			if found, err = registry.Lookup(ctx, subject, s, false); outlives {
				a.host.Say(fmt.Sprintf("registered the subject %s, which stays after the run", text.Show(subject)))
			}
		}
	}
	if err != nil {
		return s, fmt.Errorf("register %s at %s: %w", text.Show(subject), withoutPassword(a.registry), err)
	}
	done[subject] = found
	return found, nil
}

// registryEnvironment keeps a registry that the user's environment names only on the user's own cluster, and only if
// the test is told of no schemas. The program would otherwise register its schemas in a real registry.
func (a *App) registryEnvironment() []string {
	isTold := a.config.SchemaRegistry != "" || a.config.hasSchemas()
	isInherited := a.host.IsAttached && os.Getenv(RegistryVariable) != ""
	if a.registry == "" || isInherited && !isTold {
		return nil
	}
	return []string{RegistryVariable + "=" + a.registry}
}

// decoded returns a record with those parts as JSON that have a schema. It waits for a registry that is unavailable: an
// output that was taken for one without an id would count as lost.
func (s *topicSink) decoded(ctx context.Context, r *kgo.Record, parts []records.Part) (_ *kgo.Record, problem error) {
	plain := *r
	for _, part := range parts {
		decoded, err := s.codec.Decode(ctx, r, part)
		for isUnavailable(err) && sleep.For(ctx, retryAfter) == nil {
			s.mu.Lock()
			s.err = err
			s.mu.Unlock()
			decoded, err = s.codec.Decode(ctx, r, part)
		}
		if decoded != nil {
			*part.Of(&plain) = decoded.JSON
		} else if err != nil {
			problem = fmt.Errorf("its %s is not decoded: %w", part, err)
		}
	}
	return &plain, problem
}

// parts are those of a record that have to be decoded.
func (x extractor) parts() []records.Part {
	if x.id.kind == inKey || x.part != nil && x.part.kind == inKey {
		return []records.Part{records.Key, records.Value}
	}
	return []records.Part{records.Value}
}

func isUnavailable(err error) bool {
	_, isRegistry := errors.AsType[*records.RegistryError](err)
	refusal := client.AsRefusal(err)
	passing := []adminv1.Refusal_Kind{adminv1.Refusal_UNAVAILABLE, adminv1.Refusal_EXHAUSTED, adminv1.Refusal_INTERNAL}
	return isRegistry && (refusal == nil || slices.Contains(passing, refusal.Kind))
}
