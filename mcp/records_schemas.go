package mcp

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/records"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// decodeRecords replaces the keys and values that have a schema by their JSON. It returns a note for the summary.
func decodeRecords(ctx context.Context, codec *records.Codec, page []*kgo.Record) (note string) {
	const labelsShown = 3
	var labels []string
	seen, problem := map[records.Label]bool{}, ""
	for _, r := range page {
		for _, part := range []records.Part{records.Key, records.Value} {
			decoded, err := codec.Decode(ctx, r, part)
			if err != nil && problem == "" && (part == records.Value || !errors.Is(err, records.ErrUnknownSchema)) {
				problem = fmt.Sprintf("; the %s at %d:%d is not decoded: %q",
					part, r.Partition, r.Offset, text.Abridge(text.Line(err.Error()), 200))
			}
			if decoded == nil {
				continue
			}
			*part.Of(r), decoded.Schema.Name = decoded.JSON, ""
			if !seen[decoded.Schema] && len(labels) < labelsShown {
				labels = append(labels, decoded.Schema.String())
			}
			seen[decoded.Schema] = true
		}
	}
	if len(seen) > len(labels) {
		labels = append(labels, "others")
	}
	if len(labels) > 0 {
		note = "; shown as JSON by " + strings.Join(labels, " and ")
	}
	return note + problem
}

// encodeRecords puts the values into the wire format of the schema that the call names, if it names one.
func (s *Server) encodeRecords(ctx context.Context, in input, batch []*kgo.Record) error {
	if in.text("schema") == "" {
		return nil
	}
	choice, message, _ := strings.Cut(in.text("schema"), "#")
	encoder, err := records.NewCodec(s.admin.Schemas()).Encoder(ctx, batch[0].Topic, records.Value, choice, message)
	if errors.Is(err, records.ErrQuery) {
		return invalid(err.Error(), in.text("schema"), records.SchemaChoices+", and for Protobuf #MESSAGE if needed")
	} else if err != nil {
		return err
	}
	for i, r := range batch {
		if r.Value, err = encoder.Encode(r.Value); err != nil {
			return invalid("nothing was written", fmt.Sprintf("at index %d a value that %v", i, err), "JSON that fits it")
		}
	}
	return nil
}
