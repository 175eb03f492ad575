package client

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/ister-mq/ister/admin/adminv1"
)

// A method that is added with a password or a token fails this test until carriesSecret knows it.
func TestEveryMethodWithASecretIsKnownToHaveOne(t *testing.T) {
	isSecret := regexp.MustCompile(`(^|_)(password|token|secret|private_key)$`)
	secretOf := func(m protoreflect.MessageDescriptor) protoreflect.FieldDescriptor {
		for i := range m.Fields().Len() {
			if f := m.Fields().Get(i); f.Kind() == protoreflect.StringKind && isSecret.MatchString(string(f.Name())) {
				return f
			}
		}
		return nil
	}
	found := 0
	protoregistry.GlobalFiles.RangeFilesByPackage("ister.admin.v1", func(file protoreflect.FileDescriptor) bool {
		for i := range file.Services().Len() {
			methods := file.Services().Get(i).Methods()
			for j := range methods.Len() {
				method := methods.Get(j)
				kind, err := protoregistry.GlobalTypes.FindMessageByName(method.Input().FullName())
				if err != nil {
					t.Fatal(err)
				}
				request, field := kind.New(), secretOf(method.Input())
				if field != nil {
					request.Set(field, protoreflect.ValueOfString("x"))
				}
				hasSecret := field != nil || secretOf(method.Output()) != nil
				if got := carriesSecret(request.Interface()); got != hasSecret {
					t.Errorf("%s: carriesSecret is %t", method.FullName(), got)
				} else if got {
					found++
				}
			}
		}
		return true
	})
	if found == 0 {
		t.Error("no method has a secret, so nothing was tested")
	}
}

// Every host leads to one server, which redirects each first request elsewhere and notes who was shown the login.
func TestConsentToCleartextCoversOnlyWhatWasNamed(t *testing.T) {
	var mu sync.Mutex
	var shown []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if r.Header.Get("Authorization") != "" && !slices.Contains(shown, r.Host) {
			shown = append(shown, r.Host)
		}
		if r.URL.Path != "/moved" {
			http.Redirect(w, r, "http://elsewhere.invalid:1/moved", http.StatusTemporaryRedirect)
			return
		}
		w.WriteHeader(http.StatusServiceUnavailable) // The client goes on to its next endpoint.
	}))
	defer server.Close()
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, server.Listener.Addr().String())
	}
	for endpoints, expected := range map[string]string{
		"a.invalid:1":                           "",
		"127.0.0.1:1":                           "127.0.0.1:1",
		"a.invalid:1,127.0.0.1:1":               "127.0.0.1:1",
		"http://a.invalid:1,b.invalid:1":        "a.invalid:1",
		"HTTP://a.invalid:1,http://b.invalid:1": "a.invalid:1 b.invalid:1 listed.invalid:1",
	} {
		for _, options := range []Options{{Token: "t"}, {User: "anna", Password: "p"}, {}} {
			ctx := t.Context()
			if options.login() == "" {
				ctx = WithToken(ctx, "t")
			}
			options.Endpoints, options.Dial, options.RetryFor = strings.Split(endpoints, ","), dial, 1
			c, err := New(options)
			if err != nil {
				t.Fatal(err)
			}
			listed, err := c.At("listed.invalid:1")
			if err != nil {
				t.Fatal(err)
			}
			for _, one := range []*Client{c, listed} {
				if _, err := one.Cluster.GetStatus(ctx, &adminv1.GetStatusRequest{}); err == nil {
					t.Error("the server has answered")
				}
				one.Close()
			}
			mu.Lock()
			slices.Sort(shown)
			if strings.Join(shown, " ") != expected {
				t.Errorf("%s: the login was shown to %v, expected %q", endpoints, shown, expected)
			}
			shown = nil
			mu.Unlock()
			_, err = c.options.Login(nil, "t").TokenFor("listed.invalid:1")
			if isSent := strings.Contains(expected, "listed"); isSent != (err == nil) {
				t.Errorf("%s: TokenFor gave %v", endpoints, err)
			}
		}
	}
}

func TestARegistryCannotRedirectItsPasswordOutOfTLS(t *testing.T) {
	plain := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" || strings.Contains(r.Referer(), "hidden") {
			t.Errorf("the password has arrived: %v", r.Header)
		}
		w.WriteHeader(http.StatusTeapot)
	}))
	defer plain.Close()
	secure := httptest.NewTLSServer(http.RedirectHandler(plain.URL, http.StatusTemporaryRedirect))
	defer secure.Close()
	trusting := secure.Client().Transport.(*http.Transport).TLSClientConfig
	registry, err := SchemasAt("https://anna:hidden@"+secure.Listener.Addr().String(), trusting)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := registry.Export(t.Context()); err == nil || !strings.Contains(err.Error(), "418") {
		t.Errorf("got %v, expected the status of the second server", err)
	}
}

func TestTheKafkaPortIsShownEveryTokenThatTheClusterKnows(t *testing.T) {
	certified := &tls.Config{Certificates: make([]tls.Certificate, 1)}
	for _, c := range []struct {
		isEnabled bool
		principal string
		secure    *tls.Config
		isShown   bool
	}{
		{true, "User:anna", nil, true},
		{true, "User:anna", certified, true},
		{false, "User:anna", nil, true},
		{false, "User:anna", &tls.Config{}, true},
		{false, "User:anna", certified, false},
		{false, "User:ANONYMOUS", nil, false},
	} {
		who := &adminv1.GetAccessResponse{Enabled: c.isEnabled, Principal: c.principal}
		if _, got := (Options{TLS: c.secure, Token: "ister-admin-1-x"}).ForKafka(who).KafkaSASL(); got != c.isShown {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

func TestAPlaceholderIsNoToken(t *testing.T) {
	t.Setenv(TokenVariable, "${"+TokenVariable+"}")
	_, err := Resolve(Given{Endpoints: []string{DefaultEndpoint}})
	if err == nil || !strings.Contains(err.Error(), TokenVariable+": got a placeholder") {
		t.Errorf("got %v", err)
	}
}
