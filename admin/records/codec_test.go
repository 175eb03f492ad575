package records

import (
	"encoding/binary"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/client"
)

// countedCodec has a registry that knows schema 1, answers with status for any other, and counts its requests.
func countedCodec(t *testing.T, status int) (*Codec, *atomic.Int32) {
	requests := new(atomic.Int32)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		if r.URL.Path == "/schemas/ids/1" {
			_, _ = io.WriteString(w, `{"schema":"\"int\""}`)
			return
		}
		w.WriteHeader(status)
		if status == http.StatusNotFound {
			_, _ = io.WriteString(w, `{"error_code":40403,"message":"Schema not found"}`)
		}
	}))
	t.Cleanup(server.Close)
	registry, err := client.SchemasAt(server.URL, nil)
	if err != nil {
		t.Fatal(err)
	}
	return NewCodec(registry), requests
}

func TestBinaryKeysAreNotEachLookedUp(t *testing.T) {
	codec, requests := countedCodec(t, http.StatusNotFound)
	began := time.Now()
	r := &kgo.Record{Value: []byte("\x00\x00\x00\x00\x01\x04")}
	for i := range uint64(1000) {
		r.Key = binary.BigEndian.AppendUint64(nil, (2+i)<<24)
		if _, err := codec.Decode(t.Context(), r, Key); !errors.Is(err, ErrUnknownSchema) {
			t.Fatalf("got %v for a key", err)
		}
	}
	if got, err := codec.Decode(t.Context(), r, Value); err != nil || string(got.JSON) != "2" {
		t.Errorf("got %v, %v for the value", got, err)
	}
	if most := missesMax + 1 + int32(time.Since(began).Seconds()); requests.Load() > most {
		t.Errorf("got %d requests, expected at most %d", requests.Load(), most)
	}
}

func TestRegistryThatFailsIsLeftAloneForAWhile(t *testing.T) {
	codec, requests := countedCodec(t, http.StatusServiceUnavailable)
	for _, codec.Pause = range []time.Duration{time.Hour, time.Hour, 0} {
		_, err := codec.Decode(t.Context(), &kgo.Record{Value: []byte("\x00\x00\x00\x00\x02")}, Value)
		if _, ok := errors.AsType[*RegistryError](err); !ok {
			t.Errorf("got %v", err)
		}
	}
	if requests.Load() != 2 {
		t.Errorf("got %d requests, expected 2", requests.Load())
	}
}
