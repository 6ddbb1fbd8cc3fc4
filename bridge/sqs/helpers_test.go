package sqs

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/bridge/internal/test/awstest"
)

const timeout = 3 * time.Minute

func TestMain(m *testing.M) {
	defer awstest.CloseShared()
	m.Run()
}

func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	t.Cleanup(cancel)
	return ctx
}

// newQueue creates a queue on the emulator. suffix is "" or ".fifo".
func newQueue(t *testing.T, suffix string, visibilitySeconds string) queue {
	client := awstest.Shared(t).Client()
	attributes := map[string]string{"VisibilityTimeout": visibilitySeconds, "MaximumMessageSize": "262144"}
	if suffix != "" {
		attributes["FifoQueue"] = "true"
	}
	out, err := client.CreateQueue(bounded(t), &awssqs.CreateQueueInput{QueueName: new(rand.Text() + suffix), Attributes: attributes})
	require.NoError(t, err)
	return queue{client, *out.QueueUrl}
}

// A request is what the mock has received.
type request struct {
	ctx               context.Context
	action            string
	VisibilityTimeout int
	WaitTimeSeconds   int
	Entries           []requestEntry
}

type requestEntry struct {
	ID                                         string
	MessageBody, MessageGroupID, ReceiptHandle string
	VisibilityTimeout                          *int
}

type object = map[string]any

// mockQueue returns a queue whose server responds as the emulator never does. A response with "__type" is an error.
func mockQueue(t *testing.T, suffix string, respond func(request) object) queue {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		req := request{ctx: r.Context(), action: strings.TrimPrefix(r.Header.Get("X-Amz-Target"), "AmazonSQS.")}
		if json.NewDecoder(r.Body).Decode(&req) != nil {
			return // the client has canceled the request
		}
		response := object{"Attributes": object{"VisibilityTimeout": "6", "MaximumMessageSize": "1024"}}
		if req.action != "GetQueueAttributes" {
			response = respond(req)
		}
		if w.Header().Set("Content-Type", "application/x-amz-json-1.0"); response["__type"] != nil {
			w.WriteHeader(http.StatusBadRequest)
		}
		_ = json.NewEncoder(w).Encode(response)
	}))
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	return queue{awstest.Client(server.Listener.Addr().String()), server.URL + "/123456789012/mock" + suffix}
}

// results returns the response to a batch request. code gives each entry's error code: "" for success, "omit" to leave the entry out.
func (r request) results(code func(requestEntry) string) object {
	var successful, failed []object
	for _, e := range r.Entries {
		switch c := code(e); c {
		case "":
			successful = append(successful, object{"Id": e.ID})
		case "omit":
		default:
			failed = append(failed, object{"Id": e.ID, "Code": c, "SenderFault": c != "InternalError"})
		}
	}
	return object{"Successful": successful, "Failed": failed}
}
