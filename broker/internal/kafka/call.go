package kafka

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/budget"
	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
)

// call is one request from its arrival until its answer is written. Calls are
// pooled. What a call holds belongs to the reader until it is pushed on the
// queue, to the backend until it completes, then to the writer.
type call struct {
	connection     *connection
	api            *api
	view           dataapi.View // at its arrival
	buf            *buffer      // the request; names and batches alias it
	header         header
	flexibleHeader bool // of the answer
	held           int  // bytes noted in the connection's account
	holdsLargeSlot bool
	isPartial      bool // authorization took something out of the request
	answered       bool // guarded by the queue
	left           bool // a fetch that the writer has to begin; guarded by the queue
	encoded        bool // its answer, or the rest of it, is in the connection's output already

	limits         *limits   // nil: none
	began          time.Time // where there are limits
	isMetered      bool
	throttleMillis int32 // how long the client has to pause
	// amend, when not nil, completes the response before it is encoded: with what the client has no right to.
	amend func()
	// after, when not nil, is called once the answer is written or dropped.
	after func()

	// One of the four carries the answer.
	raw      []byte // without a header
	response kmsg.Response
	produce  *produceCall
	fetch    *fetchCall
}

var calls = sync.Pool{New: func() any { return new(call) }}

// recycle gives the call and its buffers back.
func (k *call) recycle() {
	if k.produce != nil {
		k.produce.recycle()
	}
	if k.fetch != nil {
		k.fetch.recycle()
	}
	if k.after != nil {
		k.after()
	}
	if k.buf != nil {
		k.buf.put()
	}
	*k = call{}
	calls.Put(k)
}

// silent reports a call that gets no answer: a produce that asked for none.
func (k *call) silent() bool { return k.produce != nil && k.produce.req.Acks == dataapi.AcksNone }

// failed reports a silent call that went wrong.
func (k *call) failed() bool { return k.produce != nil && k.produce.failed() }

// encode adds the answer's body.
func (k *call) encode(o *output) {
	switch {
	case k.produce != nil:
		o.encoded = k.produce.appendResponse(o.encoded, k.header.version, k.connection.backend, k.throttleMillis)
	case k.fetch != nil:
		if k.limits != nil {
			k.connection.throttle(k, k.limits.fetched.use(float64(k.fetch.size()), time.Now()))
		}
		k.fetch.encode(o, k.header.version, k.connection.backend, k.throttleMillis)
	default:
		if whole, ok := k.response.(*wholeMetadata); ok {
			o.insert(whole.body) // shared by all
			return
		}
		if k.amend != nil {
			k.amend()
		}
		if shared, ok := k.response.(*kmsg.ShareFetchResponse); ok && k.limits != nil {
			k.connection.throttle(k, k.limits.fetched.use(float64(sharedBytes(shared)), time.Now()))
		}
		tellPause(k.response, k.throttleMillis)
		replaceNulls(k.response)
		o.encoded = k.response.AppendTo(o.encoded)
	}
}

// thenAmend adds to what completes the response.
func (k *call) thenAmend(next func()) {
	first := k.amend
	k.amend = func() {
		if first != nil {
			first()
		}
		next()
	}
}

// starter takes over a call whose request body is given, and returns when the next
// request may be read. An error ends the connection.
type starter func(c *connection, ctx context.Context, k *call, body []byte) error

// decodedGrowth is how many bytes a byte of a request becomes when it is decoded and
// answered. The shortest elements grow the most: a topic's name of one letter takes
// three bytes on the wire and, with its answer, about a hundred here.
const decodedGrowth = 32

// small makes a starter of a function that fills a response of the request's version
// on the connection's reading goroutine. The next request waits for it, so it must
// not wait for other clients.
func small[Req kmsg.Request, Resp kmsg.Response](fill func(context.Context, *listener, Req, Resp)) starter {
	return sized(func(*listener, Req) int { return 0 }, fill)
}

// sized is small for an API whose answer may be much larger than its request: bytes
// says how large, before it is made.
func sized[Req kmsg.Request, Resp kmsg.Response](bytes func(*listener, Req) int, fill func(context.Context, *listener, Req, Resp)) starter {
	return func(c *connection, ctx context.Context, k *call, body []byte) error {
		req, err := c.decode(ctx, k, body)
		if req == nil {
			return err
		}
		n := bytes(c.listener, req.(Req))
		if n > budget.Reserve {
			err = c.enterLarge(ctx, k)
		}
		if err == nil && n > 0 {
			err = c.hold(ctx, k, n)
		}
		if err == nil {
			err = c.alone(ctx, n, func() { fill(ctx, c.listener, req.(Req), k.response.(Resp)) })
		}
		if err != nil {
			c.finish(k)
			return err
		}
		return c.pushAnswered(ctx, k)
	}
}

// withCall is small for a function that has to know who asks.
func withCall[Req kmsg.Request, Resp kmsg.Response](fill func(context.Context, *call, Req, Resp)) starter {
	return func(c *connection, ctx context.Context, k *call, body []byte) error {
		req, err := c.decode(ctx, k, body)
		if req == nil {
			return err
		}
		fill(ctx, k, req.(Req), k.response.(Resp))
		return c.pushAnswered(ctx, k)
	}
}

// change proposes a change of who may do what.
func (k *call) change(ctx context.Context, cmd metadata.Command) error {
	c := k.connection
	ctx, cancel := context.WithTimeout(ctx, c.cfg.WaitMax)
	defer cancel()
	_, err := c.backend.Propose(ctx, cmd)
	return err
}

// later makes a starter of a function that returns at once and has its response
// filled by the time that it calls answered: once, from any goroutine, possibly before
// it returns. Further requests are read meanwhile; their answers wait for this one,
// since answers go out in order.
func later[Req kmsg.Request, Resp kmsg.Response](begin func(ctx context.Context, k *call, req Req, resp Resp, answered func())) starter {
	return func(c *connection, ctx context.Context, k *call, body []byte) error {
		req, err := c.decode(ctx, k, body)
		if req == nil {
			return err
		}
		if c.direct.possible() && c.queue.idle() {
			return c.beginFirst(ctx, k, func(answered func()) { begin(ctx, k, req.(Req), k.response.(Resp), answered) })
		}
		if err := c.push(ctx, k); err != nil {
			return err
		}
		begin(ctx, k, req.(Req), k.response.(Resp), func() { c.queue.complete(k) })
		return nil
	}
}

// beginFirst begins a call before it is queued, so that an answer which is there at once needs no writer. Most
// heartbeats are like that. The queue must be idle: then it has room, and the push cannot fail.
func (c *connection) beginFirst(ctx context.Context, k *call, begin func(answered func())) error {
	c.meterRequest(k)
	// The call is complete when it is both answered and queued. Whichever comes second says so.
	var isHalfDone atomic.Bool
	step := func() {
		if isHalfDone.Swap(true) {
			c.queue.complete(k)
		}
	}
	if begin(step); isHalfDone.Load() {
		return c.pushAnswered(ctx, k)
	}
	if err := c.push(ctx, k); err != nil {
		return err
	}
	step()
	return nil
}

// decode reads a request and gives the call an empty response of its version. The
// request's byte slices alias the call's buffer. Without a request nothing is left to do: it was refused and
// answered, or there is an error and the call is finished.
func (c *connection) decode(ctx context.Context, k *call, body []byte) (kmsg.Request, error) {
	if err := c.hold(ctx, k, len(body)*decodedGrowth); err != nil {
		c.finish(k)
		return nil, err
	}
	req := kmsg.RequestForKey(k.header.key)
	req.SetVersion(k.header.version)
	var malformed error
	if err := c.alone(ctx, len(body)*decodedGrowth, func() { malformed = req.ReadFrom(body) }); err != nil {
		c.finish(k)
		return nil, err
	}
	if malformed != nil {
		defer c.finish(k)
		return nil, c.refuse(k.header, "body is malformed")
	}
	k.response = req.ResponseKind()
	names, isAudited := "", k.api.isAudited(req)
	if isAudited {
		names = namesIn(req, k.view.Image) // Authorization takes names out of the request.
	}
	var verdict judged
	if c.guard != nil {
		verdict = c.guard.authorize(&k.api.rights, k.view.Image, req, k.response)
	}
	k.amend, k.isPartial = verdict.amend, verdict.isPartial
	if g := c.guard; !verdict.refused && asksForOperations(req) {
		k.thenAmend(func() { g.tellOperations(req, k.response) })
	}
	if !verdict.refused {
		k.meterMutations(req)
	}
	if isAudited && !verdict.isSuppressed { // Otherwise a client without any right could fill the log.
		k.audit(names)
	}
	if verdict.refused {
		return nil, c.pushAnswered(ctx, k)
	}
	c.awaitAdministered(ctx, k.view, req)
	return req, nil
}

// dispatch starts the request in buf, which it takes over. An error ends the
// connection.
func (c *connection) dispatch(ctx context.Context, buf *buffer) error {
	if c.login.isRaw {
		return c.takeToken(ctx, buf)
	}
	h := parseHeaderStart(buf.b)
	api := apiOf(h.key)
	if api != nil && api.key == kmsg.ApiVersions && !api.has(h.version) {
		return c.refuseApiVersions(ctx, buf, h)
	}
	if api == nil || !api.has(h.version) {
		c.discard(buf)
		return c.refuse(h, "API or version is not supported")
	}
	view := c.backend.View()
	if c.rules != view.Image.Access || c.security != view.Image.Security {
		c.follow(view.Image)
	}
	if !c.mayAsk(api) {
		c.discard(buf)
		return c.refuse(h, "the client has to log in first")
	}
	if !api.takes(len(buf.b)) {
		c.discard(buf)
		return c.refuse(h, "request is too large for its API")
	}
	flexible := api.isFlexible(h.version)
	body, err := skipHeaderRest(buf.b[headerMin:], flexible)
	if err != nil {
		c.discard(buf)
		return c.refuse(h, "header is malformed")
	}
	k := c.newCall(buf, h)
	k.api, k.view = api, view
	c.presence.identify(k)
	if api.isChange {
		c.presence.isChanging.Store(true)
		defer c.presence.isChanging.Store(false)
	}
	if k.limits = c.limitsOf(k); k.limits != nil {
		k.began = time.Now()
	}
	// The answer's header has no tags for ApiVersions, so that a client that does
	// not know the node's versions can read it.
	k.flexibleHeader = flexible && api.key != kmsg.ApiVersions
	return api.start(c, ctx, k, body)
}

// newCall wraps a request. It takes buf over, which is in the connection's account.
func (c *connection) newCall(buf *buffer, h header) *call {
	k := calls.Get().(*call)
	*k = call{connection: c, buf: buf, header: h, held: cap(buf.b)}
	return k
}

// pushAnswered queues a call that has its answer, unless it can be sent at once.
func (c *connection) pushAnswered(ctx context.Context, k *call) error {
	c.meterRequest(k)
	if (k.response != nil || k.raw != nil) && c.in.buffered() == 0 && c.direct.possible() && c.queue.idle() {
		sent, err := c.sendNow(k)
		if sent || err != nil {
			c.finish(k)
			return err
		}
	}
	if err := c.push(ctx, k); err != nil {
		return err
	}
	c.queue.complete(k)
	return nil
}

// push queues a call, or gives it up when ctx ends first.
func (c *connection) push(ctx context.Context, k *call) error {
	c.meterRequest(k)
	if c.startWriter != nil {
		c.startWriter()
		c.startWriter = nil
	}
	err := c.queue.push(ctx, k)
	if err != nil {
		c.finish(k)
	}
	return err
}

// refuse reports a request that the protocol has no answer for; the connection
// is then closed, as Kafka does.
func (c *connection) refuse(h header, why string) error {
	c.logRefusal(h, why)
	return fmt.Errorf("request with API key %d version %d: %s", h.key, h.version, why)
}

func (c *connection) logRefusal(h header, why string) {
	c.cfg.Logger.Warn("kafka request refused", "peer", c.nc.RemoteAddr().String(),
		"reason", why, "api", h.key, "version", h.version)
}
