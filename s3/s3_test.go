package s3

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/savepoint"
)

// TestMain replaces the SDK's default configuration, so that no test reads real credentials or contacts a metadata service.
func TestMain(m *testing.M) {
	loadConfig = func() (aws.Config, error) {
		return aws.Config{
			Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
				return aws.Credentials{AccessKeyID: "dummy", SecretAccessKey: "dummy"}, nil
			}),
			Retryer: func() aws.Retryer { return retry.AddWithMaxBackoffDelay(retry.NewStandard(), time.Millisecond) },
		}, nil
	}
	m.Run()
}

// server is an S3 server on the loopback interface with the bucket "backups". Like a bucket with Object Lock, it rejects an upload
// without a checksum. Like Google Cloud Storage, it rejects a signature that covers Accept-Encoding.
type server struct {
	url      string
	failPuts atomic.Int32 // number of PUT requests that are still to fail
	cutGets  atomic.Int32 // number of GET responses that are still to break off
	cutAfter atomic.Int32 // bytes
}

func newServer(t *testing.T) *server {
	backend, s := s3mem.New(), &server{}
	require.NoError(t, backend.CreateBucket("backups"))
	fake := gofakes3.New(backend).Server()
	listener := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut && s.failPuts.Add(-1) >= 0 {
			_, _ = io.Copy(io.Discard, r.Body)
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		switch {
		case r.Method == http.MethodPut && r.Header.Get("Content-MD5") == "":
			w.WriteHeader(http.StatusBadRequest)
		case strings.Contains(r.Header.Get("Authorization"), "accept-encoding"):
			w.WriteHeader(http.StatusForbidden)
		case r.Method == http.MethodGet && s.cutGets.Add(-1) >= 0:
			whole := httptest.NewRecorder()
			fake.ServeHTTP(whole, r)
			maps.Copy(w.Header(), whole.Header())
			w.WriteHeader(whole.Code)
			_, _ = w.Write(whole.Body.Next(int(s.cutAfter.Load())))
			w.(http.Flusher).Flush()
			panic(http.ErrAbortHandler)
		default:
			fake.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(listener.Close)
	s.url = listener.URL
	return s
}

func (s *server) location(path string) string { return "s3://" + path + "?endpoint=" + s.url }

func (s *server) open(t *testing.T, path string) *bucket {
	storage, err := savepoint.OpenStorage(s.location(path))
	require.NoError(t, err)
	return storage.(*bucket)
}

func put(data []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	}
}

func TestObjectsOfAnySizeSurviveTransientErrors(t *testing.T) {
	s := newServer(t)
	b := s.open(t, "backups/a b")
	data := make([]byte, partBytes+1)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	for _, size := range []int{0, 100, partBytes, partBytes + 1} {
		s.failPuts.Store(1)
		require.NoError(t, b.Put(t.Context(), "data/x", put(data[:size])))
		file, err := b.Open(t.Context(), "data/x")
		require.NoError(t, err)
		got, err := io.ReadAll(file)
		require.NoError(t, errors.Join(err, file.Close()))
		require.True(t, bytes.Equal(data[:size], got), "size %d", size)
	}
}

func TestReadResumesAfterABrokenConnection(t *testing.T) {
	s := newServer(t)
	b, data := s.open(t, "backups/a"), make([]byte, 100_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	require.NoError(t, b.Put(t.Context(), "x", put(data)))
	read := func(cuts, after int32) ([]byte, error) {
		s.cutGets.Store(cuts)
		s.cutAfter.Store(after)
		file, err := b.Open(t.Context(), "x")
		require.NoError(t, err)
		defer file.Close()
		return io.ReadAll(file)
	}
	got, err := read(3*maxAttempts, 1000)
	require.NoError(t, err)
	require.True(t, bytes.Equal(data, got))
	_, err = read(maxAttempts, 0)
	require.ErrorContains(t, err, "the connection failed 8 times at byte 0 of a/x")
}

func TestFailedPutLeavesNoObjectOrParts(t *testing.T) {
	b := newServer(t).open(t, "backups/a")
	failure := errors.New("disk error")
	err := b.Put(t.Context(), "x", func(w io.Writer) error { return errors.Join(put(make([]byte, partBytes+1))(w), failure) })
	require.ErrorIs(t, err, failure)
	_, err = b.Open(t.Context(), "x")
	require.ErrorIs(t, err, fs.ErrNotExist)
	open, err := b.client.ListMultipartUploads(t.Context(), &s3.ListMultipartUploadsInput{Bucket: &b.name})
	require.NoError(t, err)
	require.Empty(t, open.Uploads)
}

func writeSavepoint(t *testing.T, dest string, at time.Time) *savepoint.Savepoint {
	const topic = "app-store-changelog"
	id := savepoint.NewID(at)
	sp, err := savepoint.Create(dest, id)
	require.NoError(t, err)
	require.NoError(t, sp.CheckWritable(t.Context()))
	file, err := sp.WriteFile(t.Context(), topic, 0, func(add func(savepoint.Record) error) error {
		return add(savepoint.Record{Key: []byte("k"), Value: []byte("v")})
	})
	require.NoError(t, err)
	require.NoError(t, sp.Commit(t.Context(), &savepoint.Manifest{
		ID: id, App: "app", Created: at, Files: []savepoint.File{file},
		Inventory: &inventory.Inventory{Topics: map[string]inventory.Topic{topic: {Role: inventory.Changelog}}},
		Topics:    []savepoint.Topic{{Name: topic, Role: inventory.Changelog, Ends: []int64{1}}},
	}))
	return sp
}

func TestListShowVerifyAndPrune(t *testing.T) {
	s := newServer(t)
	run := func(r take.Request) (string, error) {
		var out bytes.Buffer
		err := take.Run(t.Context(), &command.Job{Out: &out}, r)
		return out.String(), err
	}
	requireOutput := func(r take.Request, want string) {
		t.Helper()
		out, err := run(r)
		require.NoError(t, err)
		require.Contains(t, out, want)
	}
	dest, day := s.location("backups/app"), time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	old, newest := writeSavepoint(t, dest, day), writeSavepoint(t, dest, day.Add(time.Hour))
	neighbor := writeSavepoint(t, s.location("backups/app-2"), day)

	requireOutput(take.Request{Action: take.ActionList, Location: dest}, old.Manifest.ID)
	requireOutput(take.Request{Action: take.ActionShow, Location: old.Location}, "app-store-changelog")
	requireOutput(take.Request{Action: take.ActionVerify, Location: old.Location}, "is intact")
	requireOutput(take.Request{Action: take.ActionPrune, Location: dest, Keep: 1, Execute: true}, "deleted 1 of 2")
	_, err := savepoint.Open(t.Context(), old.Location)
	require.ErrorIs(t, err, fs.ErrNotExist)
	require.NoError(t, neighbor.Verify(t.Context(), nil))

	b := s.open(t, "backups/app/"+newest.Manifest.ID)
	require.NoError(t, b.Put(t.Context(), newest.Manifest.Files[0].Name(), put([]byte("x"))))
	_, err = run(take.Request{Action: take.ActionVerify, Location: newest.Location})
	require.ErrorIs(t, err, savepoint.ErrCorrupt)
	require.NoError(t, b.Delete(t.Context(), savepoint.ManifestName))
	requireOutput(take.Request{Action: take.ActionList, Location: dest}, savepoint.Incomplete)

	_, err = run(take.Request{Action: take.ActionList, Location: s.location("missing/app")})
	require.ErrorContains(t, err, "NoSuchBucket")
}

func TestListAndDeleteAllReadEveryPage(t *testing.T) {
	b := newServer(t).open(t, "backups/many")
	const objects = 1001
	for i := range objects {
		require.NoError(t, b.Put(t.Context(), fmt.Sprint(i), put(nil)))
	}
	names, err := b.List(t.Context())
	require.NoError(t, err)
	require.Len(t, names, objects)
	require.NoError(t, b.DeleteAll(t.Context()))
	_, err = b.List(t.Context())
	require.ErrorIs(t, err, fs.ErrNotExist)
}

// Opening a storage sends no request.
func TestInvalidLocationsAreRejectedWithoutQuotingSecrets(t *testing.T) {
	for location, want := range map[string]string{
		"s3:///prefix":                   "expected s3://BUCKET/PREFIX",
		"s3://127.0.0.1:9000/bucket":     "name another server with ?endpoint=",
		"s3://key:secret@bucket":         "must not contain credentials",
		"s3://bucket?password=secret":    "the only parameters are",
		"s3://bucket?path-style=secret":  "true or false",
		"s3://bucket?endpoint=127.0.0.1": "http:// or https://",
		"s3://bucket/prefix":             "no AWS region",
		"s3://bucket?endpoint=" + url.QueryEscape("http://key:secret@127.0.0.1"): "without credentials",
	} {
		_, err := savepoint.OpenStorage(location)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "secret")
	}
}

// The upload starts with all but one of its parts, which would take 156 GiB.
func TestUploadEndsAtTheLastPartThatS3Allows(t *testing.T) {
	u := &upload{ctx: t.Context(), bucket: newServer(t).open(t, "backups/a"), key: "x", buffer: []byte("x")}
	u.parts = make([]types.CompletedPart, 9_999)
	require.NoError(t, u.sendPart())
	require.EqualValues(t, 10_000, *u.parts[9_999].PartNumber)
	require.ErrorContains(t, u.sendPart(), "exceeds the limit of 156 GiB")
}
