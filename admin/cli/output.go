package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"
	"gopkg.in/yaml.v3"

	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// The values of --output.
const (
	formatTable = "table"
	formatJSON  = "json"
	formatYAML  = "yaml"
)

// print writes a result: the message as JSON or YAML, or what forPeople writes.
func (c *call) print(message proto.Message, forPeople func(w io.Writer)) error {
	return c.printAs(forPeople, func() ([]byte, error) { return resultJSON(message) })
}

// resultJSON encodes a message as the admin API does, unless it has an encoding of its own.
func resultJSON(message proto.Message) ([]byte, error) {
	if own, hasOwn := message.(json.Marshaler); hasOwn {
		return own.MarshalJSON()
	}
	return protojson.MarshalOptions{UseProtoNames: true, EmitUnpopulated: true}.Marshal(message)
}

// show calls a method of the admin API and prints its answer.
func show[Request any, Response proto.Message](
	c *call, method func(context.Context, Request) (Response, error), request Request, forPeople func(io.Writer, Response),
) error {
	r, err := method(c.context, request)
	if err != nil {
		return err
	}
	return c.print(r, func(w io.Writer) { forPeople(w, r) })
}

// printPlain is print for what is no message of the API.
func (c *call) printPlain(value any, forPeople func(w io.Writer)) error {
	return c.printAs(forPeople, func() ([]byte, error) { return text.Marshal(value) })
}

func (c *call) printAs(forPeople func(w io.Writer), asJSON func() ([]byte, error)) error {
	var out []byte
	if c.output == formatJSON || c.output == formatYAML {
		raw, err := asJSON()
		if err == nil {
			out, err = document(typedJSON(raw, c.command), c.output)
		}
		if err != nil {
			return fmt.Errorf("encode the result: %w", err)
		}
	} else {
		p := page{command: c.command}
		forPeople(&p)
		out = p.flush().Bytes()
	}
	if _, err := c.stdout.Write(out); err != nil {
		return fmt.Errorf("write the result: %w", err)
	}
	return nil
}

// document lays JSON out in a format. Its values stay what they are, and none drives a terminal.
func document(raw []byte, format string) ([]byte, error) {
	var out bytes.Buffer
	if format == formatJSON {
		err := json.Indent(&out, raw, "", "  ")
		return append(text.JSON(out.Bytes()), '\n'), err
	}
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber()
	node, err := yamlNode(decoder)
	if err != nil {
		return nil, err
	}
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	err = errors.Join(encoder.Encode(node), encoder.Close())
	return text.JSON(out.Bytes()), err // What it escapes is in double quotes, where YAML has the same escapes.
}

// yaml11 matches the strings that readers of YAML 1.1 take for a boolean, a number of base 60 or an operator.
var yaml11 = regexp.MustCompile(`^(?i:y|n|yes|no|on|off|=|<<|[-+]?[0-9][0-9_]*(:[0-5]?[0-9])+(\.[0-9_]*)?)$`)

// yamlNode reads the next JSON value, with its keys in their order. A YAML parser would refuse or fold some of the
// characters that JSON allows in strings.
func yamlNode(decoder *json.Decoder) (*yaml.Node, error) {
	token, err := decoder.Token()
	if err != nil {
		return nil, err
	}
	node := &yaml.Node{Kind: yaml.ScalarNode}
	switch token := token.(type) {
	case nil:
		node.Value = "null"
	case string:
		if node.Tag, node.Value = "!!str", token; text.Line(token) != token || yaml11.MatchString(token) {
			node.Style = yaml.DoubleQuotedStyle
		}
	case json.Delim:
		if node.Kind = yaml.MappingNode; token == '[' {
			node.Kind = yaml.SequenceNode
		}
		for decoder.More() {
			child, err := yamlNode(decoder)
			if err != nil {
				return nil, err
			}
			node.Content = append(node.Content, child)
		}
		_, err = decoder.Token()
	default:
		node.Value = fmt.Sprint(token)
	}
	return node, err
}

// lower prints an enum's value as a word.
func lower(v fmt.Stringer) string {
	return strings.ReplaceAll(strings.ToLower(v.String()), "_", "-")
}

// list prints ids as 1, 2, 3.
func list(ids []int32) string {
	if len(ids) == 0 {
		return "none"
	}
	return strings.Join(xslices.Map(ids, number), ", ")
}

// set prints ids as 1,2,3 for a table's cell.
func set(ids []int32) string {
	if len(ids) == 0 {
		return "-"
	}
	return strings.ReplaceAll(list(ids), ", ", ",")
}

func orDash(s string) string { return cmp.Or(s, "-") }
func number(n int32) string  { return strconv.Itoa(int(n)) }

// idOrNone prints the absent id as a word.
func idOrNone(id int32) string {
	if id == 0 {
		return "none"
	}
	return number(id)
}

// size prints bytes for people.
func size(n int64) string { return userinput.FormatSize(n) }

func knownSize(v *wrapperspb.Int64Value) string {
	if v == nil {
		return "-"
	}
	return size(v.GetValue())
}

// perSecond prints a rate that may not be known.
func perSecond(value *float64, unit func(int64) string) string {
	if value == nil {
		return "-"
	}
	return unit(int64(*value)) + "/s"
}

// variation prints a coefficient, or that there is none.
func variation(v *wrapperspb.DoubleValue) string {
	if v == nil {
		return "none (nothing is placed)"
	}
	return fmt.Sprintf("%.4f", v.GetValue())
}

func moment(t *timestamppb.Timestamp) string {
	if t == nil {
		return "-"
	}
	return t.AsTime().UTC().Format(time.RFC3339)
}

// expiry is until when a token is good.
func expiry(at *timestamppb.Timestamp, isOver bool) string {
	if isOver {
		return "expired"
	}
	return moment(at)
}

func round(d time.Duration) time.Duration {
	if d < 10*time.Second {
		return d.Round(100 * time.Millisecond)
	}
	return d.Round(time.Second)
}
