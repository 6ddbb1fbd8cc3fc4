package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/storage/savepoint"
)

func init() { savepoint.Register("s3", open) }

const (
	responseTimeout = 2 * time.Minute // until the response headers of a request arrive
	maxAttempts     = 8               // per request; a failure discards the whole savepoint
)

// loadConfig returns the SDK's configuration. It is shared, so that credentials are fetched once. Tests replace it.
var loadConfig = sync.OnceValues(func() (aws.Config, error) {
	client := awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) { t.ResponseHeaderTimeout = responseTimeout })
	return config.LoadDefaultConfig(context.Background(), config.WithHTTPClient(client), config.WithRetryMaxAttempts(maxAttempts))
})

var bucketPattern = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9._-]*$`)

// parameters holds the query of a location.
type parameters struct {
	region, endpoint string
	pathStyle        bool
}

func open(u *url.URL) (savepoint.Storage, error) {
	if !bucketPattern.MatchString(u.Host) || u.Fragment != "" {
		return nil, errors.New("invalid S3 location: expected s3://BUCKET/PREFIX; name another server with ?endpoint=URL")
	}
	p, err := parseParameters(u.RawQuery)
	if err != nil {
		return nil, fmt.Errorf("invalid S3 location: %w", err)
	}
	cfg, err := loadConfig()
	if err != nil {
		return nil, fmt.Errorf("cannot load the AWS configuration: %w", err)
	}
	if cfg.Region = cmp.Or(p.region, cfg.Region); cfg.Region == "" && p.endpoint == "" {
		return nil, errors.New("no AWS region for the S3 location" + remedy.List(
			"set AWS_REGION",
			"add ?region=REGION",
		))
	}
	client := s3.NewFromConfig(cfg, func(o *s3.Options) {
		o.Region, o.UsePathStyle = cmp.Or(o.Region, "us-east-1"), p.pathStyle // other servers accept any region
		if p.endpoint != "" {
			o.BaseEndpoint = &p.endpoint
		}
		o.HTTPSignerV4 = signer{o.HTTPSignerV4}
		// Some compatible servers reject the SDK's checksums. Uploads have a Content-MD5 instead, and savepoints checksums of their own.
		o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
		o.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenRequired
	})
	b := &bucket{client: client, name: u.Host}
	if prefix := strings.Trim(u.Path, "/"); prefix != "" {
		b.prefix = prefix + "/"
	}
	return b, nil
}

// parseParameters quotes no part of the query in its errors, because a user may have put a secret there.
func parseParameters(query string) (p parameters, err error) {
	values, err := url.ParseQuery(query)
	if err != nil {
		return p, errors.New("the query is malformed")
	}
	for name := range values {
		if name != "region" && name != "endpoint" && name != "path-style" {
			return p, errors.New("the only parameters are region, endpoint and path-style; credentials come from the environment")
		}
	}
	p = parameters{region: values.Get("region"), endpoint: values.Get("endpoint"), pathStyle: values.Has("endpoint")}
	if values.Has("endpoint") {
		u, err := url.Parse(p.endpoint)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || u.RawQuery != "" {
			return p, errors.New("endpoint must be an http:// or https:// URL without credentials or a query")
		}
	}
	if values.Has("path-style") {
		if p.pathStyle, err = strconv.ParseBool(values.Get("path-style")); err != nil {
			return p, errors.New("path-style must be true or false")
		}
	}
	return p, nil
}
