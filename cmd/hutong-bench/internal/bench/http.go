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
	address string
	clients []*plainClient
	batch   *http.Client
}

// withServer serves the fixture while use runs.
func (s *fixture) withServer(use func(*server) error) (err error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}

	log := slog.New(slog.DiscardHandler)
	uses := records.Open(records.Config{
		Dir:              filepath.Join(s.dir, "records"),
		LocalProvince:    sample.Code,
		VerdictRetention: 24 * time.Hour,
		MaxBytes:         1 << 30,
		SendInterval:     time.Hour,
		Registry:         s.Registry,
		Logger:           log,
	})

	// All credentials are the province's own, so no record is forwarded.
	stopRecords := sample.RunInBackground(func(ctx context.Context) error { return uses.Run(ctx, nil) }, uses.Close)
	shared := route.NewShared(route.Config{
		Node:          "bench",
		Province:      sample.Code,
		Reader:        s.Registry,
		AddressFilter: must(access.NewAddressFilter([]string{"127.0.0.0/8"}, 0, 0)),
		Clock:         time.Now,
	})
	front := httpapi.New(httpapi.Config{
		Shared: shared,
		Routes: verify.New(shared, verify.Config{UsageRecorder: uses}).Routes(),
		Tokens: access.NewTokens(nil),
		Logger: log,
	})
	wait := sample.RunInBackground(func(context.Context) error { return front.Serve(l) }, stopRecords)
	defer func() {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		err = errors.Join(err, front.Shutdown(ctx), wait())
	}()

	h := &server{
		address: l.Addr().String(),
		batch:   &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: cores()}},
	}
	defer h.batch.CloseIdleConnections()

	return h.withClients(use)
}

// withClients connects the clients, calls use and disconnects them.
func (h *server) withClients(use func(*server) error) error {
	for range clients {
		conn, err := net.Dial("tcp", h.address)
		if err != nil {
			return err
		}
		defer conn.Close()

		h.clients = append(h.clients, &plainClient{conn: conn, reader: bufio.NewReader(conn)})
	}

	return use(h)
}

// selfTest checks that the clients notice a revoked credential, and parses one response completely.
func (h *server) selfTest(s *fixture) error {
	if err := h.clients[0].expectValid(s.revoked); !errors.Is(err, errWrongResult) {
		return fmt.Errorf("%w: a revoked credential passes as valid over HTTP (%v)", errWrongResult, err)
	}

	body, err := h.clients[0].verify(s.good[0].text)
	if err != nil {
		return err
	}

	var v verdict.Verdict
	if err := strictjson.UnmarshalResponse(body, &v); err != nil {
		return err
	}

	return require(
		v.Result == verdict.Valid && v.Credential != nil && v.Credential.Digest.String() == string(s.good[0].digest),
		string(body),
	)
}

// singles verifies one code per request, on one keep-alive connection per worker.
func (h *server) singles(codes []*document) *workload {
	return newWorkload(clients, 1, func(worker int) func() error {
		return cycle(codes, worker*stride, h.clients[worker].expectValid)
	})
}

// A plainClient is a minimal HTTP client. It shares the cores with the server and should use as
// little of them as possible.
type plainClient struct {
	conn   net.Conn
	reader *bufio.Reader
	send   []byte
	body   []byte
}

// startsValid is the prefix of a valid verdict without reasons.
var startsValid = []byte(`{"result":"valid","reasons":[],`)

func (c *plainClient) expectValid(d *document) error {
	body, err := c.verify(d.text)
	if err != nil {
		return err
	}

	return checkResponse(body, startsValid, d)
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
	c.send = fmt.Appendf(
		c.send[:0],
		"POST /v1/verify HTTP/1.1\r\nHost: bench\r\nContent-Type: text/plain\r\nContent-Length: %d\r\n\r\n%s",
		len(text), text,
	)
	if _, err := c.conn.Write(c.send); err != nil {
		return nil, err
	}

	size, err := c.readHead()
	if err != nil {
		return nil, err
	}

	c.body = slices.Grow(c.body[:0], size)[:size]
	_, err = io.ReadFull(c.reader, c.body)
	return c.body, err
}

const maxResponse = 1 << 20

// readHead reads the response header and returns the body length. It requires status 200 and a
// Content-Length.
func (c *plainClient) readHead() (size int, err error) {
	status, err := c.reader.ReadSlice('\n')
	if err != nil {
		return 0, err
	}

	if !bytes.HasPrefix(status, []byte("HTTP/1.1 200 ")) {
		return 0, fmt.Errorf("%w: %.40q", errWrongResult, status)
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
				return 0, fmt.Errorf("%w: Content-Length %.20q", errWrongResult, value)
			}
		}
	}

	if size < 0 || size > maxResponse {
		return 0, fmt.Errorf("%w: no Content-Length up to %d", errWrongResult, maxResponse)
	}

	return size, nil
}

// httpBatch is the number of credentials in a batch request.
const httpBatch = 1024

// batches verifies httpBatch codes per request. It uses the standard HTTP client, whose cost is
// spread over the lines.
func (h *server) batches(codes []*document) *workload {
	return newWorkload(cores(), httpBatch, func(worker int) func() error {
		sent := make([]*document, httpBatch)
		var body []byte
		for i := range sent {
			sent[i] = codes[(worker*stride+i)%len(codes)]
			body = fmt.Appendf(body, `{"id":%d,"credential":"%s"}`+"\n", i+1, sent[i].text)
		}

		return func() error { return h.postBatch(body, sent) }
	})
}

func (h *server) postBatch(body []byte, sent []*document) error {
	resp, err := h.batch.Post("http://"+h.address+"/v1/verify/batch", api.NDJSONMediaType, bytes.NewReader(body))
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%w: status %s", errWrongResult, resp.Status)
	}

	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(make([]byte, 64<<10), maxResponse)
	var prefix []byte
	for i, d := range sent {
		if !lines.Scan() {
			return fmt.Errorf("%w: %d responses to %d lines (%v)", errWrongResult, i, len(sent), lines.Err())
		}

		prefix = fmt.Appendf(prefix[:0], `{"line":%d,"id":%d,"verdict":%s`, i+1, i+1, startsValid)
		if err := checkResponse(lines.Bytes(), prefix, d); err != nil {
			return err
		}
	}

	return errors.Join(require(!lines.Scan(), "more responses than lines"), lines.Err())
}
