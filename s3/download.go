package s3

import (
	"context"
	"fmt"
	"io"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// download reads an object, and resumes after a broken connection. The SDK retries a request only until its response has begun.
type download struct {
	ctx    context.Context
	bucket *bucket
	key    string
	etag   *string // keeps the rest from coming from another version of the object
	size   *int64

	body     io.ReadCloser
	offset   int64
	failures int   // since the last byte
	err      error // final
}

func (d *download) Read(p []byte) (int, error) {
	for d.err == nil {
		n, err := d.body.Read(p)
		if d.offset += int64(n); n > 0 {
			d.failures = 0
		}
		switch {
		case err == nil:
			return n, nil
		case err == io.EOF, d.size != nil && d.offset == *d.size:
			d.err = io.EOF
		default:
			d.err = d.resume(err)
		}
		if n > 0 {
			return n, nil
		}
	}
	return 0, d.err
}

// resume requests the rest of the object. Its error does not wrap cause, because io.ErrUnexpectedEOF would mean a corrupt file.
func (d *download) resume(cause error) error {
	_ = d.body.Close()
	if d.failures++; d.failures >= maxAttempts {
		return fmt.Errorf("the connection failed %d times at byte %d of %s: %v", d.failures, d.offset, d.key, cause)
	}
	rest, err := d.bucket.client.GetObject(d.ctx, &s3.GetObjectInput{
		Bucket: &d.bucket.name, Key: &d.key, IfMatch: d.etag, Range: aws.String(fmt.Sprintf("bytes=%d-", d.offset)),
	})
	if err != nil {
		return fmt.Errorf("cannot continue to read %s at byte %d (%v): %w", d.key, d.offset, cause, err)
	}
	if d.body = rest.Body; rest.ContentRange == nil && d.offset > 0 {
		return fmt.Errorf("cannot continue to read %s at byte %d (%v): the server ignores the Range header, so an "+
			"interrupted download cannot resume; run the command again", d.key, d.offset, cause)
	}
	return nil
}

func (d *download) Close() error { return d.body.Close() }
