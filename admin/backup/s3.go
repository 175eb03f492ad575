package backup

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/ister-mq/ister/admin/client"
)

// bucket is a store in a bucket of an S3-compatible service.
type bucket struct {
	client *minio.Client
	name   string
	prefix string // empty, or ends in a slash
}

// openBucket sends no request: credentials are looked for at the first one.
func openBucket(place string) (Store, error) {
	p := readProfile()
	l, err := parseS3Location(place, p)
	if err != nil {
		return nil, err
	}
	options := &minio.Options{Creds: credentials.New(&credentialChain{profile: p}), Secure: !l.isPlain, Region: l.region}
	if l.isAnonymous {
		options.Creds = credentials.NewStatic("", "", "", credentials.SignatureAnonymous)
	}
	if file := os.Getenv("AWS_CA_BUNDLE"); file != "" && options.Secure {
		if options.Transport, err = trusting(file); err != nil {
			return nil, fmt.Errorf("AWS_CA_BUNDLE: %w", err)
		}
	}
	service, err := minio.New(l.host, options)
	if err != nil {
		return nil, err
	}
	return &bucket{client: service, name: l.bucket, prefix: l.prefix}, nil
}

// trusting is a transport that trusts the certificates of a file beside those of the system.
func trusting(file string) (*http.Transport, error) {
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
	transport, err := minio.DefaultTransport(true)
	if err == nil {
		transport.TLSClientConfig.RootCAs = pool
	}
	return transport, err
}

// failed says what to do about an error of the service.
func (b *bucket) failed(verb string, err error) error {
	reason, advice := ReasonStoreUnavailable, "check that the service runs at this address, and try again"
	var answer minio.ErrorResponse
	var untrusted *tls.CertificateVerificationError
	errors.As(err, &answer)
	switch refusal, status := client.AsRefusal(err), answer.StatusCode; {
	case refusal != nil: // There are no credentials.
		reason, advice = refusal.Reason, refusal.Advice
	case errors.Is(err, http.ErrSchemeMismatch):
		reason, advice = ReasonStoreUnusable, "the service speaks no TLS: add &plain=true to the location if that is intended"
	case errors.As(err, &untrusted):
		reason, advice = ReasonStoreUnusable, "use the name in the service's certificate, and name its CA in AWS_CA_BUNDLE"
	case answer.Code == minio.NoSuchBucket:
		reason, advice = ReasonStoreUnusable, "create the bucket, or correct its name or the endpoint"
	case answer.Code == "RequestTimeTooSkewed":
		advice = "set the clock of this machine, and try again"
	case status == http.StatusUnauthorized, status == http.StatusForbidden, strings.HasSuffix(answer.Code, "Token"):
		reason, advice = ReasonStoreDenied, "check the credentials; reading needs s3:ListBucket and s3:GetObject, "+
			"making backups also s3:PutObject and s3:DeleteObject"
	case status == http.StatusRequestTimeout, status == http.StatusConflict, status == http.StatusTooManyRequests,
		answer.Code == "RequestTimeout", answer.Code == "BadDigest", answer.Code == "IncompleteBody":
	case status >= http.StatusMultipleChoices && status < http.StatusInternalServerError:
		reason, advice = ReasonStoreUnusable, "check the endpoint, the region and plain of the location"
	}
	cause := fmt.Errorf("%s bucket %s at %s: %w", verb, b.name, b.client.EndpointURL(), err)
	return storeFailed(reason, advice, cause)
}

func (b *bucket) Put(ctx context.Context, name string, data []byte) error {
	_, err := b.client.PutObject(ctx, b.name, b.prefix+name, bytes.NewReader(data), int64(len(data)), minio.PutObjectOptions{
		ContentType: "application/octet-stream",
		// Object Lock requires a checksum, and MD5 is the one that every service knows, except in directory buckets.
		SendContentMd5: !s3utils.IsS3ExpressBucket(b.name),
		// The parts of an upload that is interrupted would stay, unlisted and paid for.
		DisableMultipart: true,
	})
	if err != nil {
		return b.failed("write backup to", err)
	}
	return nil
}

func (b *bucket) Get(ctx context.Context, name string, buf []byte) ([]byte, error) {
	object, err := b.client.GetObject(ctx, b.name, b.prefix+name, minio.GetObjectOptions{})
	if err != nil {
		return nil, b.failed("read backup from", err)
	}
	defer object.Close()
	info, err := object.Stat()
	if err == nil {
		buf, err = readInto(buf, object, info.Size)
	}
	if answer, ok := errors.AsType[minio.ErrorResponse](err); ok && answer.Code == minio.NoSuchKey {
		return nil, fmt.Errorf("read backup from bucket %s: %s: %w", b.name, b.prefix+name, ErrNotFound)
	}
	if err != nil {
		return nil, b.failed("read backup from", err)
	}
	return buf, nil
}

func (b *bucket) List(ctx context.Context, prefix string) ([]Object, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the listing where an error ends this loop
	var out []Object
	for o := range b.client.ListObjects(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix + prefix, Recursive: true}) {
		if o.Err != nil {
			return nil, b.failed("list backups in", o.Err)
		}
		out = append(out, Object{Name: strings.TrimPrefix(o.Key, b.prefix), Bytes: o.Size})
	}
	if err := context.Cause(ctx); err != nil {
		return nil, err // The listing may have ended early without a word.
	}
	return sortedByName(out), nil
}

func (b *bucket) Delete(ctx context.Context, name string) error {
	if err := b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{}); err != nil {
		return b.failed("delete backup in", err)
	}
	return nil
}
