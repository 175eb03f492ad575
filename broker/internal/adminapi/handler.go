package adminapi

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/oidc"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// Config of the handler. Zero fields take the default.
type Config struct {
	// Logger gets one line for each change asked for, with who asked, and one for
	// each fault. Default: none.
	Logger *slog.Logger
	// Denied is told what the ACLs refuse; nil: nobody is.
	Denied access.Reporter
	// Metrics answers GET /metrics for a caller that sees only some topics and groups; nil leaves it out.
	Metrics func(sees func(access.Resource) bool) http.Handler
	// Console serves the page for people below /ui/; nil leaves it out.
	Console http.Handler
	// ControllerWait is how long a request waits while no controller is known,
	// before it is refused with NO_CONTROLLER. Default 3 s, less than clients give one attempt.
	ControllerWait time.Duration
	// Now is the clock that dry runs decide with. Default time.Now.
	Now func() time.Time
	// Dial connects to the controller, to which requests are sent on. Default TCP,
	// with a timeout of 1 s. Over TLS it shows this node's certificate and negotiates h2.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// OthersLogIn has callers on other machines log in also while authorization is off. Default false.
	OthersLogIn bool
	// Tokens checks the tokens of an OIDC issuer; nil: they are refused.
	Tokens *oidc.Verifier
	// Settings are those that the node was started with.
	Settings []NodeSetting
	// LogLevel is the level of what the node logs; nil: it cannot be changed.
	LogLevel *slog.LevelVar
}

// service is what the services share.
type service struct {
	backend Backend
	logger  *slog.Logger
	now     func() time.Time
	wait    time.Duration // for what a node that has just started does not know yet
	// remote asks the controller from the node that is asked for its status.
	remote adminv1connect.ClusterServiceClient
	// passwords has room for one: whoever fills it may check a password.
	passwords chan struct{}
	tokens    *oidc.Verifier
	audited   *audit
	denied    access.Reporter
	settings  []NodeSetting
	level     *logLevel // nil: it cannot be changed
	running   runningRequests
	tallies   tallies
	paces     paces
	relief    reliefCache
}

var serviceHandlers []func(*service, []connect.HandlerOption) (path string, _ http.Handler)

// register adds a service whose requests are sent on to the controller. The service's file calls it in its init, and
// adds what each method needs to permissions.
func register[Service any](
	newHandler func(Service, ...connect.HandlerOption) (string, http.Handler), implement func(*service) Service,
) {
	serviceHandlers = append(serviceHandlers, func(s *service, options []connect.HandlerOption) (string, http.Handler) {
		return newHandler(implement(s), options...)
	})
}

// Handler serves the admin API and the plain HTTP paths beside it.
func Handler(backend Backend, config Config) http.Handler {
	config.Logger = cmp.Or(config.Logger, slog.New(slog.DiscardHandler))
	config.ControllerWait = cmp.Or(config.ControllerWait, 3*time.Second)
	if config.Now == nil {
		config.Now = time.Now
	}
	if config.Dial == nil {
		config.Dial = (&net.Dialer{Timeout: time.Second}).DialContext
	}
	s := &service{
		backend: backend, logger: config.Logger, now: config.Now, wait: config.ControllerWait, passwords: make(chan struct{}, 1), audited: new(audit),
		settings: config.Settings, level: newLogLevel(config.LogLevel, config.Logger), tokens: config.Tokens,
		denied: config.Denied,
	}
	options := s.options()
	services := http.NewServeMux()
	services.Handle(adminv1connect.NewBrokerConfigServiceHandler(brokerConfigService{s}, options...))
	services.Handle(adminv1connect.NewTopicsServiceHandler(topicsService{s}, options...))
	services.Handle(adminv1connect.NewNamespacesServiceHandler(namespacesService{s}, options...))
	services.Handle(adminv1connect.NewAccessServiceHandler(accessService{s}, options...))
	for _, handler := range serviceHandlers {
		services.Handle(handler(s, options))
	}
	groups, groupsHandler := adminv1connect.NewGroupsServiceHandler(groupsService{s}, options...)
	services.Handle(adminv1connect.GroupsServiceListGroupsProcedure, groupsHandler)
	transactions, transactionsHandler := adminv1connect.NewTransactionsServiceHandler(transactionsService{s}, options...)
	services.Handle(adminv1connect.TransactionsServiceListTransactionsProcedure, transactionsHandler)
	forward := newForwarder(backend, services, config)
	s.remote = adminv1connect.NewClusterServiceClient(&http.Client{Transport: statusTransport{forward}}, "http://controller")

	mux := http.NewServeMux()
	mux.Handle("/", unknownMethod(forward))
	mux.Handle(adminv1connect.ClusterServiceGetStatusProcedure, http.MaxBytesHandler(services, statusRequestMax))
	mux.Handle(adminv1connect.ClusterServiceGetSettingsProcedure, http.MaxBytesHandler(services, statusRequestMax))
	mux.Handle(adminv1connect.ClusterServiceSetLogLevelProcedure, http.MaxBytesHandler(services, statusRequestMax))
	mux.Handle(adminv1connect.ClusterServiceRecoverClusterProcedure, http.MaxBytesHandler(s.recovery(), statusRequestMax))
	holds := hereWithoutController(backend, services, forward)
	mux.Handle(adminv1connect.TopicsServiceHoldCompactionProcedure, holds)
	mux.Handle(adminv1connect.TopicsServiceReleaseCompactionProcedure, holds)
	mux.Handle(groups, http.MaxBytesHandler(groupsHandler, groupsRequestMax))
	mux.Handle(adminv1connect.GroupsServiceListGroupsProcedure, hereIfKnown(backend, model.OffsetsTopic, services, forward))
	mux.Handle(transactions, http.MaxBytesHandler(transactionsHandler, groupsRequestMax))
	mux.Handle(adminv1connect.TransactionsServiceListTransactionsProcedure,
		hereIfKnown(backend, model.TransactionsTopic, services, forward))
	mux.Handle(adminv1connect.AccessServiceListAuditProcedure, http.MaxBytesHandler(services, statusRequestMax))
	if replicas, ok := backend.(ReplicaLogs); ok {
		salvage, salvageHandler := adminv1connect.NewSalvageServiceHandler(salvageService{s, replicas.ReplicaLog}, options...)
		mux.Handle(salvage, http.MaxBytesHandler(salvageHandler, statusRequestMax))
	}
	if checker, ok := backend.(Checker); ok {
		health, healthHandler := adminv1connect.NewHealthServiceHandler(healthService{checker}, options...)
		mux.Handle(health, http.MaxBytesHandler(healthHandler, statusRequestMax))
	}
	mux.HandleFunc("GET /healthz", s.health)
	mux.HandleFunc("GET /readyz", s.ready)
	mux.HandleFunc("GET /ister/node", s.node)
	mux.HandleFunc("GET "+profilesPath+"{name...}", s.profile)
	if config.Metrics != nil {
		mux.Handle("GET /metrics", s.metricsPage(config.Metrics))
	}
	if config.Console != nil {
		mux.Handle("/ui/", config.Console)
		mux.Handle("GET /{$}", http.RedirectHandler("/ui/", http.StatusFound))
	}
	if config.OthersLogIn {
		return s.noteOrigin(s.refuseStrangers(mux))
	}
	return s.noteOrigin(mux)
}

func (s *service) options() []connect.HandlerOption {
	return []connect.HandlerOption{
		connect.WithCodec(jsonCodec{"json"}), connect.WithCodec(jsonCodec{"json; charset=utf-8"}),
		connect.WithReadMaxBytes(maxRequestBytes),
		connect.WithInterceptors(connect.UnaryInterceptorFunc(s.intercept)),
	}
}

const (
	// statusRequestMax bounds the body of a method that is not read by readBody; it has
	// no fields to speak of.
	statusRequestMax = 16 << 10
	// groupsRequestMax is the same for groups and transactions, which every node answers by itself.
	groupsRequestMax = 256 << 10
	// streamsPerConnection bounds the requests that one HTTP/2 connection has open.
	streamsPerConnection = 32
)

// NewServer is an http.Server for Handler, with HTTP/1.1 and cleartext HTTP/2 and
// every wait bounded.
func NewServer(handler http.Handler) *http.Server {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true)
	return &http.Server{
		Handler: handler, Protocols: protocols,
		ReadHeaderTimeout: 10 * time.Second, ReadTimeout: time.Minute, IdleTimeout: 2 * time.Minute,
		WriteTimeout:   10 * time.Minute, // some methods wait for an operation
		HTTP2:          &http.HTTP2Config{MaxConcurrentStreams: streamsPerConnection, MaxReceiveBufferPerConnection: 256 << 10, MaxReceiveBufferPerStream: 64 << 10},
		MaxHeaderBytes: 64 << 10,
	}
}

// unknownMethod sends known methods on and answers others with what there is.
func unknownMethod(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, known := idempotencyLevels[r.URL.Path]; known {
			next.ServeHTTP(w, r)
			return
		}
		writeJSON(w, http.StatusNotFound, map[string]string{
			"code":    "unimplemented",
			"message": fmt.Sprintf("%s is not a path of this node; expected /ister.admin.v1.<Service>/<Method> (POST, JSON), /healthz, /readyz, /metrics, /ister/node or /ui/ (a page for people)", r.URL.Path),
		})
	})
}

// health says that the process runs, and that a change may be repeated with its request id.
func (s *service) health(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set(receiptsHeader, "on")
	writeJSON(w, http.StatusOK, map[string]string{"status": "alive"})
}

// ready says whether the node serves, with the reasons when it does not. With ?exclude=quorum it needs no lease.
func (s *service) ready(w http.ResponseWriter, r *http.Request) {
	ok, reasons := s.backend.Ready()
	if r.URL.Query().Get("exclude") == "quorum" && membership.LacksOnlyLease(reasons) {
		ok, reasons = true, nil
	}
	status := http.StatusOK
	if !ok {
		status = http.StatusServiceUnavailable
	}
	if reasons == nil {
		reasons = []string{}
	}
	writeJSON(w, status, map[string]any{"ready": ok, "reasons": reasons})
}

func (s *service) node(w http.ResponseWriter, _ *http.Request) {
	writeJSON(w, http.StatusOK, s.backend.Info())
}

func writeJSON(w http.ResponseWriter, status int, value any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(value) // the caller is gone if this fails
}

// intercept finds out who asks, lets only those through who may, turns errors into the API's, recovers
// nothing, and writes changes down. Within it the strings of requests and responses are the bytes that Kafka clients
// use, and outside they are text.
func (s *service) intercept(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, request connect.AnyRequest) (connect.AnyResponse, error) {
		began := time.Now()
		client, err := clientOf(request.Header().Get(clientHeader))
		if err != nil {
			return nil, connectError(err, model.NoNode)
		}
		ctx = context.WithValue(ctx, forwardedKey{}, request.Header().Get(forwardedHeader) != "")
		if err := s.awaitRules(ctx, request.Spec().Procedure); err != nil {
			return nil, connectError(err, model.NoNode)
		}
		attempt, err := s.newAttempt(ctx, request)
		if err != nil {
			return nil, connectError(err, model.NoNode)
		}
		text.DecodeMessage(request.Any().(proto.Message))
		from := originOf(ctx)
		who, loginErr := s.who(ctx, from)
		if !s.backend.Access().Enabled && !from.isPassword() {
			loginErr = nil // a token that has ended keeps nobody out of an open cluster
		}
		who.client = client
		ctx = context.WithValue(ctx, callerKey{}, who)
		var response connect.AnyResponse
		if err = loginErr; err == nil {
			err = s.authorize(who, request.Spec().Procedure, request.Any())
		}
		switch {
		case attempt != nil:
			attempt.began = began
			response, err = attempt.run(ctx, request, loginErr, err, next)
		case err == nil:
			response, err = next(ctx, request)
		}
		s.note(ctx, request, attempt, response, err)
		if err == nil {
			err = cmp.Or(s.checkAgain(who, request), errCutShort(ctx, request, began))
		}
		if err != nil {
			controller, _ := s.backend.Controller()
			passageOf(ctx).redirected = refusal.Is(err, refusal.NotController)
			return nil, connectError(err, controller)
		}
		s.hide(who, request.Spec().Procedure, response)
		text.EncodeMessage(response.Any().(proto.Message))
		return response, nil
	}
}

// deadlineMargin is how long before a deadline the other nodes end their part of a request.
const deadlineMargin = 50 * time.Millisecond

// errAtDeadline is nil unless a request has come to its deadline, which may have ended its waits and checks early.
func errAtDeadline(ctx context.Context, began time.Time) error {
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) <= min(deadlineMargin, deadline.Sub(began)/10) {
		return context.DeadlineExceeded
	}
	return ctx.Err()
}

// errCutShort is the error that replaces an answer which comes at its deadline.
func errCutShort(ctx context.Context, request connect.AnyRequest, began time.Time) error {
	ended := errAtDeadline(ctx, began)
	if ended == nil || !isChange(request) {
		return ended
	}
	return refusal.New(refusal.OutcomeUnknown, "", "the time was over before the request was known to be complete",
		"repeat it with the same request id and a longer timeout, or look at the present state")
}

type forwardedKey struct{}

// forwarded reports a request that another node sent on.
func forwarded(ctx context.Context) bool {
	f, _ := ctx.Value(forwardedKey{}).(bool)
	return f
}
