package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// bucket implements savepoint.Storage for the objects under a prefix.
type bucket struct {
	client *s3.Client
	name   string
	prefix string // empty, or ends with a slash
}

func (b *bucket) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	u := &upload{ctx: ctx, bucket: b, key: b.prefix + name}
	err := write(u)
	if err == nil {
		err = u.complete()
	}
	if err != nil {
		u.abort()
	}
	return err
}

func (b *bucket) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	object, err := b.client.GetObject(ctx, &s3.GetObjectInput{Bucket: &b.name, Key: aws.String(b.prefix + name)})
	if _, missing := errors.AsType[*types.NoSuchKey](err); missing {
		return nil, fmt.Errorf("%w: %w", fs.ErrNotExist, err)
	} else if err != nil {
		return nil, err
	}
	return &download{ctx: ctx, bucket: b, key: b.prefix + name, etag: object.ETag, size: object.ContentLength, body: object.Body}, nil
}

func (b *bucket) List(ctx context.Context) (names []string, err error) {
	err = b.each(ctx, aws.String("/"), func(name string) error {
		if name = strings.TrimSuffix(name, "/"); name != "" {
			names = append(names, name)
		}
		return nil
	})
	if err == nil && len(names) == 0 && b.prefix != "" { // a prefix exists only through its objects
		return nil, fs.ErrNotExist
	}
	return names, err
}

func (b *bucket) Delete(ctx context.Context, name string) error {
	_, err := b.client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &b.name, Key: aws.String(b.prefix + name)})
	if _, missing := errors.AsType[*types.NoSuchKey](err); missing { // S3 itself reports success
		return nil
	}
	return err
}

func (b *bucket) DeleteAll(ctx context.Context) error {
	if b.prefix == "" {
		return fmt.Errorf("refusing to delete all objects of bucket %s", b.name)
	}
	return b.each(ctx, nil, func(name string) error { return b.Delete(ctx, name) })
}

// each calls f with the name of each object and, if there is a delimiter, each common prefix.
func (b *bucket) each(ctx context.Context, delimiter *string, f func(name string) error) error {
	pages := s3.NewListObjectsV2Paginator(b.client, &s3.ListObjectsV2Input{Bucket: &b.name, Prefix: &b.prefix, Delimiter: delimiter})
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return err
		}
		var keys []*string
		for _, p := range page.CommonPrefixes {
			keys = append(keys, p.Prefix)
		}
		for _, o := range page.Contents {
			keys = append(keys, o.Key)
		}
		for _, key := range keys {
			if err := f(strings.TrimPrefix(aws.ToString(key), b.prefix)); err != nil {
				return err
			}
		}
	}
	return nil
}
