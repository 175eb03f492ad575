package objectstore

import (
	"bytes"
	"context"
	"errors"
	"net/http"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// These states say which checksum a service is known to verify. Every service knows MD5, but it costs a core for each
// 600 MB/s, while CRC32C costs next to nothing. So a broker tries CRC32C first. A service that has verified a CRC32C
// repeats it in the response. Any other service gets the object again with MD5, and MD5 from then on.
const (
	checksumUnknown int32 = iota
	checksumCRC32C
	checksumMD5
)

func (b *bucket) Put(ctx context.Context, name string, data []byte) error {
	if b.use.isBroker && b.checksum.Load() != checksumMD5 {
		sum := minio.ChecksumCRC32C.EncodeToString(data)
		options := minio.PutObjectOptions{UserMetadata: map[string]string{minio.ChecksumCRC32C.KeyCapitalized(): sum}}
		info, err := b.upload(ctx, name, data, options)
		switch {
		case err == nil && info.ChecksumCRC32C == sum:
			b.checksum.Store(checksumCRC32C)
			return nil
		case err != nil && (b.checksum.Load() == checksumCRC32C || !mayRejectHeader(err)):
			return b.failed("write", err)
		}
	}
	// Object Lock requires a checksum. Directory buckets do not know MD5.
	options := minio.PutObjectOptions{SendContentMd5: !s3utils.IsS3ExpressBucket(b.name)}
	info, err := b.upload(ctx, name, data, options)
	if err == nil && info.ETag == "" {
		err = b.readBack(ctx, name, data)
	}
	if err != nil {
		return b.failed("write", err)
	}
	b.checksum.Store(checksumMD5)
	return nil
}

// readBack is the proof of an upload whose response had neither a checksum nor an ETag.
func (b *bucket) readBack(ctx context.Context, name string, data []byte) error {
	stored, err := b.Get(ctx, name, nil)
	if errors.Is(err, ErrNotFound) || err == nil && !bytes.Equal(stored, data) {
		return errors.New("the service accepted the upload without an ETag, and does not have the object")
	}
	return err
}

func (b *bucket) upload(
	ctx context.Context, name string, data []byte, options minio.PutObjectOptions,
) (minio.UploadInfo, error) {
	options.ContentType = "application/octet-stream"
	options.ServerSideEncryption = b.encryption
	// The parts of an upload that is interrupted would stay, unlisted and paid for.
	options.DisableMultipart = true
	// Without TLS the client would also hash the body with SHA-256, though the checksum is a signed header. It
	// would then send an empty body without a length, which some services refuse.
	options.DisableContentSha256 = b.use.isBroker || len(data) == 0
	if pace, isPaced := ctx.Value(paceKey{}).(Pace); isPaced {
		options.Progress = progress(pace)
	}
	return b.client.PutObject(ctx, b.name, b.prefix+name, bytes.NewReader(data), int64(len(data)), options)
}

// mayRejectHeader reports whether services give this error for a header that they do not know.
func mayRejectHeader(err error) bool {
	answer, ok := errors.AsType[minio.ErrorResponse](err)
	return ok && !isDamagedUpload(answer) &&
		(answer.StatusCode == http.StatusBadRequest || answer.StatusCode == http.StatusNotImplemented)
}

// isDamagedUpload reports whether the service got different bytes than were sent, or fewer.
func isDamagedUpload(answer minio.ErrorResponse) bool {
	switch answer.Code {
	case "RequestTimeout", "BadDigest", "IncompleteBody", "XAmzContentChecksumMismatch":
		return true
	}
	return false
}
