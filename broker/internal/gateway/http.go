package gateway

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/budget"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

const (
	// transferTimeout bounds the arrival of a request, and the sending of a response.
	transferTimeout = time.Minute
	headerBytesMax  = 16 << 10
	// onBehalfHeader marks a request that the console passes on. An ACL that allows the console's own address does not
	// apply to that request.
	onBehalfHeader = "Ister-On-Behalf"
)

// ErrTooLarge is in the chain of the refusal of a body or a record that is above its limit.
var ErrTooLarge = errors.New("too large")

// tooLarge is a refusal that is also ErrTooLarge.
type tooLarge struct{ *refusal.Refusal }

func (e tooLarge) Unwrap() []error { return []error{e.Refusal, ErrTooLarge} }

type connKey struct{}

// NewServer is a server with every wait bounded. It speaks HTTP/1.1 only: a connection then has one request at a time,
// so that the limit on connections bounds requests too, and a stalled request can be ended without affecting others.
func (g *Gateway) NewServer(handler http.Handler) *http.Server {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	return &http.Server{
		Handler: handler, Protocols: protocols,
		MaxHeaderBytes:    headerBytesMax + base64.StdEncoding.EncodedLen(g.TokenBytesMax()), // A token may be a password.
		ReadHeaderTimeout: 10 * time.Second, ReadTimeout: transferTimeout,
		WriteTimeout: 2 * transferTimeout, IdleTimeout: 2 * time.Minute,
		ConnContext: func(ctx context.Context,
			c net.Conn) context.Context {
			return context.WithValue(ctx, connKey{}, c)
		},
	}
}

// Exchange is an authenticated HTTP request with the memory that it holds. Its handler owns it.
type Exchange struct {
	Caller Caller

	w      http.ResponseWriter
	r      *http.Request
	memory *budget.Account
	intake Intake
}

// Begin authenticates a request. Unless it fails, End must follow.
func (g *Gateway) Begin(w http.ResponseWriter, r *http.Request) (*Exchange, error) {
	var caller Caller
	shown, err := credentialsOf(r)
	if err == nil {
		caller, err = g.Authenticate(r.Context(), shown)
	}
	if err != nil {
		if Status(err) == http.StatusUnauthorized {
			challenge(w, r)
		}
		return nil, err
	}
	if r.Header.Get(onBehalfHeader) != "" {
		caller.Host = access.AnyHost
	}
	caller.path = r.URL.Path
	conn, _ := r.Context().Value(connKey{}).(net.Conn)
	memory := g.cfg.Memory.Open(func() {
		if conn != nil {
			Abort(conn)
		}
	})
	return &Exchange{Caller: caller, w: w, r: r, memory: memory, intake: g.NewIntake(memory)}, nil
}

// challenge sets the header that tells a client with status 401 how to authenticate. The error invalid_token tells the
// client to fetch a new token (RFC 6750, 3). Basic is not offered in that case, because a browser would prompt its
// user.
func challenge(w http.ResponseWriter, r *http.Request) {
	const bearer = `Bearer realm="ister"`
	if shown, _ := credentialsOf(r); shown.IsBearer {
		w.Header().Set("WWW-Authenticate", bearer+`, error="invalid_token"`)
		return
	}
	w.Header().Set("WWW-Authenticate", `Basic realm="ister", charset="UTF-8"`)
	w.Header().Add("WWW-Authenticate", bearer)
}

func credentialsOf(r *http.Request) (Credentials, error) {
	shown := Credentials{Remote: r.RemoteAddr, TLS: r.TLS}
	if local, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr); ok {
		shown.Local = local.String()
	}
	header := r.Header.Get("Authorization")
	if header == "" {
		return shown, nil
	}
	if kind, token, _ := strings.Cut(header, " "); strings.EqualFold(kind, "Bearer") {
		shown.Secret, shown.IsBearer = strings.TrimSpace(token), true
		return shown, nil
	}
	var isBasic bool
	if shown.User, shown.Secret, isBasic = r.BasicAuth(); !isBasic {
		return shown, refusal.New(refusal.LoginFailed, "Authorization",
			"the header is neither a token (Bearer) nor a user and a password (Basic)", "send one of those")
	}
	return shown, nil
}

// End gives the memory back. It may be called on nil.
func (x *Exchange) End() {
	if x != nil {
		x.memory.Give(int(x.memory.Held()))
		x.memory.Close()
		x.intake.End()
	}
}

// Memory is the account of the request. End gives back all that it still holds.
func (x *Exchange) Memory() *budget.Account { return x.memory }

// Reserve takes n more bytes from the budget until End, and waits for room. Refusal: Exhausted.
func (x *Exchange) Reserve(n int) error {
	err := x.intake.Take(x.r.Context(), n, int(x.memory.Held()))
	if errors.Is(err, budget.ErrShort) {
		return noRoom()
	}
	return err
}

func noRoom() error {
	return refusal.New(refusal.Overloaded, "memory", "the broker has no room for the request",
		"send smaller requests, try again, or raise --client-memory-bytes")
}

// Body reads the body, which may have up to bytesMax bytes. Refusals: Invalid, with ErrTooLarge if it has more;
// Exhausted.
func (x *Exchange) Body(bytesMax int) ([]byte, error) {
	bytesMax = min(bytesMax, x.memory.Budget().Largest()/2) // While it grows, it is held twice.
	if x.r.ContentLength > int64(bytesMax) {
		return nil, bodyTooLarge(strconv.FormatInt(x.r.ContentLength, 10), bytesMax)
	}
	size := int(x.r.ContentLength)
	if size < 0 {
		size = bytesMax + 1
	}
	body, err := x.intake.Read(x.r.Context(), x.r.Body, size)
	if errors.Is(err, budget.ErrShort) {
		return nil, noRoom()
	}
	if err != nil {
		return nil, refusal.New(refusal.InvalidArgument, "body",
			fmt.Sprintf("the body broke off after %d bytes: %v", len(body), err), "send it again")
	}
	if len(body) > bytesMax {
		return nil, bodyTooLarge("more than "+strconv.Itoa(bytesMax), bytesMax)
	}
	return body, nil
}

func bodyTooLarge(got string, bytesMax int) error {
	return tooLarge{refusal.New(refusal.BatchTooLarge, "body",
		fmt.Sprintf("the body has %s bytes, expected at most %d", got, bytesMax), "send less in one request")}
}

// Respond sends the response. A client that does not read it loses its connection when others need the memory.
func (x *Exchange) Respond(status int, contentType string, body []byte) {
	_ = http.NewResponseController(x.w).SetWriteDeadline(time.Now().Add(transferTimeout)) // The server's own stays.
	if len(body) > 0 {
		x.w.Header().Set("Content-Type", contentType)
		x.w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	}
	if status == http.StatusUnauthorized { // The login has ended during the request.
		challenge(x.w, x.r)
	}
	x.w.WriteHeader(status)
	x.memory.Await(budget.Reading, max(len(body), int(x.memory.Held())))
	defer x.memory.Done(budget.Reading)
	_, _ = x.w.Write(body) // The client is gone if this fails.
}

var statuses = map[refusal.Kind]int{
	refusal.Invalid: http.StatusBadRequest, refusal.NotFound: http.StatusNotFound,
	refusal.Unauthenticated: http.StatusUnauthorized, refusal.Denied: http.StatusForbidden,
	refusal.Exists: http.StatusConflict, refusal.Precondition: http.StatusConflict, refusal.Stale: http.StatusConflict,
	refusal.Exhausted: http.StatusTooManyRequests, refusal.Internal: http.StatusInternalServerError,
}

// Status is the HTTP status of an error of this package.
func Status(err error) int {
	if errors.Is(err, ErrTooLarge) {
		return http.StatusRequestEntityTooLarge
	}
	if r := refusal.As(err); r != nil && statuses[r.Kind] != 0 {
		return statuses[r.Kind]
	}
	return http.StatusServiceUnavailable
}
