package objectstore

import (
	"cmp"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
)

type variables = map[string]string

var someKeys = variables{"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret"}

// setAWS replaces the AWS settings of whoever runs the test. The instance metadata is switched off, so that no request
// leaves the machine.
func setAWS(t *testing.T, set variables) {
	t.Helper()
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "AWS_") || strings.HasPrefix(name, "MINIO_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_CONFIG_FILE", filepath.Join(t.TempDir(), "none"))
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", filepath.Join(t.TempDir(), "none"))
	for name, value := range set {
		t.Setenv(name, value)
	}
}

func tempFile(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	mustWork(t, os.WriteFile(name, []byte(text), 0o600))
	return name
}

func mustWork(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func expectFailure(t *testing.T, err error, kind Kind, words string) {
	t.Helper()
	f, ok := errors.AsType[*Failure](err)
	if !ok || f.Kind != kind || IsPermanent(err) == (kind == Unavailable) || Advice(err) == "" ||
		!strings.Contains(err.Error()+"; "+Advice(err), words) {
		t.Errorf("got %v (%#v), expected the kind %d with advice and %q", err, f, kind, words)
	}
}

// lockedBucket is a service with the bucket "backups". As under Object Lock, it refuses uploads without a checksum.
type lockedBucket struct {
	*httptest.Server

	mu     sync.Mutex
	signed []string // the Authorization header of each request
}

func newLockedBucket(t *testing.T, start func(*httptest.Server)) *lockedBucket {
	t.Helper()
	memory := s3mem.New()
	mustWork(t, memory.CreateBucket("backups"))
	service, b := gofakes3.New(memory).Server(), &lockedBucket{}
	b.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b.mu.Lock()
		b.signed = append(b.signed, r.Header.Get("Authorization"))
		b.mu.Unlock()
		switch {
		case strings.Contains(r.Header.Get("Authorization"), "=stranger/"):
			w.WriteHeader(http.StatusForbidden)
		case r.Method == http.MethodPut && r.Header.Get("Content-MD5") == "":
			w.WriteHeader(http.StatusBadRequest)
		default:
			service.ServeHTTP(w, r)
		}
	}))
	b.Config.ErrorLog = log.New(io.Discard, "", 0)
	start(b.Server)
	t.Cleanup(b.Close)
	return b
}

// put opens a location at this service and writes to it. It returns how the requests were signed.
func (b *lockedBucket) put(t *testing.T, place string, size int) ([]string, error) {
	t.Helper()
	store, err := OpenBackups(strings.ReplaceAll(place, "HOST", b.Listener.Addr().String()))
	mustWork(t, err)
	if host := store.(*bucket).client.EndpointURL().Host; host != b.Listener.Addr().String() {
		t.Fatal("the requests would go to", host)
	}
	err = store.Put(t.Context(), "x", make([]byte, size))
	b.mu.Lock()
	defer b.mu.Unlock()
	signed := b.signed
	b.signed = nil
	return signed, err
}

func TestUploadsCarryAChecksum(t *testing.T) {
	setAWS(t, someKeys)
	service := newLockedBucket(t, (*httptest.Server).Start)
	for _, size := range []int{0, 100, 17 << 20} {
		if _, err := service.put(t, "s3://backups?endpoint=HOST&plain=1", size); err != nil {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}

func TestEndpointComesFromTheLocationTheVariablesOrTheProfile(t *testing.T) {
	config := tempFile(t, "[profile lab]\nendpoint_url = http://c:3\nregion = lab-1\n")
	for _, one := range []struct {
		query string
		set   variables
		want  string
	}{
		{"", variables{"AWS_REGION": "r"}, amazonEndpoint + " false "},
		{"endpoint=a:1&plain=True", variables{"AWS_ENDPOINT_URL": "https://b", "AWS_REGION": "r"}, "a:1 true "},
		{"endpoint=http://[::1]:1/", nil, "[::1]:1 true "},
		{"", variables{"AWS_ENDPOINT_URL": "http://b:2/", "AWS_DEFAULT_REGION": "r"}, "b:2 true r"},
		{"region=q", variables{"AWS_ENDPOINT_URL": "http://b", "AWS_ENDPOINT_URL_S3": "https://s"}, "s false q"},
		{"", variables{"AWS_CONFIG_FILE": config, "AWS_PROFILE": "lab"}, "c:3 true lab-1"},
		{"", variables{"AWS_ENDPOINT_URL": "http://b", "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS": "true"},
			amazonEndpoint + " false "},
	} {
		setAWS(t, one.set)
		l, err := parseS3Location("s3://backups/x?"+one.query, readProfile())
		if got := fmt.Sprintf("%s %t %s", l.host, l.isPlain, l.region); err != nil || got != one.want {
			t.Errorf("%q with %v: got %q, %v, expected %q", one.query, one.set, got, err, one.want)
		}
	}
}

func TestNoRequestIsAnonymousUnlessAskedFor(t *testing.T) {
	service := newLockedBucket(t, (*httptest.Server).Start)
	roles := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer, ok := map[string]string{
			"/latest/api/token": "token", "/latest/meta-data/iam/security-credentials/": "role",
			"/latest/meta-data/iam/security-credentials/role": `{"Code": "Success", "AccessKeyID": "machine",
				"SecretAccessKey": "s", "Expiration": "2999-01-01T00:00:00Z"}`,
		}[r.URL.Path]
		if !ok {
			w.WriteHeader(http.StatusForbidden)
		}
		_, _ = io.WriteString(w, answer)
	}))
	defer roles.Close()
	file := func(text string) variables { return variables{"AWS_SHARED_CREDENTIALS_FILE": tempFile(t, text)} }
	for _, one := range []struct {
		set             variables
		signer, refusal string
	}{
		{set: someKeys, signer: "key"},
		{set: file("[default]\naws_access_key_id = filed\naws_secret_access_key = s\n"), signer: "filed"},
		{set: file("[default]\nregion = r\n"), signer: "machine"},
		{signer: "machine"},
		{set: variables{"AWS_EC2_METADATA_DISABLED": "true"}, refusal: "no credentials"},
		{set: variables{"AWS_EC2_METADATA_SERVICE_ENDPOINT": roles.URL + "/none"}, refusal: "no role"},
		{set: variables{"AWS_ACCESS_KEY_ID": "key"}, refusal: "only one"},
		{set: variables{"AWS_PROFILE": "typo"}, refusal: "typo"},
		{set: file("[default]\naws_access_key_id = filed\n"), refusal: "partial"},
		{set: file("[default]\ntopsecret\n"), refusal: "has a line"},
		{set: file("[default]\nrole_arn = x\n"), refusal: "role_arn"},
		{set: file("[default]\ncredential_process = /nowhere/login now\n"), refusal: "/nowhere/login"},
		{set: variables{"AWS_CONTAINER_CREDENTIALS_FULL_URI": roles.URL}, refusal: "container"},
		{set: variables{"AWS_WEB_IDENTITY_TOKEN_FILE": tempFile(t, "x")}, refusal: "AWS_WEB_IDENTITY_TOKEN_FILE"},
	} {
		setAWS(t, one.set)
		for name, value := range (variables{
			"AWS_EC2_METADATA_SERVICE_ENDPOINT": roles.URL, "AWS_ENDPOINT_URL_STS": roles.URL,
			"AWS_EC2_METADATA_DISABLED": "false", "AWS_ENDPOINT_URL": service.URL,
		}) {
			t.Setenv(name, cmp.Or(one.set[name], value))
		}
		signed, err := service.put(t, "s3://backups", 1)
		if one.refusal != "" {
			expectFailure(t, err, Denied, one.refusal)
			if len(signed) > 0 {
				t.Errorf("%v: requests were sent: %q", one.set, signed)
			}
		} else if err != nil || !strings.Contains(signed[len(signed)-1], "="+one.signer+"/") {
			t.Errorf("%v: got %q, %v, expected the key %s", one.set, signed, err, one.signer)
		}
	}
	setAWS(t, nil)
	signed, err := service.put(t, "s3://backups?endpoint=http://HOST&anonymous=true", 1)
	if err != nil || strings.Join(signed, "") != "" {
		t.Error("a public bucket:", signed, err)
	}
}

func TestBucketThatFailsSaysWhatToDo(t *testing.T) {
	setAWS(t, someKeys)
	plain, secure := newLockedBucket(t, (*httptest.Server).Start), newLockedBucket(t, (*httptest.Server).StartTLS)
	_, err := plain.put(t, "s3://backups?endpoint=HOST", 1)
	expectFailure(t, err, Unusable, "plain=true")
	_, err = plain.put(t, "s3://other?endpoint=http://HOST", 1)
	expectFailure(t, err, Unusable, "create the bucket")
	_, err = secure.put(t, "s3://backups?endpoint=HOST", 1)
	expectFailure(t, err, Unusable, "AWS_CA_BUNDLE")

	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw})
	t.Setenv("AWS_CA_BUNDLE", tempFile(t, string(authority)))
	_, err = secure.put(t, "s3://backups?endpoint=HOST", 1)
	mustWork(t, err)
	t.Setenv("AWS_ACCESS_KEY_ID", "stranger")
	_, err = secure.put(t, "s3://backups?endpoint=HOST", 1)
	expectFailure(t, err, Denied, "s3:PutObject")
}
