package objectstore

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync/atomic"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
)

const (
	// idleConnectionsMax lets the parallel uploads and reads of a broker all keep their connections.
	idleConnectionsMax = 64
	// brokerAttempts covers a connection that the service has just closed. A broker retries through longer outages
	// itself.
	brokerAttempts = 2
)

// bucket is a store in a bucket of an S3-compatible service.
type bucket struct {
	client   *minio.Client
	name     string
	prefix   string // empty, or ends in a slash
	use      purpose
	checksum atomic.Int32 // which one the service verifies
	// encryption is what each upload asks for. It is nil for the bucket's default.
	encryption encrypt.ServerSide
}

// openBucket sends no request: credentials are looked for at the first one.
func openBucket(place string, use purpose) (Store, error) {
	p := readProfile()
	l, err := parseS3Location(place, p)
	if err != nil {
		return nil, err
	}
	options := &minio.Options{
		Creds: credentials.New(&credentialChain{profile: p}), Secure: !l.isPlain, Region: l.region,
	}
	if l.isAnonymous {
		options.Creds = credentials.NewStatic("", "", "", credentials.SignatureAnonymous)
	}
	if use.isBroker {
		options.MaxRetries = brokerAttempts
	}
	transport, err := minio.DefaultTransport(options.Secure)
	if err != nil {
		return nil, err
	}
	transport.MaxIdleConnsPerHost, options.Transport = idleConnectionsMax, strictTransport{transport}
	if file := os.Getenv("AWS_CA_BUNDLE"); file != "" && options.Secure {
		if transport.TLSClientConfig.RootCAs, err = trusting(file); err != nil {
			return nil, fmt.Errorf("AWS_CA_BUNDLE: %w", err)
		}
	}
	service, err := minio.New(l.host, options)
	if err != nil {
		return nil, err
	}
	service.SetS3EnableDualstack(l.isDualStack)
	return &bucket{client: service, name: l.bucket, prefix: l.prefix, use: use, encryption: l.encryption}, nil
}

// trusting returns a pool with the system's CAs and the certificates in a file.
func trusting(file string) (*x509.CertPool, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	pool, err := x509.SystemCertPool()
	if err != nil {
		pool = x509.NewCertPool()
	}
	if !pool.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("got no certificate in %s, expected PEM", file)
	}
	return pool, nil
}

var prepositions = map[string]string{"write": "to", "read": "from", "list": "in", "delete": "in"}

// action begins the message of an error: "read backup from bucket b".
func (b *bucket) action(verb string) string {
	return b.use.action(verb) + " " + prepositions[verb] + " bucket " + b.name
}

// failed says what to do about an error of the service.
func (b *bucket) failed(verb string, err error) error {
	kind, advice := Unavailable, "check that the service runs at this address, and try again"
	var answer minio.ErrorResponse
	var untrusted *tls.CertificateVerificationError
	errors.As(err, &answer)
	known, _ := errors.AsType[*Failure](err)
	switch status := answer.StatusCode; {
	case known != nil: // There are no credentials, or no ranges.
		kind, advice = known.Kind, known.Advice
	case errors.Is(err, http.ErrSchemeMismatch):
		kind, advice = Unusable, "the service speaks no TLS: add &plain=true to the location if that is intended"
	case errors.As(err, &untrusted):
		kind, advice = Unusable, "use the name in the service's certificate, and name its CA in AWS_CA_BUNDLE"
	case answer.Code == minio.NoSuchBucket:
		kind, advice = Unusable, "create the bucket, or correct its name or the endpoint"
		err = fmt.Errorf("the bucket is %w: %w", ErrGone, err)
	case answer.Code == "InvalidObjectState":
		kind, advice = Denied, "the object is archived: bring it back to a storage class that can be read at once, "+
			"and remove the lifecycle rule that archived it"
	case answer.Code == "RequestTimeTooSkewed":
		advice = "set the clock of this machine, and try again"
	case status == http.StatusUnauthorized, status == http.StatusForbidden, strings.HasSuffix(answer.Code, "Token"):
		kind, advice = Denied, "check the credentials; "+b.use.permissionsAdvice
		if verb == "write" && b.encryption == nil {
			advice += "; if the bucket's policy demands encryption, add the option sse to the location"
		}
	case status == http.StatusRequestTimeout, status == http.StatusConflict, status == http.StatusTooManyRequests,
		isDamagedUpload(answer):
	case status >= http.StatusMultipleChoices && status < http.StatusInternalServerError:
		kind, advice = Unusable, "check the endpoint, the region and plain of the location"
	}
	cause := fmt.Errorf("%s at %s: %w", b.action(verb), b.client.EndpointURL(), err)
	return failure(kind, advice, cause)
}

// readFailed distinguishes an answer about the object, such as not found, from a failure of the service.
func (b *bucket) readFailed(name string, err error) error {
	answer, _ := errors.AsType[minio.ErrorResponse](err)
	switch {
	case answer.Code == minio.NoSuchKey:
		err = ErrNotFound
	case answer.StatusCode == http.StatusRequestedRangeNotSatisfiable, errors.Is(err, ErrTooShort):
		err = ErrTooShort
	default:
		return b.failed("read", err)
	}
	return fmt.Errorf("%s: %s: %w", b.action("read"), b.prefix+name, err)
}

// Get goes through minio.Core, which sends one request where the client would send a HEAD first.
func (b *bucket) Get(ctx context.Context, name string, buf []byte) ([]byte, error) {
	body, info, _, err := minio.Core{Client: b.client}.GetObject(ctx, b.name, b.prefix+name, minio.GetObjectOptions{})
	if err != nil {
		return nil, b.readFailed(name, err)
	}
	defer func() { _ = body.Close() }()
	if buf, err = readInto(buf, body, info.Size); err != nil {
		return nil, b.failed("read", err)
	}
	return buf, nil
}

func (b *bucket) GetRange(ctx context.Context, name string, at, size int64) ([]byte, error) {
	if err := checkRange(name, at, size); err != nil {
		return nil, err
	}
	var options minio.GetObjectOptions
	options.Set("Range", fmt.Sprintf("bytes=%d-%d", at, at+size-1))
	body, info, header, err := minio.Core{Client: b.client}.GetObject(ctx, b.name, b.prefix+name, options)
	if err != nil {
		return nil, b.readFailed(name, err)
	}
	defer func() { _ = body.Close() }()
	if err := checkServed(header.Get("Content-Range"), info.Size, at, size); err != nil {
		return nil, b.readFailed(name, err)
	}
	data := make([]byte, size)
	if _, err := io.ReadFull(body, data); err != nil {
		return nil, b.failed("read", err)
	}
	return data, nil
}

// checkServed fails unless a response begins with the range that was asked for. A response without a Content-Range is
// the whole object.
func checkServed(contentRange string, contentLength, at, size int64) error {
	first, last, total := int64(0), contentLength-1, contentLength
	if contentRange != "" {
		total = -1 // It may be given as *.
		if n, _ := fmt.Sscanf(contentRange, "bytes %d-%d/%d", &first, &last, &total); n < 2 {
			return fmt.Errorf("got the Content-Range %q, expected bytes FIRST-LAST/TOTAL", contentRange)
		}
	}
	switch cause := fmt.Errorf("got the bytes %d to %d, expected %d to %d", first, last, at, at+size-1); {
	case total >= 0 && total < at+size:
		return ErrTooShort
	case contentRange == "" && at > 0:
		return failure(Unusable, "use a service that answers range requests, and no proxy that drops them", cause)
	case contentRange != "" && (first != at || last < at+size-1):
		return cause
	}
	return nil
}

func (b *bucket) List(ctx context.Context, prefix string) ([]Object, error) {
	return b.list(ctx, minio.ListObjectsOptions{Prefix: b.prefix + prefix, Recursive: true})
}

// Folders lists with a delimiter, so that the service answers with one common prefix for each folder.
func (b *bucket) Folders(ctx context.Context, folder string) ([]string, error) {
	entries, err := b.list(ctx, minio.ListObjectsOptions{Prefix: b.prefix + folder})
	return FoldersOf(entries, folder), err
}

func (b *bucket) list(ctx context.Context, options minio.ListObjectsOptions) ([]Object, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the listing where an error ends this loop
	var out []Object
	for o := range b.client.ListObjects(ctx, b.name, options) {
		if o.Err != nil {
			return nil, b.failed("list", o.Err)
		}
		out = append(out, Object{Name: strings.TrimPrefix(o.Key, b.prefix), Bytes: o.Size})
	}
	if err := context.Cause(ctx); err != nil {
		return nil, err // The listing may have ended early without a word.
	}
	return sortedByName(out), nil
}

func (b *bucket) Delete(ctx context.Context, name string) error {
	err := b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{})
	// S3 answers 204 for an object that is not there, and Google Cloud Storage 404.
	if answer, _ := errors.AsType[minio.ErrorResponse](err); err != nil && answer.Code != minio.NoSuchKey {
		return b.failed("delete", err)
	}
	return nil
}
