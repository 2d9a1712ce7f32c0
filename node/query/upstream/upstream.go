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
	answerWithin = 6 * time.Second // leaves time for the way back to the requester
	maxAnswer    = 2 << 20         // bytes without a file; fields may include a photo
)

// A Store is a client of a licence store. It is safe for concurrent use.
type Store struct {
	Log *slog.Logger // receives the causes of failed calls; set it before the first query

	cfg       config.Store
	dialect   dialect.Dialect
	key       *sm2sig.PrivateKey // may be nil
	link      outbound.Config    // of transport
	transport *http.Transport    // used directly, so that no redirect or proxy gets the token

	tokenFile *keyfile.Secret
	token     atomic.Pointer[string]
	throttle  reload.Throttle
}

// Open reads the files that cfg names. It does not contact the store. protector opens cfg.Key.
func Open(cfg config.Store, protector keyfile.Protector) (_ *Store, err error) {
	s := &Store{Log: slog.New(slog.DiscardHandler), cfg: cfg}
	s.link = outbound.Config{MaxConns: cfg.CallLimit(), ConnectTimeout: answerWithin, IdleTimeout: 15 * time.Second}
	s.transport = outbound.NewTransport(s.link)
	if cfg.Dialect == "certshare" {
		s.dialect = dialect.CertShare
	}

	s.tokenFile = keyfile.NewSecret(cfg.TokenFile, protector)
	s.throttle.Start()
	if err := s.loadToken(); err != nil {
		return nil, fmt.Errorf("reading the store's token: %w", err)
	}

	if cfg.KeyFile != "" {
		if s.key, err = keyfile.LoadSM2(cfg.KeyFile, protector); err != nil {
			return nil, fmt.Errorf("reading key: %w", err)
		}
	}

	if cfg.TLCP != nil {
		s.UseTLCP(new(tlcp.Config)) // trusts no server until the caller supplies the files
	}

	if cfg.CAFile != "" {
		s.UseRoots(x509.NewCertPool()) // likewise
	}

	return s, nil
}

// UseRoots supplies the certificates of the setting ca. Call it before the first query.
func (s *Store) UseRoots(roots *x509.CertPool) {
	s.link.Roots = roots
	s.transport = outbound.NewTransport(s.link)
}

// UseTLCP supplies the opened files of the setting tlcp. Call it before the first query.
func (s *Store) UseTLCP(c *tlcp.Config) {
	s.link.TLCP = c
	s.transport = outbound.NewTransport(s.link)
}

// DialWith sets the function that opens connections. Call it before the first query.
func (s *Store) DialWith(dial func(ctx context.Context, address string) (net.Conn, error)) {
	s.link.Dial = func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) }
	s.transport = outbound.NewTransport(s.link)
}

// Close closes idle connections.
func (s *Store) Close() { s.transport.CloseIdleConnections() }

func (s *Store) loadToken() error {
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

// currentToken reloads the file at most once a second. While it is unreadable, the previous token
// stays in use.
func (s *Store) currentToken() string {
	if s.tokenFile != nil {
		s.throttle.Do(func() { _ = s.loadToken() })
	}

	return *s.token.Load()
}

// The answers for failures.
var (
	unreachable = query.Answer{Outcome: query.TryLater, Reason: "store-unavailable"}
	unusable    = query.Answer{Outcome: query.NotProvided, Reason: "bad-store-answer"}
	refused     = query.Answer{Outcome: query.NotProvided, Reason: "store-refused"}
)

// A decoder turns the data of a good response into an answer. The outcome defaults to "answered".
type decoder func(r *dialect.Reader, data any) query.Answer

func (s *Store) call(
	ctx context.Context,
	operation string,
	request map[string]string,
	decode decoder,
) (a query.Answer) {
	limit := maxAnswer
	if strings.EqualFold(operation, "downloadfile") {
		limit = dialect.MaxFileMessageBytes
	}

	got, err := s.post(ctx, operation, request, limit+1)
	status := got.status
	body := got.body
	var code dialect.Code
	defer func() {
		if (a.Outcome == query.TryLater || a.Outcome == query.NotProvided) && !errors.Is(err, context.Canceled) {
			s.Log.Warn("a call to the licence store failed", "operation", operation, "reason", a.Reason,
				"http", status, "status", code.Number, "error", loggable(err))
		}
	}()

	switch {
	case err != nil, status >= 500, status == http.StatusTooManyRequests, status == http.StatusOK && len(body) == 0:
		return unreachable
	case status != http.StatusOK:
		return refused
	case len(body) > limit:
		return unusable
	}

	r := dialect.Reader{Charset: cmp.Or(s.cfg.Charset, got.charset)}
	head, data := r.Message(body)
	code = r.Code(head["status"], head["message"])
	if r.Err == nil && code.Number != 0 {
		return s.refusal(code)
	}

	a = decode(&r, r.Decrypt(s.key, data))
	if errors.Is(r.Err, sm2sig.ErrUnavailable) {
		return unreachable
	}

	a.Outcome = cmp.Or(a.Outcome, query.Answered)
	if r.Err != nil || a.Check() != nil {
		return unusable
	}

	return a
}

// loggable returns err if it concerns the network or a certificate. Other errors of net/http may
// quote the response.
func loggable(err error) error {
	_, network := errors.AsType[net.Error](err)
	_, certificate := errors.AsType[*tls.CertificateVerificationError](err)
	if err == nil || network || certificate {
		return err
	}

	return errors.New("the response is incomplete, or not in the protocol of the store's address")
}

// A reply is a store's HTTP response.
type reply struct {
	status  int
	charset string
	body    []byte
}

func (s *Store) post(ctx context.Context, operation string, data map[string]string, limit int) (reply, error) {
	maps.DeleteFunc(data, func(_, value string) bool { return value == "" })
	head := map[string]string{"accessId": cmp.Or(s.cfg.AccessID, query.NewID()), "accessToken": s.currentToken()}
	body, _ := json.Marshal(dialect.Object{"head": head, "data": data}) // only strings
	return s.send(ctx, operation, http.Header{repeatable: nil}, body, limit)
}

// repeatable is a header that is not sent. It makes net/http retry if the store has closed an idle
// connection.
const repeatable = "Idempotency-Key"

func (s *Store) send(ctx context.Context, operation string, header http.Header, body []byte, limit int) (reply, error) {
	request, err := http.NewRequestWithContext(
		ctx,
		http.MethodPost,
		strings.TrimSuffix(s.cfg.Address, "/")+"/"+operation,
		bytes.NewReader(body),
	)
	if err != nil {
		return reply{}, err
	}

	request.Header = header
	request.Header.Set("Content-Type", "application/json;charset=UTF-8")
	response, err := s.transport.RoundTrip(request)
	if err != nil {
		return reply{}, err
	}
	defer response.Body.Close()

	body, err = io.ReadAll(io.LimitReader(response.Body, int64(limit)))
	return reply{response.StatusCode, dialect.CharsetOf(response.Header), body}, err
}

// refusal translates a head.status other than 0. For a licence that is not in force, the answer has
// only the status.
func (s *Store) refusal(code dialect.Code) query.Answer {
	if cause, err := strconv.Atoi(code.Message); err == nil && code.Number == 1 && s.dialect == dialect.National {
		code.Number = cause
	}

	switch code.Number {
	case dialect.OutcomeCodes[query.NotFound][s.dialect].Number:
		return query.Answer{Outcome: query.NotFound}
	case dialect.OutcomeCodes[query.TryLater][s.dialect].Number, dialect.OutcomeCodes[query.Limited][s.dialect].Number:
		return unreachable
	}

	status := s.dialect.StatusOf(dialect.NotInForceCodes, code)
	// its number means "cancelled" in the other dialect
	if status == "" || code == dialect.BadToken[dialect.CertShare] {
		return refused
	}

	return query.Answer{Outcome: query.Answered, Status: status}
}
