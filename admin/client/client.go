package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// DefaultEndpoint is where a node's admin port listens by default.
const DefaultEndpoint = "127.0.0.1:50051"

// EndpointVariable is the environment variable with endpoints, comma-separated.
const EndpointVariable = "ISTER_ADMIN_ENDPOINT"

// OnBehalfHeader marks the calls of a client that passes those of others on.
const OnBehalfHeader = "Ister-On-Behalf"

// ActorHeader carries who asks, as it is recorded on operations.
const ActorHeader = "Ister-Actor"

// Options of a Client. Zero fields take the default.
type Options struct {
	// Endpoints are admin addresses: host:port, http://host:port or https://host:port. At least one. Without
	// a scheme it is https when TLS is given.
	Endpoints []string
	// TLS is for https. Nil: the certificates that this machine trusts.
	TLS *tls.Config
	// Cleartext lets passwords and tokens reach other machines without TLS. It holds if each of the Endpoints says
	// http://, and then for the other addresses of that cluster too. Without it only an endpoint that says so gets them.
	Cleartext bool
	// Token proves who asks; see `ister admin login`.
	Token string
	// User and Password do so in place of a Token, when User is given.
	User, Password string
	// OnBehalf says that somebody else is behind the calls, who connects from elsewhere: rules for the address of
	// this machine do not count then.
	OnBehalf bool
	// Actor says who asks: cli, mcp or scenario, and after a colon any name.
	// Default api.
	Actor string
	// RetryFor bounds how long a call that is safe to repeat is repeated while
	// there is no controller. Default 10 s. Context deadlines bound it as well.
	RetryFor time.Duration
	// RepeatFor bounds how long a change is repeated after its answer was lost, or while there is no controller. It
	// counts from format level 6 on, where a repetition gets the first result. Default RetryFor; at most 5 minutes.
	RepeatFor time.Duration
	// UnreachableFor bounds how long endpoints are tried again when none can be
	// reached. Default 0: each is tried once.
	UnreachableFor time.Duration
	// ReadTimeout and ChangeTimeout bound one attempt of a call without and with
	// side effects. Defaults 5 s and 30 s.
	ReadTimeout   time.Duration
	ChangeTimeout time.Duration
	// Dial connects to an endpoint. Default TCP, with a timeout of 3 s.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)

	tokenFile tokenFile
}

// Client calls the admin API. It is safe for concurrent use.
type Client struct {
	Cluster    adminv1connect.ClusterServiceClient
	Brokers    adminv1connect.BrokersServiceClient
	Topics     adminv1connect.TopicsServiceClient
	Namespaces adminv1connect.NamespacesServiceClient
	Operations adminv1connect.OperationsServiceClient
	Scaling    adminv1connect.ScalingServiceClient
	Groups     adminv1connect.GroupsServiceClient
	// Transactions are those of producers.
	Transactions adminv1connect.TransactionsServiceClient
	Access       adminv1connect.AccessServiceClient
	// BrokerConfig has the settings that change while brokers run.
	BrokerConfig adminv1connect.BrokerConfigServiceClient
	// Salvage is about the node that is asked. Use it with a client of one endpoint: see At.
	Salvage adminv1connect.SalvageServiceClient
	// Health is about the node that is asked, too.
	Health adminv1connect.HealthServiceClient

	options *Options
	// patient is Operations for calls that take longer than a look.
	patient   adminv1connect.OperationsServiceClient
	endpoints *endpoints
	plain     *http.Client
	retry     connect.ClientOption
}

// New checks the options and returns a client. It connects to nothing yet.
func New(options Options) (*Client, error) {
	parsed, err := parseEndpoints(options.Endpoints, options.TLS != nil)
	if err != nil {
		return nil, err
	}
	options.Cleartext = options.Cleartext || SaysHTTP(options.Endpoints)
	options.RetryFor = cmp.Or(options.RetryFor, 10*time.Second)
	options.RepeatFor = cmp.Or(options.RepeatFor, options.RetryFor)
	options.ReadTimeout = cmp.Or(options.ReadTimeout, 5*time.Second)
	options.ChangeTimeout = cmp.Or(options.ChangeTimeout, 30*time.Second)
	options.Actor = cmp.Or(options.Actor, "api")
	if options.Dial == nil {
		options.Dial = (&net.Dialer{Timeout: 3 * time.Second}).DialContext
	}
	transport := &http.Transport{
		DialContext:         options.Dial,
		MaxIdleConnsPerHost: 4,
		IdleConnTimeout:     30 * time.Second,
	}
	if options.TLS != nil {
		transport.TLSClientConfig = options.TLS.Clone()
		transport.TLSClientConfig.NextProtos = nil // HTTP/1.1 is all that is needed
	}
	own := options
	c := &Client{endpoints: newEndpoints(parsed), options: &own}
	guarded := cleartextGuard{Transport: transport, options: &own}
	c.plain = &http.Client{Transport: endpointTransport{next: guarded, login: own.login, onBehalf: options.OnBehalf}}
	retry := connect.WithInterceptors(encodeBytes, markSecret, connect.UnaryInterceptorFunc((&retrier{options: options, endpoints: c.endpoints, plain: c.plain}).wrap))
	c.retry = retry
	c.Cluster = Service(c, adminv1connect.NewClusterServiceClient)
	c.Brokers = Service(c, adminv1connect.NewBrokersServiceClient)
	c.Topics = Service(c, adminv1connect.NewTopicsServiceClient)
	c.Namespaces = Service(c, adminv1connect.NewNamespacesServiceClient)
	c.Operations = Service(c, adminv1connect.NewOperationsServiceClient)
	c.Scaling = Service(c, adminv1connect.NewScalingServiceClient)
	c.Groups = Service(c, adminv1connect.NewGroupsServiceClient)
	c.Transactions = Service(c, adminv1connect.NewTransactionsServiceClient)
	c.BrokerConfig = Service(c, adminv1connect.NewBrokerConfigServiceClient)
	c.Access = Service(c, adminv1connect.NewAccessServiceClient)
	c.Health = Service(c, adminv1connect.NewHealthServiceClient)
	options.ReadTimeout = max(options.ReadTimeout, verifyTimeout)
	patient := connect.WithInterceptors(encodeBytes, markSecret, connect.UnaryInterceptorFunc((&retrier{options: options, endpoints: c.endpoints, plain: c.plain}).wrap))
	c.patient = adminv1connect.NewOperationsServiceClient(c.plain, base, patient)
	c.Salvage = adminv1connect.NewSalvageServiceClient(c.plain, base, patient)
	return c, nil
}

const base = "http://ister" // replaced by endpointTransport

// Service is the client of any service of the admin API, with the endpoints, login and retries of c. Pass its
// constructor, such as adminv1connect.NewClusterServiceClient.
func Service[T any](c *Client, newClient func(connect.HTTPClient, string, ...connect.ClientOption) T) T {
	return newClient(c.plain, base, c.retry)
}

// encodeBytes lets a request name a group or a transactional id by bytes that are not UTF-8, which protobuf refuses.
var encodeBytes = connect.UnaryInterceptorFunc(func(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, request connect.AnyRequest) (connect.AnyResponse, error) {
		text.RepairMessage(request.Any().(proto.Message))
		return next(ctx, request)
	}
})

// At returns a client with the same options for one admin address, such as one that the cluster lists. The caller
// closes it.
func (c *Client) At(address string) (*Client, error) {
	options := *c.options
	if scheme := c.endpoints.urls[0].Scheme; scheme == "https" || options.Cleartext { // http:// would be consent.
		address = scheme + "://" + address
	}
	options.Endpoints, options.UnreachableFor = []string{address}, 0
	return New(options)
}

// WithFallbacks returns a client with the same options that turns to further admin addresses when its own no longer
// answer. It leaves out those that are not well formed. The caller closes it.
func (c *Client) WithFallbacks(addresses []string) (*Client, error) {
	options := *c.options
	options.Endpoints = slices.Clone(options.Endpoints)
	for _, address := range addresses {
		if _, err := ParseEndpoint(address); err == nil {
			options.Endpoints = append(options.Endpoints, address)
		}
	}
	// The last attempt may meet a broker that has left, while the others still elect a controller.
	options.UnreachableFor = max(options.UnreachableFor, options.RetryFor)
	return New(options)
}

// login is the header that proves who asks, or "".
func (o Options) login() string {
	switch {
	case o.User != "":
		return "Basic " + base64.StdEncoding.EncodeToString([]byte(o.User+":"+o.Password))
	case o.Token != "":
		return "Bearer " + o.CurrentToken()
	}
	return ""
}

// Close drops idle connections.
func (c *Client) Close() { c.plain.CloseIdleConnections() }

// NodeInfo is what a node says of itself at GET /ister/node, also before it is
// admitted.
type NodeInfo struct {
	Cluster     string `json:"cluster"`
	Node        int32  `json:"node_id"` // 0: not admitted
	Incarnation string `json:"incarnation"`
	State       string `json:"state"` // fresh, forming, member or removed
	Endpoints   struct {
		Kafka   string `json:"kafka"`
		Admin   string `json:"admin"`
		Raft    string `json:"raft"`
		Metrics string `json:"metrics"`
	} `json:"endpoints"`
	Rack    string `json:"rack"`
	Version string `json:"version"`
	// Gateways are the addresses of its optional ports; "" for those that are off.
	Gateways struct {
		SchemaRegistry string `json:"schema_registry"`
		HTTP           string `json:"http"`
		MQTT           string `json:"mqtt"`
	} `json:"gateways,omitzero"`
}

// NodeInfo asks the node at the first endpoint who it is.
func (c *Client) NodeInfo(ctx context.Context) (NodeInfo, error) {
	var info NodeInfo
	status, body, err := c.get(ctx, "/ister/node")
	if err != nil {
		return info, err
	}
	if status != http.StatusOK || json.Unmarshal(body, &info) != nil {
		return info, &NotAdmin{Endpoint: c.endpoints.urls[0].String(), Status: status}
	}
	return info, nil
}

// Readiness is the answer of GET /readyz.
type Readiness struct {
	Ready   bool     `json:"ready"`
	Reasons []string `json:"reasons"`
}

// Ready asks the node at the first endpoint whether it serves.
func (c *Client) Ready(ctx context.Context) (Readiness, error) {
	var answer Readiness
	status, body, err := c.get(ctx, "/readyz")
	if err != nil {
		return answer, err
	}
	if err := json.Unmarshal(body, &answer); err != nil {
		return answer, &NotAdmin{Endpoint: c.endpoints.urls[0].String(), Status: status}
	}
	return answer, nil
}

// maxPlainBytes bounds the answer to a plain HTTP call.
const maxPlainBytes = 1 << 20

// Get asks the first endpoint for a plain page, such as /metrics. The caller closes the answer's body.
func (c *Client) Get(ctx context.Context, path string) (*http.Response, error) {
	endpoint := c.endpoints.urls[0]
	request, err := http.NewRequestWithContext(withEndpoint(ctx, endpoint), http.MethodGet, "http://ister"+path, nil)
	if err != nil {
		return nil, err
	}
	response, err := c.plain.Do(request)
	if err != nil {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if held := heldBack(err); held != nil {
			return nil, held
		}
		return nil, &Unreachable{Endpoints: []string{endpoint.String()}, Err: err}
	}
	return response, nil
}

// get asks the first endpoint, which is the node meant by callers that ask about
// one node.
func (c *Client) get(ctx context.Context, path string) (int, []byte, error) {
	response, err := c.Get(ctx, path)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxPlainBytes))
	if err != nil {
		return 0, nil, &Unreachable{Endpoints: []string{c.endpoints.urls[0].String()}, Err: err}
	}
	return response.StatusCode, body, nil
}

func parseEndpoints(texts []string, secure bool) ([]*url.URL, error) {
	var out []*url.URL
	for _, text := range texts {
		text = strings.TrimSpace(text)
		if text == "" {
			continue
		}
		if secure && !strings.Contains(text, "://") {
			text = "https://" + text
		}
		u, err := ParseEndpoint(text)
		if err != nil {
			return nil, err
		}
		out = append(out, u)
	}
	if len(out) == 0 {
		return nil, errors.New("endpoint: got none, expected at least one admin address such as " + DefaultEndpoint)
	}
	return out, nil
}

// ParseEndpoint reads http://host:port, https://host:port or host:port, which is http.
func ParseEndpoint(text string) (*url.URL, error) {
	full := text
	if !strings.Contains(full, "://") {
		full = "http://" + full
	}
	u, err := url.Parse(full)
	switch {
	case err != nil:
		return nil, fmt.Errorf("endpoint %q: not an address; expected host:port or http://host:port", text)
	case u.Scheme != "http" && u.Scheme != "https":
		return nil, fmt.Errorf("endpoint %q: scheme %q is not supported; expected http://host:port or https://host:port", text, u.Scheme)
	case u.Hostname() == "" || u.Port() == "":
		return nil, fmt.Errorf("endpoint %q: the host or the port is missing; expected host:port, such as 127.0.0.1:50051", text)
	case u.User != nil || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" || u.Fragment != "":
		return nil, fmt.Errorf("endpoint %q: has more than a host and a port; expected http://host:port", text)
	}
	return &url.URL{Scheme: u.Scheme, Host: u.Host}, nil
}
