package backup

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// S3Config says where a bucket is, and who asks for it.
type S3Config struct {
	To          string // s3://bucket or s3://bucket/prefix
	Endpoint    string // URL of the service; empty: Amazon's
	Region      string // empty: the service is asked
	Credentials string // file in the form of ~/.aws/credentials; empty: AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY
}

const (
	s3Scheme = "s3://"
	amazon   = "https://s3.amazonaws.com"

	// partBytes is how much of an object is in memory, and sent again if a connection is lost. With
	// the 10,000 parts that an object may have, 156 GiB fit into one.
	partBytes = 16 << 20
	// s3Tries is how often a request is made before it fails. The pauses between them grow to a second.
	s3Tries = 8
	// s3Silence is how long a request may go without progress.
	s3Silence = 30 * time.Second
	// abortGrace is how long a canceled Put waits for the service to discard the uploaded parts.
	abortGrace = time.Second
	// abortTimeout is how long that request may go on in the background.
	abortTimeout = time.Minute
	// smallObjectBytes is the size below which an object takes one request instead of a multipart upload.
	smallObjectBytes = 4 << 20
)

// IsS3 tells whether backups go to a bucket.
func IsS3(to string) bool { return strings.HasPrefix(to, s3Scheme) }

// S3 is a Store in a bucket. An object appears only once all of it is there.
type S3 struct {
	to             string
	bucket, prefix string
	region         string // empty: the service is asked
	client         *minio.Client
	guard          *stallGuard
}

// NewS3 makes the store. It asks nobody.
func NewS3(c S3Config) (*S3, error) {
	bucket, prefix, _ := strings.Cut(strings.TrimPrefix(c.To, s3Scheme), "/")
	if prefix = strings.Trim(prefix, "/"); prefix != "" {
		prefix += "/"
	}
	if c.Endpoint == "" {
		c.Endpoint = amazon
	}
	u, err := url.Parse(c.Endpoint)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || strings.Trim(u.Path, "/") != "" {
		return nil, fmt.Errorf("endpoint %q is not the URL of a service, such as https://s3.example.com", c.Endpoint)
	}
	// Who asks is only what the operator has named: no service of the network is asked for a role.
	who := credentials.NewEnvAWS()
	if c.Credentials != "" {
		who = credentials.NewFileAWSCredentials(c.Credentials, "")
	}
	transport, err := minio.DefaultTransport(u.Scheme == "https")
	if err != nil {
		return nil, err
	}
	guard := &stallGuard{transport, s3Silence}
	client, err := minio.New(u.Host, &minio.Options{Creds: who, Secure: u.Scheme == "https", Region: c.Region, Transport: guard, MaxRetries: s3Tries})
	if err != nil {
		return nil, err
	}
	return &S3{to: c.To, bucket: bucket, prefix: prefix, region: c.Region, client: client, guard: guard}, nil
}

func (s *S3) String() string { return s.to }

// Names implements Store.
func (s *S3) Names(ctx context.Context, prefix string) ([]string, error) {
	ctx, end := operation(ctx)
	defer end(nil) // ends the list if it is left early
	var names []string
	for o := range s.client.ListObjects(ctx, s.bucket, minio.ListObjectsOptions{Prefix: s.prefix + prefix}) {
		if o.Err != nil {
			return nil, s.explain(ctx, o.Err)
		}
		names = append(names, strings.TrimPrefix(o.Key, s.prefix))
	}
	return names, context.Cause(ctx)
}

// Put implements Store.
func (s *S3) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	ctx, end := operation(ctx)
	defer end(nil)
	r := pipe(write)
	uploaded := make(chan error, 1)
	// Ends at most abortTimeout after ctx. Awaited for abortGrace only.
	go func() { uploaded <- s.upload(ctx, name, r) }()
	var err error
	select {
	case err = <-uploaded:
	case <-ctx.Done():
		select {
		case err = <-uploaded:
		case <-time.After(abortGrace):
			err = ctx.Err()
		}
	}
	if e := r.Close(); e != nil && !errors.Is(e, io.ErrClosedPipe) {
		return e // the client may have wrapped it in words
	}
	return s.explain(ctx, err)
}

func (s *S3) upload(ctx context.Context, name string, r io.Reader) error {
	head, err := io.ReadAll(io.LimitReader(r, smallObjectBytes))
	if err != nil {
		return err
	}
	if len(head) == smallObjectBytes {
		return s.uploadParts(ctx, s.prefix+name, io.MultiReader(bytes.NewReader(head), r))
	}
	_, err = s.client.PutObject(ctx, s.bucket, s.prefix+name, bytes.NewReader(head), int64(len(head)), minio.PutObjectOptions{
		SendContentMd5: true, // buckets with Object Lock require a checksum
		// Without it the body is framed in signed pieces where there is no TLS, and some services store the frames.
		DisableContentSha256: true,
	})
	return err
}

// uploadParts sends r as a multipart upload. The library's PutObject would do that for every service but Google Cloud
// Storage, where it refuses a stream of unknown size with a checksum.
func (s *S3) uploadParts(ctx context.Context, key string, r io.Reader) (err error) {
	core := minio.Core{Client: s.client}
	id, err := core.NewMultipartUpload(ctx, s.bucket, key, minio.PutObjectOptions{})
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			ctx, cancel := context.WithTimeout(context.Background(), abortTimeout)
			defer cancel()
			_ = core.AbortMultipartUpload(ctx, s.bucket, key, id) // the bucket's lifecycle rule removes what is left
		}
	}()
	var parts []minio.CompletePart
	buf := make([]byte, partBytes)
	source := &errorTracker{Reader: r}
	for {
		n, _ := io.ReadFull(source, buf)
		if source.err != nil {
			return source.err
		}
		if n == 0 {
			break
		}
		sum := md5.Sum(buf[:n])
		part, err := core.PutObjectPart(ctx, s.bucket, key, id, len(parts)+1, bytes.NewReader(buf[:n]), int64(n),
			minio.PutObjectPartOptions{Md5Base64: base64.StdEncoding.EncodeToString(sum[:]), DisableContentSha256: true})
		if err != nil {
			return err
		}
		parts = append(parts, minio.CompletePart{PartNumber: part.PartNumber, ETag: part.ETag})
	}
	_, err = core.CompleteMultipartUpload(ctx, s.bucket, key, id, parts, minio.PutObjectOptions{})
	return err
}

// errorTracker remembers a read error other than io.EOF. io.ReadFull alone cannot tell a short last part from a
// source that failed with io.ErrUnexpectedEOF.
type errorTracker struct {
	io.Reader
	err error
}

func (t *errorTracker) Read(p []byte) (int, error) {
	n, err := t.Reader.Read(p)
	if err != nil && err != io.EOF {
		t.err = err
	}
	return n, err
}

// Open implements Store.
func (s *S3) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	ctx, end := operation(ctx)
	o, err := s.client.GetObject(ctx, s.bucket, s.prefix+name, minio.GetObjectOptions{})
	if err != nil {
		defer end(nil)
		return nil, s.explain(ctx, err)
	}
	return readCloser{func(p []byte) (int, error) {
		n, err := o.Read(p)
		if err != io.EOF {
			err = s.explain(ctx, err)
		}
		return n, err
	}, func() error {
		end(nil)
		return o.Close()
	}}, nil
}

// Remove implements Store.
func (s *S3) Remove(ctx context.Context, name string) error {
	ctx, end := operation(ctx)
	defer end(nil)
	return s.explain(ctx, s.client.RemoveObject(ctx, s.bucket, s.prefix+name, minio.RemoveObjectOptions{}))
}

// regionAdvice is needed because the library silently assumes us-east-1 if it may not ask for the region.
const regionAdvice = "set backup.s3_region, or allow s3:GetBucketLocation so that the region can be looked up"

// explain adds to an answer of the service what to do about it.
func (s *S3) explain(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	advice := ""
	switch r := minio.ToErrorResponse(err); {
	case r.Code == "NoSuchBucket":
		advice = ": create the bucket " + s.bucket
	case r.Code == "RequestTimeTooSkewed":
		advice = ": this machine's clock differs too much from the service's; check its time synchronization"
	case r.Code == "AuthorizationHeaderMalformed", r.Code == "InvalidRegion", r.Code == "IllegalLocationConstraintException", r.StatusCode == http.StatusMovedPermanently:
		advice = ": check backup.s3_region, which is " + s.region
		if s.region == "" {
			advice = ": " + regionAdvice
		}
	case r.Code == "AccessDenied", r.Code == "InvalidAccessKeyId", r.Code == "SignatureDoesNotMatch", r.StatusCode == http.StatusForbidden:
		advice = ": check backup.s3_credentials and that user's permissions on the bucket " + s.bucket
		if s.region == "" && r.Code != "InvalidAccessKeyId" {
			advice += "; " + regionAdvice
		}
	}
	return fmt.Errorf("%w%s", err, advice)
}
