package s3

import (
	"context"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// signer leaves Accept-Encoding out of the signature. Google Cloud Storage changes that header before it checks the signature.
type signer struct{ s3.HTTPSignerV4 }

func (s signer) SignHTTP(
	ctx context.Context, credentials aws.Credentials, r *http.Request, payloadHash, service, region string, at time.Time,
	opts ...func(*v4.SignerOptions),
) error {
	const name = "Accept-Encoding"
	if values, ok := r.Header[name]; ok {
		delete(r.Header, name)
		defer func() { r.Header[name] = values }()
	}
	return s.HTTPSignerV4.SignHTTP(ctx, credentials, r, payloadHash, service, region, at, opts...)
}
