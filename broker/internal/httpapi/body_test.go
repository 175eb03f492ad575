package httpapi

import (
	"bytes"
	"encoding/json"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/ister-mq/ister/broker/internal/gateway"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/share/queue"
)

func readBatch(body string) ([]gateway.Record, error) {
	s, err := measure([]byte(body))
	if err != nil {
		return nil, err
	}
	return parseBatch([]byte(body), s)
}

func one(record string) string { return `{"records":[` + record + `]}` }

func TestBatchKeepsEveryByte(t *testing.T) {
	for in, want := range map[string]gateway.Record{
		`{"value":null}`:                                   {},
		`{"key":"","value":""}`:                            {Key: []byte{}, Value: []byte{}},
		`{"key":12,"value":[1, {"a":"]"}]}`:                {Key: []byte("12"), Value: []byte(`[1, {"a":"]"}]`)},
		`{"value":"\ud83d\ude00\\ud800\u0000"}`:            {Value: []byte("😀\\ud800\x00")},
		`{"key_base64":"","value_base64":"AP8="}`:          {Key: []byte{}, Value: []byte{0, 0xff}},
		`{"value":null,"value_base64":"AA=="}`:             {Value: []byte{0}},
		`{"value":0,"headers":[{"key":"h","value":null}]}`: {Value: []byte("0"), Headers: []gateway.Header{{Key: "h"}}},
	} {
		if got, err := readBatch(one(in)); err != nil || !reflect.DeepEqual(got, []gateway.Record{want}) {
			t.Errorf("%s gave %+v, error %v", in, got, err)
		}
	}
}

var badBatches = map[string]string{
	``:                                         "empty",
	`[{"value":1}]`:                            "expected an object",
	`{"records":[]}`:                           "no records",
	`{"records":[{"value":1}]`:                 "unexpected EOF",
	one(`{"value":1}`) + one(`{}`):             "more follows",
	one(`{"value":1}],"records":[{}`):          "more than once",
	one(`{"value":1},{"key":"k"}`):             "record 1 has no value",
	one(`{"vaule":1}`):                         `unknown field "vaule"`,
	one(`{"value":1,"value_base64":""}`):       "both value and",
	one(`{"value_base64":"%"}`):                "base64",
	one(`{"value":"\ud800"}`):                  "surrogate",
	one(`{"value":"\udc00\ud800"}`):            "surrogate",
	one("{\"value\":\"\xff\"}"):                "not UTF-8",
	one(`{"value":1,"timestamp":-1}`):          "milliseconds",
	one(`{"value":1,"partition":"a"}`):         "partition cannot take",
	one(`{"value":1,"headers":{}}`):            "headers cannot take",
	one(`{"value":1,"headers":[{"value":1}]}`): "a header with no key",
	strings.Repeat("[", depthMax+1):            "nested deeper",
}

func TestBadBatchIsRefusedWithAdvice(t *testing.T) {
	for in, want := range badBatches {
		_, err := readBatch(in)
		if r := refusal.As(err); r == nil || !strings.Contains(r.Message, want) || r.Advice == "" || statusOf(err) != 400 {
			t.Errorf("%q gave %v, want %q", in, err, want)
		}
	}
}

func TestRecordsAreCountedBeforeTheyAreDecoded(t *testing.T) {
	for count, status := range map[int]int{partsMax: 0, partsMax + 1: http.StatusRequestEntityTooLarge} {
		s, err := measure([]byte(one(strings.Repeat("{},", count-1) + "{}")))
		if s[partsDepth] != count || (err == nil) != (status == 0) || err != nil && statusOf(err) != status {
			t.Errorf("%d records were counted as %d, error %v", count, s[partsDepth], err)
		}
	}
}

func TestSlipsInTheURLAreRefused(t *testing.T) {
	for _, in := range []string{"", "topic=t&wait=5", "topic=t&wait=31s", "topic=t&max=0", "topic=t&topic=u",
		"topic=t&from=start", "topic=t&timeout=1s", "topic=%zz"} {
		if _, err := parseReceive(in); statusOf(err) != http.StatusBadRequest {
			t.Errorf("receive?%s gave %v", in, err)
		}
	}
	for _, in := range []string{"header=a", "header=%ff:b", "partition=-1", "timestamp=1e3", "key=a&key=b", "key=a;b"} {
		if _, err := parseRaw(in); statusOf(err) != http.StatusBadRequest {
			t.Errorf("produce?%s gave %v", in, err)
		}
	}
}

var receipt = string(queue.ReceiptsOf("g").Append(nil, queue.Receipt{Partition: model.Partition{Index: 3}, Offset: 9}))

func TestReceiptIsOfOneGroupAndUsedOnce(t *testing.T) {
	for in, isValid := range map[string]bool{
		`{"accept":["R"],"release":null}`: true, `{"accept":[]}`: true,
		`{"accept":["R"],"renew":["R"]}`: false, `{"accept":["RA"]}`: false, `{"accept":"R"}`: false, `{"ack":["R"]}`: false,
	} {
		body := []byte(strings.ReplaceAll(in, "R", receipt))
		if _, err := parseAcknowledgements(body, queue.ReceiptsOf("g")); (err == nil) != isValid {
			t.Errorf("%s gave %v", in, err)
		}
	}
	if _, isValid := queue.ReceiptsOf("h").Parse(receipt); isValid {
		t.Error("another group takes the receipt")
	}
}

func TestUnknownOutcomeSpeaksForARequest(t *testing.T) {
	var f failures
	f.add(0, stale, queue.ErrStale)
	f.add(1, unknown, refusal.New(refusal.NotEnoughReplicas, "", "lost touch", ""))
	f.add(2, failed, invalid("wrong", ""))
	if status, p := f.summary(4, "record"); status != 503 || p.Message != "3 of 4 records did not succeed; record 1: lost touch" {
		t.Errorf("got %d %+v", status, p)
	}
}

// Any bytes are read or refused with advice, as a body and as a URL's parameters. What is read stays within what was
// measured, and the bytes come back unchanged from the form in which receive gives them.
func FuzzRequest(f *testing.F) {
	for in := range badBatches {
		f.Add([]byte(in))
	}
	for _, in := range []string{batchForm, `{"accept":["` + receipt + `"]}`, "topic=t&max=5&wait=1s", "key=%ff&header=a:b"} {
		f.Add([]byte(in))
	}
	f.Fuzz(func(t *testing.T, in []byte) {
		_, rawErr := parseRaw(string(in))
		_, receiveErr := parseReceive(string(in))
		s, err := measure(in)
		errs := []error{rawErr, receiveErr, err}
		if err == nil {
			records, batchErr := parseBatch(in, s)
			said, saidErr := parseAcknowledgements(in, queue.ReceiptsOf("g"))
			errs = append(errs, batchErr, saidErr)
			headers := 0
			for _, r := range records {
				headers += len(r.Headers)
			}
			if max(len(records), len(said)) > s[partsDepth] || headers > s[headersDepth] {
				t.Fatalf("%d records, %d headers and %d receipts were measured as %v", len(records), headers, len(said), s)
			}
		}
		for _, err := range errs {
			if r := refusal.As(err); err != nil && (r == nil || r.Advice == "" || len(r.Message) > 2000) {
				t.Fatalf("the error is %v", err)
			}
		}
		field := appendContent(nil, "value", in, false)
		body := one("{" + string(field) + "}")
		if got, err := readBatch(body); !json.Valid([]byte(body)) || err != nil || !bytes.Equal(got[0].Value, in) {
			t.Fatalf("%s came back as %+v, error %v", field, got, err)
		}
	})
}
