package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/internal/testkit/saved"
)

// recordsIn shows the records of an input as key=value, and the error that ended it.
func recordsIn(t *testing.T, in io.Reader, o produceOptions) string {
	t.Helper()
	records, err := newRecordInput(in, o)
	if err != nil {
		t.Fatal(err)
	}
	show := func(b []byte) string {
		if b == nil {
			return "null"
		}
		return fmt.Sprintf("%q", b)
	}
	var out []string
	for {
		r, err := records.next()
		if err == io.EOF {
			return strings.Join(out, " ")
		}
		if err != nil {
			return strings.Join(append(out, fmt.Sprintf("%s: %v", records.last, err)), " ")
		}
		out = append(out, show(r.Key)+"="+show(r.Value))
	}
}

func TestProduceReadsTextHoweverItWasSaved(t *testing.T) {
	for _, c := range []struct{ format, text, want string }{
		{`%v\n`, "thé\n\n milk \n", `null="thé" null=" milk "`},
		{`%k:%v\n`, "a:1:2\n \nb:\n", `"a"="1:2" "b"=""`},
		{"%k\t%v\n", "a\t1\n", `"a"="1"`},
		{`%k\n`, "a\n", `"a"=null`},
		{`%k %v{hex}\n`, "a 0d0a\nb \n", `"a"="\r\n" "b"=""`},
		{`%v{json}`, "{\"a\":\n 1}\n[2]\n", `null="{\"a\":1}" null="[2]"`},
		{`%v{json}\n`, "{\"a\":\n 1}\n[2]\n", `null="{\"a\":1}" null="[2]"`},
		{`%v;`, "a\n\nb;;\n", `null="a\n\nb" null=""`},
		{jsonFormat, `{"key": "a", "value": null}` + "\n" + `{"value": ""}` + "\n", `"a"=null null=""`},
	} {
		for _, variant := range saved.Variants(c.text) {
			in := iotest.OneByteReader(bytes.NewReader(variant.Bytes))
			if got := recordsIn(t, in, produceOptions{format: c.format}); got != c.want {
				t.Errorf("--format %q, %s: got %s, want %s", c.format, variant.Name, got, c.want)
			}
		}
	}
}

func TestProduceWritesNullsAndExactBytesOnlyWhenAsked(t *testing.T) {
	for _, c := range []struct {
		options  produceOptions
		in, want string
	}{
		{produceOptions{format: `%k:%v\n`, tombstone: true}, "a:\r\n\nb:1\n", `"a"=null "b"="1"`},
		{produceOptions{format: `%v\n`, tombstone: true}, "\n", `null=null`},
		{produceOptions{format: `%v\n`, raw: true}, "\uFEFFa\r\n\n\xFF\r", `null="\ufeffa\r" null="" null="\xff\r"`},
		{produceOptions{format: `%v\n`}, "caf\xE9\n\uFEFFa\rb\r", `null="caf\xe9" null="a\rb"`},
		{produceOptions{format: `%v`}, "\xFF\xFE\r\n\x00x", `null="\xff\xfe\r\n\x00x"`},
		{produceOptions{format: `%V{byte}%v`}, "\x02\r\n\x00\x01x", `null="\r\n" null="" null="x"`},
		{produceOptions{format: `%V %v\n`}, "2 a\r\n1 b", `null="a\r" null="b"`},
		{produceOptions{format: `%v\r\n`}, "a\nb\r\n", `null="a\nb"`},
		{produceOptions{format: `%k\n%v\n`}, "a\r\n1\r\nb\r\n\r\n", `"a"="1" "b"=""`},
	} {
		if got := recordsIn(t, strings.NewReader(c.in), c.options); got != c.want {
			t.Errorf("%+v, %q: got %s, want %s", c.options, c.in, got, c.want)
		}
	}
}

func TestProduceNamesTheLineThatDoesNotFit(t *testing.T) {
	for _, c := range []struct{ format, in, want string }{
		{`%k:%v\n`, "a:1\n\nno colon\nb:2\n", `"a"="1" record 2 of the input (line 3): a separator is missing`},
		{`%k:%v{base64}\n`, "no colon\nb:YQ==\n", `record 1 of the input (line 1): a separator is missing`},
		{`%v\n`, "a\rb\r", `record 1 of the input (line 1): its lines end in \r alone`},
		{jsonFormat, `{"key": "a"}`, `record 1 of the input (line 1): it has no value`},
		{jsonFormat, `{"key": "a", "vaule": "1"}`, `record 1 of the input (line 1): json: unknown field "vaule"`},
		{jsonFormat, `{"value": "1"}{"value": "2"}`, `record 1 of the input (line 1): something follows`},
	} {
		if got := recordsIn(t, strings.NewReader(c.in), produceOptions{format: c.format}); !strings.HasPrefix(got, c.want) {
			t.Errorf("%q: got %s, want %s", c.in, got, c.want)
		}
	}
}

// zeros is /dev/zero.
type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

func TestProduceGivesUpOnALineWithoutAnEnd(t *testing.T) {
	if got := recordsIn(t, zeros{}, produceOptions{format: lineFormat}); !strings.Contains(got, errEndless.Error()) {
		t.Errorf("got %.100s", got)
	}
}

func TestRecordsSurviveTheWayThroughJSON(t *testing.T) {
	for _, want := range []*kgo.Record{
		{},
		{Key: []byte{}, Value: []byte{}},
		{Key: []byte("\xFF"), Value: []byte("\x00\xFE\r\n")},
		{Value: []byte("\uFEFFa\r\n"), Headers: []kgo.RecordHeader{{Key: "a", Value: []byte{}}}},
		{Headers: []kgo.RecordHeader{{Key: "b", Value: []byte("2")}, {Key: "b", Value: []byte("1")}}},
		{Headers: []kgo.RecordHeader{{Key: "null"}, {Key: "\xFF", Value: []byte("\xFE")}}},
	} {
		line, err := json.Marshal(consumedOf(want))
		got, readErr := recordOfJSON(line, [2]schemaChoice{})
		if err = errors.Join(err, readErr); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v", line, got, err)
		}
	}
}

func TestAccountSaysWhatIsUnknownAndWhatWasWrittenAfterIt(t *testing.T) {
	d := delivery{open: map[int]inputPosition{}}
	for record := 1; record <= 4; record++ {
		d.begin(inputPosition{record: record, line: 2 * record})
	}
	d.end(inputPosition{record: 1}, nil)
	d.end(inputPosition{record: 3}, nil)
	d.end(inputPosition{record: 4}, kgo.ErrRecordTimeout)
	if d.begin(inputPosition{record: 5}) {
		t.Error("a record is sent after one has failed")
	}
	const want = "2 records were sent and not acknowledged, and may or may not be written; " +
		"the first is record 2 of the input (line 4), and 1 later record was written"
	if acknowledged, others := d.account(); acknowledged != 2 || others != want {
		t.Errorf("got %d, %s", acknowledged, others)
	}
}
