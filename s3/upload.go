package s3

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

const (
	partBytes    = 16 << 20
	maxParts     = 10_000 // the limit of S3
	abortTimeout = 10 * time.Second
)

// upload writes an object of unknown size. It holds one part in memory, so that the SDK can retry it. An object of one part takes a single
// request.
type upload struct {
	ctx    context.Context
	bucket *bucket
	key    string

	buffer []byte
	id     *string // of the multipart upload; nil until a second part is needed
	parts  []types.CompletedPart
}

func (u *upload) Write(data []byte) (written int, err error) {
	for written < len(data) {
		if len(u.buffer) == partBytes {
			if err := u.sendPart(); err != nil {
				return written, err
			}
		}
		n := min(len(data)-written, partBytes-len(u.buffer))
		u.buffer, written = append(u.buffer, data[written:written+n]...), written+n
	}
	return written, nil
}

func (u *upload) sendPart() error {
	b := u.bucket
	if len(u.parts) == maxParts {
		return fmt.Errorf("the file exceeds the limit of %d GiB per partition on S3; write the savepoint to a directory instead",
			int64(maxParts)*partBytes>>30)
	}
	if u.id == nil {
		created, err := b.client.CreateMultipartUpload(u.ctx, &s3.CreateMultipartUploadInput{Bucket: &b.name, Key: &u.key})
		if err != nil {
			return err
		}
		u.id = created.UploadId
	}
	number := aws.Int32(int32(len(u.parts)) + 1)
	part, err := b.client.UploadPart(u.ctx, &s3.UploadPartInput{
		Bucket: &b.name, Key: &u.key, UploadId: u.id, PartNumber: number, Body: bytes.NewReader(u.buffer), ContentMD5: u.checksum(),
	})
	if err != nil {
		return err
	}
	u.parts, u.buffer = append(u.parts, types.CompletedPart{ETag: part.ETag, PartNumber: number}), u.buffer[:0]
	return nil
}

// checksum returns the Content-MD5 of the buffer. A bucket with Object Lock rejects an upload that has no checksum.
func (u *upload) checksum() *string {
	sum := md5.Sum(u.buffer)
	return aws.String(base64.StdEncoding.EncodeToString(sum[:]))
}

func (u *upload) complete() error {
	b := u.bucket
	if u.id == nil {
		_, err := b.client.PutObject(u.ctx, &s3.PutObjectInput{
			Bucket: &b.name, Key: &u.key, Body: bytes.NewReader(u.buffer), ContentMD5: u.checksum(),
		})
		return err
	}
	if err := u.sendPart(); err != nil {
		return err
	}
	_, err := b.client.CompleteMultipartUpload(u.ctx, &s3.CompleteMultipartUploadInput{
		Bucket: &b.name, Key: &u.key, UploadId: u.id, MultipartUpload: &types.CompletedMultipartUpload{Parts: u.parts},
	})
	return err
}

// abort frees the parts. If that fails, they remain invisible until a lifecycle rule of the bucket removes them.
func (u *upload) abort() {
	if u.id == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(u.ctx), abortTimeout)
	defer cancel()
	_, _ = u.bucket.client.AbortMultipartUpload(ctx, &s3.AbortMultipartUploadInput{Bucket: &u.bucket.name, Key: &u.key, UploadId: u.id})
}
