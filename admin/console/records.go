package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/records"
	"github.com/ister-mq/ister/internal/leaf/names"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

const (
	// browsersMax bounds the requests for records that are served at once. Others are refused.
	browsersMax = 4
	// browseTimeout bounds one request. A search returns after searchTime with what it has found.
	browseTimeout = 10 * time.Second
	searchTime    = 3 * time.Second
	recordsMax    = 100
	recordsUsual  = 20
	// shownMax bounds what is shown of a key, a value or a header.
	shownMax = 8 << 10
)

// browser answers GET /ui/records?topic=orders&partition=all&from=latest&limit=20, which also takes search, in and
// next, and POST /ui/records. With relative=true, from=-N is the last N offsets of each partition. With
// whole=true and limit=1, nothing of the record is cut.
type browser struct {
	options Options
	turns   chan struct{}
	sent    recentIDs
}

type page struct {
	// Of the log, and the offset that the next record gets; only where one partition is read.
	Start *int64 `json:"start,omitempty"`
	End   *int64 `json:"end,omitempty"`
	// Unknown says that a leader cannot tell its end. End is then absent, and Offsets and Remaining are lower bounds.
	Unknown string `json:"unknown,omitempty"`

	// IsWhole is false if records may be missing that Next does not lead to.
	IsWhole bool `json:"whole"`

	From      string   `json:"from"` // a search from latest begins at earliest
	Offsets   int64    `json:"offsets"`
	Unstable  int64    `json:"unstable"`
	Scanned   int64    `json:"scanned"`
	Remaining int64    `json:"remaining"`
	Next      string   `json:"next,omitempty"` // PARTITION:OFFSET
	Records   []record `json:"records"`
}

type record struct {
	Partition int32     `json:"partition"`
	Offset    int64     `json:"offset"`
	Time      time.Time `json:"time,omitzero"`
	TimeNote  string    `json:"time_note,omitempty"`
	Key       *content  `json:"key"` // null: none
	Value     *content  `json:"value"`
	Headers   []header  `json:"headers"`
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
	// Schema says by which schema Text was decoded to JSON; Bytes is then the size of that. Problem says why bytes
	// that name a schema were not decoded.
	Schema  string `json:"schema,omitempty"`
	Problem string `json:"problem,omitempty"`
}

// ServeHTTP implements http.Handler.
func (b *browser) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	q, err := parseQuery(r.URL.Query())
	if err != nil {
		writeError(w, http.StatusBadRequest, err)
		return
	}
	most := shownMax
	if r.URL.Query().Get("whole") == "true" && q.Limit == 1 {
		most = math.MaxInt
	}
	b.serve(w, r, "read", q.Topic, func(ctx context.Context, as []kgo.Opt, admin *client.Client) (any, error) {
		q.Codec = records.NewCodec(admin.Schemas())
		return read(ctx, as, q, most)
	})
}

// serve does something to a topic with the rights of the caller, within the bounds on time and on requests at once.
func (b *browser) serve(w http.ResponseWriter, r *http.Request, action, topic string,
	do func(context.Context, []kgo.Opt, *client.Client) (any, error)) {
	select {
	case b.turns <- struct{}{}:
		defer func() { <-b.turns }()
	default:
		writeError(w, http.StatusTooManyRequests, fmt.Errorf("%d requests for records are being served already; try again in a moment", browsersMax))
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), browseTimeout)
	defer cancel()
	as, err := b.options.records(r.WithContext(ctx), action, topic)
	var answer any
	var admin *client.Client
	if err == nil {
		admin, err = client.New(b.options.client(r))
	}
	if err == nil {
		defer admin.Close()
		answer, err = do(ctx, as, admin)
	}
	switch {
	case errors.Is(err, records.ErrQuery), errors.Is(err, records.ErrMisfit):
		writeError(w, http.StatusBadRequest, err)
	case err != nil:
		writeError(w, http.StatusServiceUnavailable, err)
	default:
		writeJSON(w, answer)
	}
}

func parseQuery(v url.Values) (records.Query, error) {
	q := records.Query{
		Topic: names.KafkaTopic(v.Get("topic")), Partition: records.AllPartitions, From: cmp.Or(v.Get("from"), records.Latest),
		Contains: text.Decode(v.Get("search")), In: v.Get("in"), Limit: recordsUsual, ShowsHex: true,
	}
	if q.Topic == "" {
		return q, errors.New("topic: got nothing, expected the name of a topic")
	}
	if given := v.Get("partition"); given != "all" {
		partition, err := userinput.Int(given)
		if err != nil || partition < 0 || partition > math.MaxInt32 {
			return q, fmt.Errorf("partition: got %.40q, expected all, or a number from 0", given)
		}
		q.Partition = int32(partition)
	}
	if given := v.Get("limit"); given != "" {
		limit, err := userinput.Int(given)
		if q.Limit = int(limit); err != nil || limit < 1 || limit > recordsMax {
			return q, fmt.Errorf("limit: got %.40q, expected 1 to %d", given, recordsMax)
		}
	}
	if given := v.Get("next"); given != "" {
		q.Resume = &records.Position{}
		if _, err := fmt.Sscanf(given, "%d:%d", &q.Resume.Partition, &q.Resume.Offset); err != nil {
			return q, fmt.Errorf("next: got %.40q, expected the next of the page before, such as 3:120", given)
		}
	}
	if offset, err := strconv.ParseInt(q.From, 10, 64); err == nil && offset < 0 && v.Get("relative") != "true" {
		q.From = records.Earliest // as for any offset before the log's start
	}
	if q.Contains != "" && strings.EqualFold(q.From, records.Latest) {
		q.From = records.Earliest
	}
	return q, nil
}

// read asks the partitions' leaders, as any client does. It cuts each key, value and header to most bytes.
func read(ctx context.Context, as []kgo.Opt, q records.Query, most int) (page, error) {
	q.Until = time.Now().Add(searchTime)
	got, err := records.Read(ctx, as, q)
	found := page{
		From: q.From, Offsets: got.Offsets, Unstable: got.Unstable, Scanned: got.Scanned, Remaining: got.Remaining, Records: []record{},
		Unknown: got.Unknown(), IsWhole: got.Result() == client.Whole,
	}
	if q.Partition != records.AllPartitions {
		found.Start = &got.Start
		if found.Unknown == "" {
			found.End = &got.End
		}
	}
	if got.Next != nil {
		found.Next = fmt.Sprintf("%d:%d", got.Next.Partition, got.Next.Offset)
	}
	for _, r := range got.Records {
		found.Records = append(found.Records, recordOf(ctx, q.Codec, r, most))
	}
	return found, err
}

func recordOf(ctx context.Context, codec *records.Codec, r *kgo.Record, most int) record {
	out := record{Partition: r.Partition, Offset: r.Offset, Headers: []header{}}
	out.Time, out.TimeNote = records.TimeOf(r)
	out.Key = decodedContent(ctx, codec, r, records.Key, most)
	out.Value = decodedContent(ctx, codec, r, records.Value, most)
	for _, h := range r.Headers {
		out.Headers = append(out.Headers, header{Name: text.Show(h.Key), Value: contentOf(h.Value, most)})
	}
	return out
}

// decodedContent is a key or a value, as JSON if it has a schema.
func decodedContent(ctx context.Context, codec *records.Codec, r *kgo.Record, part records.Part, most int) *content {
	decoded, err := codec.Decode(ctx, r, part)
	if decoded != nil {
		out := textContent(decoded.JSON, most)
		out.Schema = text.Line(decoded.Schema.String())
		return out
	}
	out := contentOf(*part.Of(r), most)
	if err != nil && (part == records.Value || !errors.Is(err, records.ErrUnknownSchema)) { // Many keys are numbers.
		out.Problem = text.Line(err.Error())
	}
	return out
}

// contentOf cuts what is long, and gives in hexadecimal what is no text.
func contentOf(b []byte, most int) *content {
	switch {
	case b == nil:
		return nil
	case records.IsText(b):
		return textContent(b, most)
	}
	return &content{Text: fmt.Sprintf("%x", b[:min(len(b), most/2)]), IsHex: true, Bytes: len(b)}
}

func textContent(b []byte, most int) *content {
	end := min(len(b), most)
	for end > 0 && end < len(b) && !utf8.RuneStart(b[end]) { // in the middle of a character
		end--
	}
	return &content{Text: string(b[:end]), Bytes: len(b)}
}
