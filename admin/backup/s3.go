package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// bucket is a store in a bucket of an S3-compatible service.
type bucket struct {
	client *minio.Client
	name   string
	prefix string // empty, or ends in a slash
}

// openBucket reads s3://BUCKET/PREFIX?endpoint=HOST:PORT&region=REGION&plain=true. Credentials come
// from where every S3 tool looks: the environment, the shared file, the machine's role.
func openBucket(u *url.URL) (Store, error) {
	if u.Host == "" {
		return nil, fmt.Errorf("place of the backups: got %q, expected s3://BUCKET/PREFIX", u)
	}
	options := u.Query()
	endpoint := options.Get("endpoint")
	if endpoint == "" {
		endpoint = "s3.amazonaws.com"
	}
	for name := range options {
		if name != "endpoint" && name != "region" && name != "plain" {
			return nil, fmt.Errorf("place of the backups: got the option %q, expected endpoint, region or plain", name)
		}
	}
	client, err := minio.New(endpoint, &minio.Options{
		Creds: credentials.NewChainCredentials([]credentials.Provider{
			&credentials.EnvAWS{}, &credentials.EnvMinio{}, &credentials.FileAWSCredentials{}, &credentials.IAM{},
		}),
		Secure: options.Get("plain") != "true",
		Region: options.Get("region"),
	})
	if err != nil {
		return nil, fmt.Errorf("place of the backups: %w", err)
	}
	prefix := strings.Trim(u.Path, "/")
	if prefix != "" {
		prefix += "/"
	}
	return &bucket{client: client, name: u.Host, prefix: prefix}, nil
}

func (b *bucket) Put(ctx context.Context, name string, data []byte) error {
	_, err := b.client.PutObject(ctx, b.name, b.prefix+name, bytes.NewReader(data), int64(len(data)), minio.PutObjectOptions{
		ContentType: "application/octet-stream",
	})
	if err != nil {
		return fmt.Errorf("write backup to bucket %s: %w", b.name, err)
	}
	return nil
}

func (b *bucket) Get(ctx context.Context, name string, buf []byte) ([]byte, error) {
	object, err := b.client.GetObject(ctx, b.name, b.prefix+name, minio.GetObjectOptions{})
	if err != nil {
		return nil, fmt.Errorf("read backup from bucket %s: %w", b.name, err)
	}
	defer object.Close()
	info, err := object.Stat()
	if err == nil {
		buf, err = readInto(buf, object, info.Size)
	}
	var answer minio.ErrorResponse
	if errors.As(err, &answer) && answer.Code == minio.NoSuchKey {
		return nil, fmt.Errorf("read backup from bucket %s: %s: %w", b.name, b.prefix+name, ErrNotFound)
	}
	if err != nil {
		return nil, fmt.Errorf("read backup from bucket %s: %w", b.name, err)
	}
	return buf, nil
}

func (b *bucket) List(ctx context.Context, prefix string) ([]Object, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the listing where an error ends this loop
	var out []Object
	for o := range b.client.ListObjects(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix + prefix, Recursive: true}) {
		if o.Err != nil {
			return nil, fmt.Errorf("list backups in bucket %s: %w", b.name, o.Err)
		}
		out = append(out, Object{Name: strings.TrimPrefix(o.Key, b.prefix), Bytes: o.Size})
	}
	return out, nil
}

func (b *bucket) Delete(ctx context.Context, name string) error {
	if err := b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{}); err != nil {
		return fmt.Errorf("delete backup in bucket %s: %w", b.name, err)
	}
	return nil
}
