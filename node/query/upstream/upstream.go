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
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/base/reload"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/adapter"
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
	c := &Client{cfg: cfg}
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

var errWrongAddress = errors.New("the store's address does not offer this call")

// failedAnswer returns the answer for a call that failed with err.
func failedAnswer(err error) query.Answer {
	switch {
	case errors.Is(err, adapter.ErrBadResponse):
		return query.Answer{Outcome: query.NotProvided, Reason: "bad-store-answer", StoreErr: err}
	case errors.Is(err, adapter.ErrRefused):
		return query.Answer{Outcome: query.NotProvided, Reason: "store-refused", StoreErr: err}
	}

	return query.Answer{Outcome: query.TryLater, Reason: "store-unavailable", StoreErr: err}
}

// badAnswer returns the answer for an unusable response. cause must not quote the response.
func badAnswer(cause string) query.Answer {
	return failedAnswer(fmt.Errorf("%w: %s", adapter.ErrBadResponse, cause))
}

// withTokenAccepted corrects the answer to one call, given that the store has accepted the token for
// another. GB/T 36906 has the same status for a bad token and for an operation that is not allowed.
func withTokenAccepted(a query.Answer) query.Answer {
	if errors.Is(a.StoreErr, adapter.ErrTokenRejected) || errors.Is(a.StoreErr, errWrongAddress) {
		return failedAnswer(fmt.Errorf("%w: the node's account may not use this operation", adapter.ErrRefused))
	}

	return a
}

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

	resp, err := s.postDialectRequest(ctx, operation, request, limit)
	if resp.status == http.StatusForbidden { // from a gateway, because a store refuses a query in the body
		err = fmt.Errorf("%w: HTTP status %d", adapter.ErrTokenRejected, resp.status)
	}

	if err != nil {
		return failedAnswer(err)
	}

	if len(resp.body) == 0 {
		return failedAnswer(errors.New("the response is empty"))
	}

	r := dialect.Reader{Charset: cmp.Or(s.cfg.Charset, resp.charset)}
	head, data := r.Message(resp.body)
	code := r.Code(head["status"], head["message"])
	if r.Err == nil && code.Number != 0 {
		return s.translateRefusal(code)
	}

	answer = decode(&r, r.Decrypt(s.decryptionKey, data))
	answer.Outcome = cmp.Or(answer.Outcome, query.Answered)
	switch checkErr := answer.Check(); {
	case errors.Is(r.Err, sm2sig.ErrUnavailable):
		return failedAnswer(r.Err)
	case r.Err != nil:
		return badAnswer(r.Err.Error())
	case checkErr != nil:
		return badAnswer(checkErr.Error())
	}

	return answer
}

// sanitizeError returns err unchanged if it concerns the network or a certificate. It replaces
// other errors from net/http, because they may quote the response.
func sanitizeError(err error) error {
	_, isNetworkErr := errors.AsType[net.Error](err)
	_, isCertErr := errors.AsType[*tls.CertificateVerificationError](err)
	if isNetworkErr || isCertErr || errors.Is(err, context.Canceled) {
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

// postJSON makes one call. It fails unless the response has the status 200 and an uncompressed body
// of at most limit bytes. The result has the status even then, and the error quotes no content.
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
		return storeResponse{}, sanitizeError(err)
	}
	defer response.Body.Close()

	resp := storeResponse{status: response.StatusCode, charset: dialect.CharsetOf(response.Header)}
	if resp.body, err = io.ReadAll(io.LimitReader(response.Body, int64(limit)+1)); err != nil {
		return resp, sanitizeError(err)
	}

	encoding := strings.ToLower(response.Header.Get("Content-Encoding"))
	isRedirect := resp.status >= 300 && resp.status < 400
	switch {
	case resp.status == http.StatusUnauthorized:
		return resp, adapter.ErrTokenRejected
	case isRedirect, resp.status == http.StatusNotFound, resp.status == http.StatusMethodNotAllowed:
		return resp, fmt.Errorf("%w: HTTP status %d", errWrongAddress, resp.status)
	case resp.status >= 500, resp.status == http.StatusTooManyRequests, resp.status == http.StatusRequestTimeout:
		return resp, fmt.Errorf("HTTP status %d", resp.status)
	case resp.status != http.StatusOK:
		return resp, fmt.Errorf("%w: HTTP status %d", adapter.ErrRefused, resp.status)
	case slices.Contains([]string{"gzip", "deflate", "br", "zstd"}, encoding): // some servers name a charset here
		return resp, fmt.Errorf("%w: it is compressed with %s, which the node did not request",
			adapter.ErrBadResponse, encoding)
	case len(resp.body) > limit:
		return resp, fmt.Errorf("%w: it exceeds the limit of %d bytes", adapter.ErrBadResponse, limit)
	}

	return resp, nil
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
		return failedAnswer(fmt.Errorf("the store is unavailable, with head.status %d", code.Number))
	}

	if s.isBadToken(code) {
		return failedAnswer(adapter.ErrTokenRejected)
	}

	status := s.dialect.LicenceStatusOf(dialect.NotInForceCodes, code)
	if status == "" {
		return failedAnswer(fmt.Errorf("%w: head.status %d", adapter.ErrRefused, code.Number))
	}

	return query.Answer{Outcome: query.Answered, Status: status}
}

// isBadToken reports whether code rejects the node's token. In GB/T 36906 the message must match too:
// stores use 1 for any refusal, and CertShare's number for a bad token means "cancelled" there.
func (s *Client) isBadToken(code dialect.ResponseCode) bool {
	if s.dialect == dialect.CertShare {
		return code.Number == dialect.BadToken[dialect.CertShare].Number
	}

	mentionsToken := strings.Contains(strings.ToLower(code.Message), "token") || strings.Contains(code.Message, "令牌")
	return mentionsToken || slices.Contains(dialect.BadToken[:], code)
}
