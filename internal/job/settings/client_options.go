package settings

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
)

// Client returns the Kafka client options for the [Connection] settings.
func (v Values) Client() ([]kgo.Opt, error) {
	secure, tlsErr := v.tls()
	login, saslErr := v.sasl()
	size, sizeErr := v.requestSize()
	opts := slices.Concat(secure, login, size)
	if codec, ok := codecs[v.Text("compression")]; ok {
		opts = append(opts, kgo.ProducerBatchCompression(codec))
	}
	if rack := v.Text("rack"); rack != "" {
		opts = append(opts, kgo.Rack(rack))
	}
	return opts, errors.Join(tlsErr, saslErr, sizeErr)
}

var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
	"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

func (v Values) requestSize() ([]kgo.Opt, error) {
	const name, least, most = "max-request-size", 64 << 10, 1 << 30 // group and metadata requests must fit too
	if v.Text(name) == "" {
		return nil, nil
	}
	bytes := v.Bytes(name)
	if bytes < least || bytes > most {
		return nil, fmt.Errorf("%s: %s is %q: the value must be between 64KiB and 1GiB", v[name].Origin, name, v.Text(name))
	}
	return client.RequestSize(int32(bytes)), nil
}
