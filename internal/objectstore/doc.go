// Package objectstore keeps objects by name in a directory or in a bucket of an S3-compatible service. Backups and
// tiered storage share it, so both take the same locations and the same credentials.
//
// What holds:
//   - An object appears whole or not at all, and is durable when Put returns.
//   - An upload to a bucket carries a checksum, so the service refuses an upload that was damaged in transit.
//   - Status 200 alone proves nothing: an upload counts as done only if the response has a checksum or an ETag, or once
//     the object was read back.
//   - A read returns all bytes that were asked for, or an error.
//   - ErrNotFound and ErrTooShort are statements about an object. Any other error leaves its state unknown.
//
// It does not check what it reads: callers keep checksums inside their objects.
//
// Files:
//
//	store.go           Store, and how a location names one
//	failure.go         why a store failed, and what to do
//	directory.go       a store in a directory
//	mount.go           a directory that brokers share, which may be unmounted or hang
//	s3.go              a store in a bucket
//	s3_upload.go       uploads, and which checksum they carry
//	pace.go            uploads that are sent piece by piece
//	s3_response.go     responses with status 200 that are failures
//	s3_location.go     which bucket at which service
//	s3_credentials.go  as whom requests are signed
//	s3_process.go      credentials from a profile's credential_process
package objectstore
