// Package upstream is the client with which a node calls its province's licence store, the database
// of issued credentials. It speaks GB/T 36906, Shandong's CertShare, or the interface of package
// adapter (docs/formats/adapter.md).
//
// It reports "not found" only if the store says so, because a requester would take that for proof
// that no such credential exists. It never passes on the store's error messages, which may contain
// personal data. It does not verify the files that a store returns: its caller does.
package upstream

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/base/reload"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/outbound"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/query"
)

const (
	callTimeout      = 6 * time.Second // leaves time for the way back to the requester
	maxResponseBytes = 2 << 20         // without a file; the fields may include a photo
)

// A Client calls a licence store. It is safe for concurrent use.
type Client struct {
	Log *slog.Logger // receives the causes of failed calls; set it before the first query

	cfg           config.Store
	dialect       dialect.Dialect
	decryptionKey *sm2sig.PrivateKey // may be nil
	transportCfg  outbound.Config
	transport     *http.Transport // used directly, so that no redirect or proxy gets the token

	tokenFile      *keyfile.SecretFile
	token          atomic.Pointer[string]
	reloadThrottle reload.Throttle
}

// Open reads the files that cfg names. It does not contact the store. protector opens cfg.Key.
func Open(cfg config.Store, protector keyfile.Protector) (_ *Client, err error) {
	c := &Client{Log: slog.New(slog.DiscardHandler), cfg: cfg}
	c.transportCfg = outbound.Config{
		MaxConns:       cfg.CallLimit(),
		ConnectTimeout: callTimeout,
		IdleTimeout:    15 * time.Second,
	}
	c.transport = outbound.NewTransport(c.transportCfg)
	if cfg.Dialect == "certshare" {
		c.dialect = dialect.CertShare
	}

	c.tokenFile = keyfile.NewSecretFile(cfg.TokenFile, protector)
	c.reloadThrottle.Start()
	if err := c.loadToken(); err != nil {
		return nil, fmt.Errorf("reading the store's token: %w", err)
	}

	if cfg.KeyFile != "" {
		if c.decryptionKey, err = keyfile.LoadSM2(cfg.KeyFile, protector); err != nil {
			return nil, fmt.Errorf("reading the key that decrypts the store's responses: %w", err)
		}
	}

	if cfg.TLCP != nil {
		c.UseTLCP(new(tlcp.Config)) // trusts no server until the caller supplies the files
	}

	if cfg.CAFile != "" {
		c.UseRoots(x509.NewCertPool()) // likewise
	}

	return c, nil
}

// UseRoots supplies the certificates that the ca setting names. Call it before the first query.
func (s *Client) UseRoots(roots *x509.CertPool) {
	s.transportCfg.Roots = roots
	s.transport = outbound.NewTransport(s.transportCfg)
}

// UseTLCP supplies the configuration loaded from the files that the tlcp setting names. Call it
// before the first query.
func (s *Client) UseTLCP(c *tlcp.Config) {
	s.transportCfg.TLCP = c
	s.transport = outbound.NewTransport(s.transportCfg)
}

// SetDialer sets the function that opens connections. Call it before the first query.
func (s *Client) SetDialer(dial func(ctx context.Context, address string) (net.Conn, error)) {
	s.transportCfg.Dial = func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) }
	s.transport = outbound.NewTransport(s.transportCfg)
}

// Close closes idle connections.
func (s *Client) Close() { s.transport.CloseIdleConnections() }

func (s *Client) loadToken() error {
	text, err := s.tokenFile.Load()
	if text = bytes.TrimSpace(text); len(text) == 0 {
		if err != nil {
			return err
		}

		return errors.New("the file is empty")
	}

	s.token.Store(new(string(text)))
	return nil
}

// currentToken returns the token, reloading its file at most once a second. While the file is
// unreadable, the previous token stays in use.
func (s *Client) currentToken() string {
	if s.tokenFile != nil {
		s.reloadThrottle.Do(func() { _ = s.loadToken() })
	}

	return *s.token.Load()
}

// The answers returned for failed calls.
var (
	answerUnavailable = query.Answer{Outcome: query.TryLater, Reason: "store-unavailable"}
	answerBadResponse = query.Answer{Outcome: query.NotProvided, Reason: "bad-store-answer"}
	answerRefused     = query.Answer{Outcome: query.NotProvided, Reason: "store-refused"}
)

// An answerDecoder turns the data of a successful response into an answer. The outcome defaults to
// "answered".
type answerDecoder func(r *dialect.Reader, data any) query.Answer

func (s *Client) callDialect(
	ctx context.Context,
	operation string,
	request map[string]string,
	decode answerDecoder,
) (answer query.Answer) {
	limit := maxResponseBytes
	if strings.EqualFold(operation, "downloadfile") {
		limit = dialect.MaxFileMessageBytes
	}

	resp, err := s.postDialectRequest(ctx, operation, request, limit+1)
	status := resp.status
	body := resp.body
	var code dialect.ResponseCode
	defer func() {
		if (answer.Outcome == query.TryLater || answer.Outcome == query.NotProvided) &&
			!errors.Is(err, context.Canceled) {
			s.Log.Warn("a call to the licence store failed", "operation", operation, "reason", answer.Reason,
				"http", status, "status", code.Number, "error", sanitizeError(err))
		}
	}()

	switch {
	case err != nil, status >= 500, status == http.StatusTooManyRequests, status == http.StatusOK && len(body) == 0:
		return answerUnavailable
	case status != http.StatusOK:
		return answerRefused
	case len(body) > limit:
		return answerBadResponse
	}

	r := dialect.Reader{Charset: cmp.Or(s.cfg.Charset, resp.charset)}
	head, data := r.Message(body)
	code = r.Code(head["status"], head["message"])
	if r.Err == nil && code.Number != 0 {
		return s.translateRefusal(code)
	}

	answer = decode(&r, r.Decrypt(s.decryptionKey, data))
	if errors.Is(r.Err, sm2sig.ErrUnavailable) {
		return answerUnavailable
	}

	answer.Outcome = cmp.Or(answer.Outcome, query.Answered)
	if r.Err != nil || answer.Check() != nil {
		return answerBadResponse
	}

	return answer
}

// sanitizeError returns err unchanged if it concerns the network or a certificate. It replaces
// other errors from net/http, because they may quote the response.
func sanitizeError(err error) error {
	_, isNetworkErr := errors.AsType[net.Error](err)
	_, isCertErr := errors.AsType[*tls.CertificateVerificationError](err)
	if err == nil || isNetworkErr || isCertErr {
		return err
	}

	return errors.New("the response is incomplete or does not use the protocol given in the store's address")
}

// A storeResponse is a store's HTTP response.
type storeResponse struct {
	status  int
	charset string
	body    []byte
}

func (s *Client) postDialectRequest(
	ctx context.Context,
	operation string,
	data map[string]string,
	limit int,
) (storeResponse, error) {
	maps.DeleteFunc(data, func(_, value string) bool { return value == "" })
	head := map[string]string{"accessId": cmp.Or(s.cfg.AccessID, query.NewID()), "accessToken": s.currentToken()}
	body, _ := json.Marshal(dialect.Object{"head": head, "data": data}) // only strings
	return s.postJSON(ctx, operation, http.Header{retryableHeader: nil}, body, limit)
}

// retryableHeader is a header that is set to nil and therefore not sent. Its presence makes
// net/http retry if the store has closed an idle connection.
const retryableHeader = "Idempotency-Key"

func (s *Client) postJSON(
	ctx context.Context,
	operation string,
	header http.Header,
	body []byte,
	limit int,
) (storeResponse, error) {
	request, err := http.NewRequestWithContext(
		ctx,
		http.MethodPost,
		strings.TrimSuffix(s.cfg.Address, "/")+"/"+operation,
		bytes.NewReader(body),
	)
	if err != nil {
		return storeResponse{}, err
	}

	request.Header = header
	request.Header.Set("Content-Type", "application/json;charset=UTF-8")
	response, err := s.transport.RoundTrip(request)
	if err != nil {
		return storeResponse{}, err
	}
	defer response.Body.Close()

	body, err = io.ReadAll(io.LimitReader(response.Body, int64(limit)))
	return storeResponse{response.StatusCode, dialect.CharsetOf(response.Header), body}, err
}

// translateRefusal translates a head.status other than 0. For a licence that is not in force, the
// answer has only the status.
func (s *Client) translateRefusal(code dialect.ResponseCode) query.Answer {
	if cause, err := strconv.Atoi(code.Message); err == nil && code.Number == 1 && s.dialect == dialect.National {
		code.Number = cause
	}

	switch code.Number {
	case dialect.OutcomeCodes[query.NotFound][s.dialect].Number:
		return query.Answer{Outcome: query.NotFound}
	case dialect.OutcomeCodes[query.TryLater][s.dialect].Number, dialect.OutcomeCodes[query.Limited][s.dialect].Number:
		return answerUnavailable
	}

	status := s.dialect.LicenceStatusOf(dialect.NotInForceCodes, code)
	// CertShare's number for a bad token means "cancelled" in the other dialect.
	if status == "" || code == dialect.BadToken[dialect.CertShare] {
		return answerRefused
	}

	return query.Answer{Outcome: query.Answered, Status: status}
}
