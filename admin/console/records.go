package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/internal/text"
	"github.com/ister-mq/ister/internal/userinput"
)

const (
	// browsersMax bounds the requests for records that are served at once. Others are refused.
	browsersMax = 4
	// browseTimeout bounds one request.
	browseTimeout = 5 * time.Second
	recordsMax    = 100
	recordsUsual  = 20
	// shownMax bounds what is shown of a key, a value or a header.
	shownMax = 8 << 10
	// fetchMaxBytes and unpackedMaxBytes bound the memory that one request takes. The page runs
	// within the broker, and anybody can write a batch that unpacks to gigabytes.
	fetchMaxBytes    = 1 << 20
	unpackedMaxBytes = 16 << 20
)

// browser answers GET /ui/records?topic=orders&partition=0&from=latest&limit=20.
type browser struct {
	options Options
	turns   chan struct{}
}

// query says which records are wanted.
type query struct {
	topic     string
	partition int32
	from      string // earliest, latest, an offset or a time
	limit     int64
}

type page struct {
	Start   int64    `json:"start"` // of the log
	End     int64    `json:"end"`   // offset that the next record gets
	Records []record `json:"records"`
}

type record struct {
	Offset  int64     `json:"offset"`
	Time    time.Time `json:"time"`
	Key     *content  `json:"key"` // null: none
	Value   *content  `json:"value"`
	Headers []header  `json:"headers"`
}

type header struct {
	Name  string   `json:"name"`
	Value *content `json:"value"`
}

// content is a key or a value as people can read it.
type content struct {
	Text  string `json:"text"` // hexadecimal for what is no text
	IsHex bool   `json:"hex"`
	Bytes int    `json:"bytes"` // of the whole, which may be longer than Text
}

// ServeHTTP implements http.Handler.
func (b *browser) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	q, err := parseQuery(r.URL.Query())
	if err != nil {
		writeError(w, http.StatusBadRequest, err)
		return
	}
	select {
	case b.turns <- struct{}{}:
		defer func() { <-b.turns }()
	default:
		writeError(w, http.StatusTooManyRequests, fmt.Errorf("%d requests for records are being served already; try again in a moment", browsersMax))
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), browseTimeout)
	defer cancel()
	as, err := b.options.records(r.WithContext(ctx), q.topic)
	var found page
	if err == nil {
		found, err = read(ctx, as, q)
	}
	if err != nil {
		writeError(w, http.StatusServiceUnavailable, err)
		return
	}
	writeJSON(w, found)
}

func parseQuery(v url.Values) (query, error) {
	q := query{topic: v.Get("topic"), from: v.Get("from"), limit: recordsUsual}
	if q.topic == "" {
		return q, errors.New("topic: got nothing, expected the name of a topic as clients know it")
	}
	partition, err := strconv.ParseInt(v.Get("partition"), 10, 32)
	if err != nil || partition < 0 {
		return q, fmt.Errorf("partition: got %.40q, expected a number from 0", v.Get("partition"))
	}
	q.partition = int32(partition)
	if text := v.Get("limit"); text != "" {
		if q.limit, err = strconv.ParseInt(text, 10, 64); err != nil || q.limit < 1 || q.limit > recordsMax {
			return q, fmt.Errorf("limit: got %.40q, expected 1 to %d", text, recordsMax)
		}
	}
	return q, nil
}

// read asks the partition's leader, as any client does.
func read(ctx context.Context, as []kgo.Opt, q query) (page, error) {
	asking, err := kgo.NewClient(as...)
	if err != nil {
		return page{}, err
	}
	defer asking.Close()
	found, from, err := span(ctx, kadm.NewClient(asking), q)
	if err != nil || from >= found.End {
		return found, err
	}
	reading, err := kgo.NewClient(append(slices.Clip(as), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{q.topic: {q.partition: kgo.NewOffset().At(from)}}),
		kgo.FetchMaxBytes(fetchMaxBytes), kgo.FetchMaxPartitionBytes(fetchMaxBytes), kgo.MaxDecompressBatchBytes(unpackedMaxBytes),
		kgo.MaxConcurrentFetches(1), kgo.FetchMaxWait(250*time.Millisecond))...)
	if err != nil {
		return page{}, err
	}
	defer reading.Close()
	for int64(len(found.Records)) < q.limit {
		fetches := reading.PollRecords(ctx, int(q.limit)-len(found.Records))
		if ctx.Err() != nil {
			return found, nil // what came in time
		}
		if err := fetches.Err(); err != nil {
			return page{}, fmt.Errorf("read partition %d of %s: %w", q.partition, q.topic, err)
		}
		for _, r := range fetches.Records() {
			found.Records = append(found.Records, recordOf(r))
			from = r.Offset + 1
		}
		if from >= found.End {
			break
		}
	}
	return found, nil
}

// span finds where the log begins and ends, and where to read from.
func span(ctx context.Context, admin *kadm.Client, q query) (page, int64, error) {
	found := page{Records: []record{}}
	listed := func(offsets kadm.ListedOffsets, err error) (int64, error) {
		o, ok := offsets.Lookup(q.topic, q.partition)
		switch {
		case err != nil:
			return 0, err
		case !ok:
			return 0, fmt.Errorf("topic %s has no partition %d", q.topic, q.partition)
		case o.Err != nil:
			return 0, fmt.Errorf("partition %d of %s: %w", q.partition, q.topic, o.Err)
		}
		return o.Offset, nil
	}
	var err error
	if found.Start, err = listed(admin.ListStartOffsets(ctx, q.topic)); err != nil {
		return found, 0, err
	}
	if found.End, err = listed(admin.ListEndOffsets(ctx, q.topic)); err != nil {
		return found, 0, err
	}
	from := found.End - q.limit
	if at, parseErr := userinput.Time(q.from, time.UTC); parseErr == nil {
		from, err = listed(admin.ListOffsetsAfterMilli(ctx, at.UnixMilli(), q.topic))
	} else if offset, parseErr := strconv.ParseInt(q.from, 10, 64); parseErr == nil {
		from = offset
	} else if q.from == "earliest" {
		from = found.Start
	} else if q.from != "latest" && q.from != "" {
		err = fmt.Errorf("from: got %.40q, expected earliest, latest, an offset, or a time such as 2026-01-31T12:00:00Z", q.from)
	}
	return found, max(from, found.Start), err
}

func recordOf(r *kgo.Record) record {
	out := record{Offset: r.Offset, Time: r.Timestamp.UTC(), Key: contentOf(r.Key), Value: contentOf(r.Value), Headers: []header{}}
	for _, h := range r.Headers {
		out.Headers = append(out.Headers, header{Name: text.Show(h.Key), Value: contentOf(h.Value)})
	}
	return out
}

// contentOf cuts what is long, and gives in hexadecimal what is no text.
func contentOf(b []byte) *content {
	if b == nil {
		return nil
	}
	out := &content{Bytes: len(b)}
	if isText(b) {
		cut := b[:min(len(b), shownMax)]
		for !utf8.Valid(cut) { // in the middle of a character
			cut = cut[:len(cut)-1]
		}
		out.Text = string(cut)
		return out
	}
	out.Text, out.IsHex = fmt.Sprintf("%x", b[:min(len(b), shownMax/2)]), true
	return out
}

func isText(b []byte) bool {
	for _, r := range string(b) {
		if r == utf8.RuneError || !unicode.IsPrint(r) && !unicode.IsSpace(r) {
			return false
		}
	}
	return true
}
