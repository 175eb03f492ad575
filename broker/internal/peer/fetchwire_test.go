package peer

import (
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/segment"
)

// A result without an origin must have the bytes that earlier releases read.
func TestOriginTakesRoomOnlyWhereThereIsOne(t *testing.T) {
	origin := segment.Origin{Age: time.Hour, BeginsSegment: true, FirstAge: 2 * time.Hour, CleanAge: time.Minute}
	sent := FetchResponse{Partitions: []FetchResult{{Origin: origin, Reason: "X"}, {Diverging: true}}}
	b, err := appendResponse(nil, 1, &sent)
	if want := fetchHeadSize + 4 + 2*resultSize + 1 + originSize; err != nil || len(b) != want {
		t.Fatalf("%d bytes, want %d: %v", len(b), want, err)
	}
	var got FetchResponse
	if err := parseResponse(b[fetchHeadSize:], nil, &got); err != nil {
		t.Fatal(err)
	}
	for i, p := range got.Partitions {
		want := sent.Partitions[i]
		if p.Origin != want.Origin || p.Reason != want.Reason || p.Diverging != want.Diverging {
			t.Errorf("got %+v, want %+v", p, want)
		}
	}
	for n := fetchHeadSize; n < len(b); n++ {
		if parseResponse(b[fetchHeadSize:n], nil, &got) == nil {
			t.Fatalf("a response that is cut at byte %d is read", n)
		}
	}
}
