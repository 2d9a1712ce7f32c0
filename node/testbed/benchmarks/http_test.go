//go:build release

package benchmarks

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/records"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/server/httpapi"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/node/verify"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	httpClientCount  = 16   // keep-alive connections
	httpBatchSize    = 1024 // codes in a batch request
	maxResponseBytes = 1 << 20
)

// serve serves the verification API on a loopback port until tb ends, and returns its address.
func (f *fixture) serve(tb testing.TB) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		tb.Fatal(err)
	}

	log := slog.New(slog.DiscardHandler)
	usageRecords := records.Open(records.Config{
		Dir:              filepath.Join(tb.TempDir(), "records"),
		LocalProvince:    sample.Code,
		VerdictRetention: 24 * time.Hour,
		MaxBytes:         1 << 30,
		SendInterval:     time.Hour,
		Registry:         f.Registry,
		Logger:           log,
	})

	// All credentials are the province's own, so no record is forwarded.
	runRecords := func(ctx context.Context) error { return usageRecords.Run(ctx, nil) }
	stopRecords := sample.RunInBackground(runRecords, usageRecords.Close)

	shared := route.NewShared(route.Config{
		NodeID:         "bench",
		Province:       sample.Code,
		RegistryReader: f.Registry,
		AddressFilter:  trusttest.Must(access.NewAddressFilter([]string{"127.0.0.0/8"}, 0, 0)),
		Clock:          time.Now,
	})
	server := httpapi.New(httpapi.Config{
		Shared: shared,
		Routes: verify.New(shared, verify.Config{UsageRecorder: usageRecords}).Routes(),
		Tokens: access.NewTokens(nil),
		Logger: log,
	})

	waitForServer := sample.RunInBackground(func(context.Context) error { return server.Serve(listener) }, stopRecords)
	closeAtEnd(tb, waitForServer)
	closeAtEnd(tb, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
		defer cancel()

		return server.Shutdown(ctx)
	})

	return listener.Addr().String()
}

// newHTTPWorkload returns a workload that verifies one valid code per request, on one keep-alive
// connection per worker. A server closes idle connections, so the workload must run soon.
func newHTTPWorkload(tb testing.TB, address string, codes []*document) *workload {
	return newWorkload(httpClientCount, 1, func(worker int) func() error {
		return cycle(codes, worker*len(codes)/httpClientCount, dialPlainClient(tb, address).expectValid)
	})
}

// A plainClient is a minimal HTTP client. It shares the cores with the server and should use as
// little of them as possible.
type plainClient struct {
	extraHeaders string // complete lines

	conn       net.Conn
	reader     *bufio.Reader
	requestBuf []byte
	bodyBuf    []byte
}

// dialPlainClient returns a client that stays connected until tb ends.
func dialPlainClient(tb testing.TB, address string) *plainClient {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		tb.Fatal(err)
	}

	closeAtEnd(tb, conn.Close)
	return &plainClient{conn: conn, reader: bufio.NewReader(conn)}
}

// validVerdictPrefix is the prefix of a valid verdict without reasons.
var validVerdictPrefix = []byte(`{"result":"valid","reasons":[],`)

func (c *plainClient) expectValid(d *document) error {
	body, err := c.verify(d.text)
	if err != nil {
		return err
	}

	return checkResponse(body, validVerdictPrefix, d)
}

// checkResponse checks that a response has the prefix and is about d.
func checkResponse(body, prefix []byte, d *document) error {
	if !bytes.HasPrefix(body, prefix) || !bytes.Contains(body, d.digest) {
		return fmt.Errorf("%w: %.100s", errWrongResult, body)
	}

	return nil
}

// verify posts a credential and returns the response body, which is valid until the next call.
func (c *plainClient) verify(text string) ([]byte, error) {
	c.requestBuf = fmt.Appendf(c.requestBuf[:0],
		"POST /v1/verify HTTP/1.1\r\nHost: bench\r\nContent-Type: text/plain\r\nContent-Length: %d\r\n%s\r\n%s",
		len(text), c.extraHeaders, text)
	if _, err := c.conn.Write(c.requestBuf); err != nil {
		return nil, err
	}

	size, err := c.readHeader()
	if err != nil {
		return nil, err
	}

	c.bodyBuf = slices.Grow(c.bodyBuf[:0], size)[:size]
	_, err = io.ReadFull(c.reader, c.bodyBuf)
	return c.bodyBuf, err
}

// readHeader reads the response header and returns the body length. It requires status 200 and a
// Content-Length.
func (c *plainClient) readHeader() (size int, err error) {
	status, err := c.reader.ReadSlice('\n')
	if err != nil {
		return 0, err
	}

	if !bytes.HasPrefix(status, []byte("HTTP/1.1 200 ")) {
		return 0, fmt.Errorf("%w: unexpected status line %.40q", errWrongResult, status)
	}

	size = -1
	for {
		line, err := c.reader.ReadSlice('\n')
		if err != nil {
			return 0, err
		}

		line = bytes.TrimRight(line, "\r\n")
		if len(line) == 0 {
			break
		}

		if value, ok := bytes.CutPrefix(line, []byte("Content-Length: ")); ok {
			size, err = strconv.Atoi(string(value))
			if err != nil {
				return 0, fmt.Errorf("%w: invalid Content-Length %.20q", errWrongResult, value)
			}
		}
	}

	if size < 0 || size > maxResponseBytes {
		return 0, fmt.Errorf("%w: Content-Length is missing or exceeds %d", errWrongResult, maxResponseBytes)
	}

	return size, nil
}

// newHTTPBatchWorkload returns a workload that verifies httpBatchSize valid codes per request. It
// uses the standard HTTP client, whose cost is spread over the lines.
func newHTTPBatchWorkload(tb testing.TB, address string, codes []*document) *workload {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: coreCount()}}
	tb.Cleanup(client.CloseIdleConnections)

	return newWorkload(coreCount(), httpBatchSize, func(worker int) func() error {
		batch := make([]*document, httpBatchSize)
		var body []byte
		for i := range batch {
			batch[i] = codes[(worker*workerStride+i)%len(codes)]
			body = fmt.Appendf(body, `{"id":%d,"credential":"%s"}`+"\n", i+1, batch[i].text)
		}

		return func() error {
			resp, err := client.Post("http://"+address+"/v1/verify/batch", api.NDJSONMediaType, bytes.NewReader(body))
			if err != nil {
				return err
			}
			defer resp.Body.Close()

			return checkBatchResponse(resp.Body, batch)
		}
	})
}

// checkBatchResponse checks that body has exactly one valid verdict for each code, in order.
func checkBatchResponse(body io.Reader, batch []*document) error {
	lines := bufio.NewScanner(body)
	lines.Buffer(make([]byte, 64<<10), maxResponseBytes)

	var prefix []byte
	for i, code := range batch {
		if !lines.Scan() {
			return fmt.Errorf("%w: got %d responses, want %d (%v)", errWrongResult, i, len(batch), lines.Err())
		}

		prefix = fmt.Appendf(prefix[:0], `{"line":%d,"id":%d,"verdict":%s`, i+1, i+1, validVerdictPrefix)
		if err := checkResponse(lines.Bytes(), prefix, code); err != nil {
			return err
		}
	}

	if lines.Scan() {
		return fmt.Errorf("%w: got more than %d responses", errWrongResult, len(batch))
	}

	return lines.Err()
}

func TestHTTPWorkloadsCheckVerdicts(t *testing.T) {
	f := startFixture(t, fixtureIssuers)
	address := f.serve(t)
	otherDigest := &document{text: f.validCodes[0].text, digest: f.validCodes[1].digest}

	for _, c := range []struct {
		name    string
		code    *document
		wantErr error
	}{
		{"a valid code", f.validCodes[0], nil},
		{"a revoked code", f.revokedCode, errWrongResult},
		{"a verdict on a different code", otherDigest, errWrongResult},
	} {
		if err := dialPlainClient(t, address).expectValid(c.code); !errors.Is(err, c.wantErr) {
			t.Errorf("expectValid(%s) = %v, want %v", c.name, err, c.wantErr)
		}

		postBatch := newHTTPBatchWorkload(t, address, []*document{c.code}).workers[0].call
		if err := postBatch(); !errors.Is(err, c.wantErr) {
			t.Errorf("posting a batch with %s = %v, want %v", c.name, err, c.wantErr)
		}
	}
}
