package licenseapp

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
)

const (
	callWithin  = 5 * time.Second // the node waits for 6
	idleTimeout = 15 * time.Second
	maxResponse = 8 << 20 // bytes
	// tokenLifetime is a guess. A token that ends earlier is renewed when the library refuses it.
	tokenLifetime = 20 * time.Minute
	// loginPause follows a failed login, so that a wrong password does not lock the account.
	loginPause = 10 * time.Second
)

// An envelope is any response of the library.
type envelope struct {
	Ack    string `json:"ack_code"`
	Errors []struct {
		Code    any    `json:"code"`
		Message string `json:"message"`
	} `json:"errors"`
	Token string          `json:"access_token"`
	Total *int            `json:"total_count"`
	Data  json.RawMessage `json:"data"`

	unauthorized bool // HTTP status 401
}

func unusable(member string) error {
	return fmt.Errorf("%w: the library's %s is unusable", adapter.ErrBadResponse, member)
}

func (e *envelope) succeeded() bool { return e.Ack == "SUCCESS" && len(e.Errors) == 0 }

// mentions reports whether an error has one of the words, which are in lower case.
func (e *envelope) mentions(words ...string) bool {
	for _, failure := range e.Errors {
		text := strings.ToLower(fmt.Sprint(failure.Code, " ", failure.Message))
		if slices.ContainsFunc(words, func(word string) bool { return strings.Contains(text, word) }) {
			return true
		}
	}

	return false
}

func (e *envelope) decode(data any) error {
	if !e.succeeded() {
		return adapter.ErrRefused
	}

	if len(e.Data) > 0 && json.Unmarshal(e.Data, data) != nil {
		return unusable("data")
	}

	return nil
}

// A session is the library's access token. Its fields belong to whoever has filled turn.
type session struct {
	turn   chan struct{}
	token  string
	failed error
	until  time.Time // of the token, or of the failure
}

// token returns a token other than stale. One caller logs in for all.
func (a *Adapter) token(ctx context.Context, stale string) (string, error) {
	s := &a.session
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return "", ctx.Err()
	}

	if time.Now().Before(s.until) && (s.failed != nil || s.token != stale) {
		return s.token, s.failed
	}

	e, err := a.send(context.WithoutCancel(ctx), "security/login", nil, a.cfg.Login)
	if err == nil && (!e.succeeded() || e.Token == "") {
		err = errors.New("the library refused the login")
	}

	s.token = e.Token
	s.failed = err
	s.until = time.Now().Add(tokenLifetime)
	if err != nil {
		s.until = time.Now().Add(loginPause)
	}

	return s.token, err
}

// call repeats a request once if the library refuses the token, because it has then done nothing.
func (a *Adapter) call(ctx context.Context, path string, query url.Values, body any) (e envelope, err error) {
	var token string
	for range 2 {
		if token, err = a.token(ctx, token); err != nil {
			return e, err
		}

		query.Set("access_token", token)
		e, err = a.send(ctx, path, query, body)
		if err != nil || (!e.unauthorized && !e.mentions("token", "令牌", "登录")) {
			return e, err
		}
	}

	return e, errors.New("the library refused a new token")
}

// send posts body, or gets if it is nil.
func (a *Adapter) send(ctx context.Context, path string, query url.Values, body any) (e envelope, _ error) {
	ctx, cancel := context.WithTimeout(ctx, callWithin)
	defer cancel()

	method := http.MethodGet
	content := []byte(nil)
	if body != nil {
		method = http.MethodPost
		content, _ = json.Marshal(body) // only strings and numbers
	}

	request, err := http.NewRequestWithContext(
		ctx,
		method,
		strings.TrimSuffix(a.cfg.Address, "/")+"/"+path,
		bytes.NewReader(content),
	)
	if err != nil {
		return e, err
	}

	request.URL.RawQuery = query.Encode()
	request.Header.Set("Content-Type", "application/json;charset=utf-8")
	response, err := a.transport.RoundTrip(request)
	if err == nil {
		defer response.Body.Close()
		content, err = io.ReadAll(io.LimitReader(response.Body, maxResponse))
	}

	switch _, network := errors.AsType[net.Error](err); {
	case network:
		return e, err
	case err != nil: // it may quote the response
		return e, errors.New("the library's certificate or response is unusable")
	case response.StatusCode == http.StatusUnauthorized:
		return envelope{unauthorized: true}, nil
	case response.StatusCode >= 500 || response.StatusCode == http.StatusTooManyRequests:
		return e, fmt.Errorf("HTTP status %d", response.StatusCode)
	}

	reader := dialect.Reader{Charset: dialect.CharsetOf(response.Header)}
	switch text := reader.Decode(content); {
	case reader.Err != nil: // encoding/json would replace the bytes
		return e, unusable("charset")
	case json.Unmarshal([]byte(text), &e) != nil || e.Ack == "":
		return envelope{}, unusable("ack_code")
	}

	for i := range e.Errors { // a message may quote the code, whose sender must not choose what the error means
		e.Errors[i].Message = strings.ReplaceAll(e.Errors[i].Message, query.Get("auth_code"), "")
	}

	return e, nil
}
