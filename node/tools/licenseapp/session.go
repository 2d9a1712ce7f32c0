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
	callTimeout      = 5 * time.Second // the node waits for 6 seconds
	idleTimeout      = 15 * time.Second
	maxResponseBytes = 8 << 20
	// tokenLifetime is a guess. A token that expires earlier is renewed when the store refuses it.
	tokenLifetime = 20 * time.Minute
	// loginBackoff is the delay after a failed login, so that a wrong password does not lock the
	// account.
	loginBackoff = 10 * time.Second
)

// A responseEnvelope is the structure that all of the store's responses share.
type responseEnvelope struct {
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

func invalidFieldError(field string) error {
	return fmt.Errorf("%w: the licence store returned an invalid %s", adapter.ErrBadResponse, field)
}

func (e *responseEnvelope) succeeded() bool { return e.Ack == "SUCCESS" && len(e.Errors) == 0 }

// hasErrorContaining reports whether any error in the response contains one of the words, which
// must be in lower case.
func (e *responseEnvelope) hasErrorContaining(words ...string) bool {
	for _, failure := range e.Errors {
		text := strings.ToLower(fmt.Sprint(failure.Code, " ", failure.Message))
		if slices.ContainsFunc(words, func(word string) bool { return strings.Contains(text, word) }) {
			return true
		}
	}

	return false
}

func (e *responseEnvelope) decodeData(dst any) error {
	if !e.succeeded() {
		return adapter.ErrRefused
	}

	if len(e.Data) > 0 && json.Unmarshal(e.Data, dst) != nil {
		return invalidFieldError("data")
	}

	return nil
}

// A session holds the store's access token. A goroutine must acquire the lock, by sending to it,
// before it uses the other fields.
type session struct {
	lockCh    chan struct{}
	token     string
	loginErr  error
	expiresAt time.Time // when the token or the cached error expires
}

// acquireToken returns a token other than staleToken. Concurrent callers share a single login.
func (a *Adapter) acquireToken(ctx context.Context, staleToken string) (string, error) {
	s := &a.session
	select {
	case s.lockCh <- struct{}{}:
		defer func() { <-s.lockCh }()
	case <-ctx.Done():
		return "", ctx.Err()
	}

	if time.Now().Before(s.expiresAt) && (s.loginErr != nil || s.token != staleToken) {
		return s.token, s.loginErr
	}

	resp, err := a.send(context.WithoutCancel(ctx), "security/login", nil, a.cfg.Login)
	if err == nil && (!resp.succeeded() || resp.Token == "") {
		err = errors.New("the licence store refused the login")
	}

	s.token = resp.Token
	s.loginErr = err
	s.expiresAt = time.Now().Add(tokenLifetime)
	if err != nil {
		s.expiresAt = time.Now().Add(loginBackoff)
	}

	return s.token, err
}

// callWithToken sends an authenticated request. It retries once if the store refuses the token,
// because the request has then had no effect.
func (a *Adapter) callWithToken(
	ctx context.Context,
	path string,
	query url.Values,
	body any,
) (resp responseEnvelope, err error) {
	var token string
	for range 2 {
		if token, err = a.acquireToken(ctx, token); err != nil {
			return resp, err
		}

		query.Set("access_token", token)
		resp, err = a.send(ctx, path, query, body)
		if err != nil {
			return resp, err
		}

		if !resp.unauthorized && !resp.hasErrorContaining("token", "令牌", "登录") {
			return resp, nil // the store accepted the token
		}
	}

	return resp, errors.New("the licence store refused a new token")
}

// send makes a POST request with body, or a GET request if body is nil.
func (a *Adapter) send(
	ctx context.Context,
	path string,
	query url.Values,
	body any,
) (result responseEnvelope, _ error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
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
		return result, err
	}

	request.URL.RawQuery = query.Encode()
	request.Header.Set("Content-Type", "application/json;charset=utf-8")
	response, err := a.transport.RoundTrip(request)
	if err == nil {
		defer response.Body.Close()
		content, err = io.ReadAll(io.LimitReader(response.Body, maxResponseBytes))
	}

	switch _, isNetworkErr := errors.AsType[net.Error](err); {
	case isNetworkErr:
		return result, err
	case err != nil: // err may quote the response
		return result, errors.New("the licence store's certificate or response is invalid")
	case response.StatusCode == http.StatusUnauthorized:
		return responseEnvelope{unauthorized: true}, nil
	case response.StatusCode >= 500 || response.StatusCode == http.StatusTooManyRequests:
		return result, fmt.Errorf("HTTP status %d", response.StatusCode)
	}

	reader := dialect.Reader{Charset: dialect.CharsetOf(response.Header)}
	switch text := reader.Decode(content); {
	case reader.Err != nil: // encoding/json would replace the bytes
		return result, invalidFieldError("charset")
	case json.Unmarshal([]byte(text), &result) != nil || result.Ack == "":
		return responseEnvelope{}, invalidFieldError("ack_code")
	}

	// A message may quote the code, and whoever sent the code must not be able to influence how the
	// error is interpreted.
	for i := range result.Errors {
		result.Errors[i].Message = strings.ReplaceAll(result.Errors[i].Message, query.Get("auth_code"), "")
	}

	return result, nil
}
