package load

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/internal/leaf/sleep"
)

func init() {
	protocols["http"] = newHTTPProducer
	definite = append(definite, errNotWritten)
}

var (
	errNotWritten = errors.New("the broker says that the record was not written")
	errUnsent     = errors.New("the request reached no broker")
)

const (
	httpTimeout  = 40 * time.Second // longer than a broker tries to write
	httpBatchMax = 500
	httpBytesMax = 1 << 20
)

// httpClient calls the HTTP ports of the brokers in turn.
type httpClient struct {
	client    *http.Client
	bootstrap Bootstrap
	addresses func() []string
	turn      atomic.Uint32
}

func newHTTPClient(bootstrap Bootstrap, addresses func() []string) *httpClient {
	transport := &http.Transport{
		TLSClientConfig: bootstrap.TLS, MaxIdleConnsPerHost: 64, DialContext: (&net.Dialer{Timeout: time.Second}).DialContext,
	}
	client := &http.Client{Transport: transport, Timeout: httpTimeout}
	return &httpClient{client: client, bootstrap: bootstrap, addresses: addresses}
}

// post sends a request, as JSON unless it is nil, and decodes the response whatever its status.
func (c *httpClient) post(ctx context.Context, path string, request, response any) (status int, err error) {
	addresses := c.addresses()
	if len(addresses) == 0 {
		return 0, errUnsent
	}
	var body []byte
	if request != nil {
		if body, err = json.Marshal(request); err != nil {
			return 0, err
		}
	}
	base := "http://"
	if c.bootstrap.TLS != nil {
		base = "https://"
	}
	base += addresses[int(c.turn.Add(1))%len(addresses)]
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, base+"/v1/"+path, bytes.NewReader(body))
	if err != nil {
		return 0, err
	}
	token, err := c.bootstrap.tokenFor(r.URL.Host)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", errUnsent, err)
	}
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	answer, err := c.client.Do(r)
	if op, isNet := errors.AsType[*net.OpError](err); isNet && op.Op == "dial" {
		return 0, fmt.Errorf("%w: %w", errUnsent, err)
	}
	if err != nil {
		return 0, err
	}
	defer func() { _ = answer.Body.Close() }()
	return answer.StatusCode, json.NewDecoder(answer.Body).Decode(response)
}

// httpRecord is a record in requests and responses.
type httpRecord struct {
	Key           []byte `json:"key_base64"`
	Value         []byte `json:"value_base64"`
	Outcome       string `json:"outcome,omitempty"`
	Partition     int32  `json:"partition,omitempty"`
	Offset        int64  `json:"offset,omitempty"`
	Timestamp     int64  `json:"timestamp,omitempty"`
	DeliveryCount int32  `json:"delivery_count,omitempty"`
	Receipt       string `json:"receipt,omitempty"`
}

type httpRecords struct {
	Message string       `json:"message,omitempty"`
	Records []httpRecord `json:"records"`
}

// httpProducer has one request under way at a time, which keeps the order of keys.
type httpProducer struct {
	client *httpClient
	stop   context.CancelFunc
	wake   chan struct{}
	ended  chan struct{}
	open   atomic.Int64 // records without an outcome

	mu    sync.Mutex
	queue []httpSend // guarded by mu
}

type httpSend struct {
	record *kgo.Record
	done   func(*kgo.Record, error)
}

func newHTTPProducer(_ context.Context, c Config) (producer, error) {
	ctx, stop := context.WithCancel(context.Background())
	p := &httpProducer{
		client: newHTTPClient(c.Bootstrap, c.Gateway.Addresses), stop: stop,
		wake: make(chan struct{}, 1), ended: make(chan struct{}),
	}
	go p.run(ctx)
	return p, nil
}

func (*httpProducer) Library() string { return "net/http" }

func (p *httpProducer) Produce(_ context.Context, r *kgo.Record, done func(*kgo.Record, error)) {
	p.open.Add(1)
	p.mu.Lock()
	p.queue = append(p.queue, httpSend{r, done})
	p.mu.Unlock()
	sleep.Wake(p.wake)
}

func (p *httpProducer) Flush(ctx context.Context) error {
	for p.open.Load() > 0 {
		if err := sleep.For(ctx, backoffFirst); err != nil {
			return err
		}
	}
	return nil
}

// Close ends what is left with an error.
func (p *httpProducer) Close() {
	p.stop()
	<-p.ended
	p.client.client.CloseIdleConnections()
}

func (p *httpProducer) run(ctx context.Context) {
	defer close(p.ended)
	for {
		if batch := p.next(); len(batch) > 0 {
			p.send(ctx, batch)
			p.open.Add(-int64(len(batch)))
			continue
		}
		if ctx.Err() != nil {
			return
		}
		select {
		case <-p.wake:
		case <-ctx.Done():
		}
	}
}

// next takes a batch of the oldest record's topic out of the queue.
func (p *httpProducer) next() (batch []httpSend) {
	p.mu.Lock()
	defer p.mu.Unlock()
	size := 0
	p.queue = slices.DeleteFunc(p.queue, func(s httpSend) bool {
		if len(batch) > 0 && (s.record.Topic != batch[0].record.Topic || len(batch) == httpBatchMax || size > httpBytesMax) {
			return false
		}
		batch, size = append(batch, s), size+len(s.record.Value)
		return true
	})
	return batch
}

// send retries a request only if no broker has begun to write it, which a response without records shows.
func (p *httpProducer) send(ctx context.Context, batch []httpSend) {
	var request, response httpRecords
	for _, s := range batch {
		request.Records = append(request.Records, httpRecord{Key: s.record.Key, Value: s.record.Value})
	}
	path := "topics/" + url.PathEscape(batch[0].record.Topic) + "/produce-batch"
	var err error
	for attempt := 0; ; attempt++ {
		response = httpRecords{}
		_, err = p.client.post(ctx, path, request, &response)
		if isUnsent := errors.Is(err, errUnsent) || err == nil && len(response.Records) == 0; !isUnsent {
			break
		}
		if err = sleep.For(ctx, backoff(attempt)); err != nil {
			break
		}
	}
	if err == nil && len(response.Records) != len(batch) {
		err = fmt.Errorf("%d outcomes came for %d records", len(response.Records), len(batch))
	}
	for i, s := range batch {
		switch {
		case err != nil:
			s.done(s.record, err)
		case response.Records[i].Outcome == "written":
			s.record.Partition, s.record.Offset = response.Records[i].Partition, response.Records[i].Offset
			s.done(s.record, nil)
		case response.Records[i].Outcome == "failed":
			s.done(s.record, fmt.Errorf("%w: %s", errNotWritten, response.Message))
		default:
			s.done(s.record, errors.New(response.Message))
		}
	}
}
