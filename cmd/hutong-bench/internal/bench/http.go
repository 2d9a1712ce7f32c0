package bench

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
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/records"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/server/httpapi"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/node/verify"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A server is the complete HTTP API on a loopback port, with its clients.
type server struct {
	address     string
	clients     []*plainClient
	batchClient *http.Client
}

// withServer serves the fixture while use runs.
func (f *fixture) withServer(use func(*server) error) (err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}

	log := slog.New(slog.DiscardHandler)
	usageRecords := records.Open(records.Config{
		Dir:              filepath.Join(f.dir, "records"),
		LocalProvince:    sample.Code,
		VerdictRetention: 24 * time.Hour,
		MaxBytes:         1 << 30,
		SendInterval:     time.Hour,
		Registry:         f.Registry,
		Logger:           log,
	})

	// All credentials are the province's own, so no record is forwarded.
	stopRecords := sample.RunInBackground(
		func(ctx context.Context) error { return usageRecords.Run(ctx, nil) },
		usageRecords.Close,
	)
	routeDeps := route.NewShared(route.Config{
		NodeID:         "bench",
		Province:       sample.Code,
		RegistryReader: f.Registry,
		AddressFilter:  must(access.NewAddressFilter([]string{"127.0.0.0/8"}, 0, 0)),
		Clock:          time.Now,
	})
	httpServer := httpapi.New(httpapi.Config{
		Shared: routeDeps,
		Routes: verify.New(routeDeps, verify.Config{UsageRecorder: usageRecords}).Routes(),
		Tokens: access.NewTokens(nil),
		Logger: log,
	})
	wait := sample.RunInBackground(func(context.Context) error { return httpServer.Serve(listener) }, stopRecords)
	defer func() {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		err = errors.Join(err, httpServer.Shutdown(ctx), wait())
	}()

	srv := &server{
		address:     listener.Addr().String(),
		batchClient: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: coreCount()}},
	}
	defer srv.batchClient.CloseIdleConnections()

	return srv.withClients(use)
}

// withClients connects the clients, calls use and disconnects them.
func (s *server) withClients(use func(*server) error) error {
	for range clientCount {
		conn, err := net.Dial("tcp", s.address)
		if err != nil {
			return err
		}
		defer conn.Close()

		s.clients = append(s.clients, &plainClient{conn: conn, reader: bufio.NewReader(conn)})
	}

	return use(s)
}

// selfTest checks that the clients notice a revoked credential, and parses one response completely.
func (s *server) selfTest(fix *fixture) error {
	if err := s.clients[0].expectValid(fix.revokedCode); !errors.Is(err, errWrongResult) {
		return fmt.Errorf("%w: a revoked credential was accepted as valid over HTTP (%v)", errWrongResult, err)
	}

	body, err := s.clients[0].verify(fix.validCodes[0].text)
	if err != nil {
		return err
	}

	var v verdict.Verdict
	if err := strictjson.UnmarshalResponse(body, &v); err != nil {
		return err
	}

	return require(
		v.Result == verdict.Valid && v.Credential != nil &&
			v.Credential.Digest.String() == string(fix.validCodes[0].digest),
		string(body),
	)
}

// newSingleWorkload returns a workload that verifies one code per request, on one keep-alive
// connection per worker.
func (s *server) newSingleWorkload(codes []*document) *workload {
	return newWorkload(clientCount, 1, func(worker int) func() error {
		return cycle(codes, worker*workerStride, s.clients[worker].expectValid)
	})
}

// A plainClient is a minimal HTTP client. It shares the cores with the server and should use as
// little of them as possible.
type plainClient struct {
	conn       net.Conn
	reader     *bufio.Reader
	requestBuf []byte
	bodyBuf    []byte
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
		"POST /v1/verify HTTP/1.1\r\nHost: bench\r\nContent-Type: text/plain\r\nContent-Length: %d\r\n\r\n%s",
		len(text), text)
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

const maxResponseBytes = 1 << 20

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
			if size, err = strconv.Atoi(string(value)); err != nil {
				return 0, fmt.Errorf("%w: invalid Content-Length %.20q", errWrongResult, value)
			}
		}
	}

	if size < 0 || size > maxResponseBytes {
		return 0, fmt.Errorf("%w: Content-Length is missing or exceeds %d", errWrongResult, maxResponseBytes)
	}

	return size, nil
}

// httpBatchSize is the number of credentials in a batch request.
const httpBatchSize = 1024

// newBatchWorkload returns a workload that verifies httpBatchSize codes per request. It uses the
// standard HTTP client, whose cost is spread over the lines.
func (s *server) newBatchWorkload(codes []*document) *workload {
	return newWorkload(coreCount(), httpBatchSize, func(worker int) func() error {
		batchCodes := make([]*document, httpBatchSize)
		var body []byte
		for i := range batchCodes {
			batchCodes[i] = codes[(worker*workerStride+i)%len(codes)]
			body = fmt.Appendf(body, `{"id":%d,"credential":"%s"}`+"\n", i+1, batchCodes[i].text)
		}

		return func() error { return s.postBatch(body, batchCodes) }
	})
}

func (s *server) postBatch(body []byte, batchCodes []*document) error {
	resp, err := s.batchClient.Post("http://"+s.address+"/v1/verify/batch", api.NDJSONMediaType, bytes.NewReader(body))
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%w: unexpected status %s", errWrongResult, resp.Status)
	}

	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(make([]byte, 64<<10), maxResponseBytes)
	var prefix []byte
	for i, d := range batchCodes {
		if !lines.Scan() {
			return fmt.Errorf("%w: received only %d responses to %d lines (%v)",
				errWrongResult, i, len(batchCodes), lines.Err())
		}

		prefix = fmt.Appendf(prefix[:0], `{"line":%d,"id":%d,"verdict":%s`, i+1, i+1, validVerdictPrefix)
		if err := checkResponse(lines.Bytes(), prefix, d); err != nil {
			return err
		}
	}

	return errors.Join(require(!lines.Scan(), "received more responses than lines were sent"), lines.Err())
}
