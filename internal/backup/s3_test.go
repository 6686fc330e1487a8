package backup

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"
)

// fakeS3 starts and completes multipart uploads, and passes all other requests to handle.
func fakeS3(t *testing.T, handle http.HandlerFunc) *S3 {
	t.Helper()
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test")
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Query().Has("uploads"):
			io.WriteString(w, "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
		case r.Method == http.MethodPost:
			io.WriteString(w, "<CompleteMultipartUploadResult><Bucket>backups</Bucket></CompleteMultipartUploadResult>")
		default:
			handle(w, r)
		}
	}))
	t.Cleanup(server.Close)
	s, err := NewS3(S3Config{To: "s3://backups", Endpoint: server.URL, Region: "test"})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func put(b []byte) func(io.Writer) error {
	return func(w io.Writer) error { _, err := w.Write(b); return err }
}

// Buckets with Object Lock refuse uploads without a checksum.
func TestS3UploadsCarryAChecksum(t *testing.T) {
	s := fakeS3(t, func(w http.ResponseWriter, r *http.Request) {
		sum := md5.New()
		io.Copy(sum, r.Body)
		if r.Header.Get("Content-MD5") != base64.StdEncoding.EncodeToString(sum.Sum(nil)) {
			w.WriteHeader(http.StatusBadRequest)
		}
	})
	for _, size := range []int{10, smallObjectBytes + 1} {
		if err := s.Put(t.Context(), "a", put(make([]byte, size))); err != nil {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}

func TestSilentS3FailsEveryOperation(t *testing.T) {
	s := fakeS3(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/backups/half" {
			w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
			w.Header().Set("Content-Length", "100")
			w.(http.Flusher).Flush()
		}
		<-t.Context().Done()
	})
	s.guard.timeout = 50 * time.Millisecond
	ctx := t.Context()
	_, listed := s.Names(ctx, "")
	for i, err := range []error{listed, s.Put(ctx, "a", put([]byte("a"))), s.Remove(ctx, "a"), check(ctx, s, "a"), check(ctx, s, "half")} {
		if !errors.Is(err, errStalled) {
			t.Errorf("operation %d: %v", i, err)
		}
	}
}

// After a cancellation the upload is aborted, which can take a minute. Shutdown doesn't wait for that.
func TestCanceledUploadReturnsBeforeItsAbort(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	aborts := make(chan context.Context, s3Tries)
	s := fakeS3(t, func(_ http.ResponseWriter, r *http.Request) {
		if cancel(); r.Method == http.MethodDelete {
			aborts <- r.Context()
		}
		<-t.Context().Done()
	})
	if err := s.Put(ctx, "a", put(make([]byte, smallObjectBytes+1))); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	if (<-aborts).Err() != nil {
		t.Error("Put waited until the abort timed out")
	}
}

// The client library never uses a multipart upload for Google's host name, and refuses a stream with a checksum there.
func TestLargeUploadToGoogleCloudStorage(t *testing.T) {
	var parts [][]byte // requests are sequential
	mock := fakeS3(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		sum := md5.Sum(body)
		if r.URL.Query().Get("partNumber") != strconv.Itoa(len(parts)+1) || r.Header.Get("Content-MD5") != base64.StdEncoding.EncodeToString(sum[:]) {
			w.WriteHeader(http.StatusBadRequest)
		}
		parts = append(parts, body)
	})
	s, err := NewS3(S3Config{To: "s3://backups", Endpoint: "http://storage.googleapis.com", Region: "auto"})
	if err != nil {
		t.Fatal(err)
	}
	s.guard.RoundTripper = &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("tcp", mock.client.EndpointURL().Host) // every request goes to the mock
	}}
	for size, want := range map[int]int{smallObjectBytes: 1, partBytes: 1, partBytes + 1: 2} {
		parts = nil
		data := make([]byte, size)
		rand.Read(data)
		if err := s.Put(t.Context(), "a", put(data)); err != nil || len(parts) != want || !bytes.Equal(bytes.Join(parts, nil), data) {
			t.Errorf("%d bytes: %d parts, want %d with the same bytes; %v", size, len(parts), want, err)
		}
	}
}

func TestS3ErrorsNameTheirCause(t *testing.T) {
	for _, tc := range []struct {
		status             int
		code, region, want string
	}{
		{403, "RequestTimeTooSkewed", "test", "clock"},
		{400, "AuthorizationHeaderMalformed", "", "s3:GetBucketLocation"},
		{301, "PermanentRedirect", "", "s3:GetBucketLocation"},
		{403, "AccessDenied", "", "s3:GetBucketLocation"},
		{400, "AuthorizationHeaderMalformed", "test", "check backup.s3_region"},
		{403, "AccessDenied", "test", "check backup.s3_credentials"},
	} {
		mock := fakeS3(t, func(w http.ResponseWriter, r *http.Request) {
			status, code := tc.status, tc.code
			if r.URL.Query().Has("location") {
				status, code = 403, "AccessDenied"
			}
			w.WriteHeader(status)
			io.WriteString(w, "<Error><Code>"+code+"</Code><Message>no</Message></Error>")
		})
		s, err := NewS3(S3Config{To: "s3://backups", Endpoint: mock.client.EndpointURL().String(), Region: tc.region})
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Put(t.Context(), "a", put([]byte("a"))); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s with region %q: %v; want advice with %q", tc.code, tc.region, err, tc.want)
		}
	}
}
