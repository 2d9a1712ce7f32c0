package licencestore

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/security/outbound"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/query"
)

// CodeDigits is the number of lower-case hexadecimal digits that follow the prefix of a live code.
const CodeDigits = 32

const (
	codeLifetime = 5 * time.Minute
	// codeRetention is how long an expired code can still be distinguished from an unknown code.
	codeRetention      = time.Hour
	maxCodes           = 1 << 18
	maxLicencesPerCode = 16
)

// A CodeRequest is the body of POST /codes. The caller acts as the holder's app, and must have
// authenticated the holder.
type CodeRequest struct {
	Start       string   `json:"start"`       // the prefix from the province's pattern
	Identifiers []string `json:"identifiers"` // 1 to 16 licences of the same holder
}

// An IssuedCode is a live code as the store returns it. It shows its licences once, to whoever
// presents it.
type IssuedCode struct {
	Code    string     `json:"code"`
	Expires trust.Time `json:"expires"`
}

// A liveCodeTable keeps the live codes in memory, so a restart invalidates them. The zero value is
// ready for concurrent use.
type liveCodeTable struct {
	mu          sync.Mutex
	byDigest    map[string]liveCode // by the HMAC of the code; see codeDigest
	lastSweepAt trust.Time
}

type liveCode struct {
	identifiers []string // nil once used
	expiresAt   trust.Time
}

// IssueCode makes a live code. It returns a trust.Refusal for licences that are not in the store or
// that have no holder in common.
func (s *Store) IssueCode(r CodeRequest) (IssuedCode, error) {
	if len(r.Identifiers) == 0 || len(r.Identifiers) > maxLicencesPerCode || len(r.Start) > query.MaxTextChars {
		return IssuedCode{}, trust.Refuse(trust.Malformed,
			"invalid request: must have 1 to %d identifiers, and \"start\" must be at most %d bytes",
			maxLicencesPerCode, query.MaxTextChars)
	}

	resolution, err := s.resolveLicences(r.Identifiers)
	if errors.Is(err, ErrNotFound) {
		return IssuedCode{}, trust.Refuse(trust.Malformed,
			"the store has no licence with this identifier; run `hutong store list` to see its licences")
	} else if err != nil {
		return IssuedCode{}, err
	}

	if resolution.Check() != nil {
		return IssuedCode{}, trust.Refuse(trust.Malformed,
			"the licences of a code must be distinct and must all have the same holder")
	}

	var secret [CodeDigits / 2]byte
	_, _ = rand.Read(secret[:]) // never fails
	code := IssuedCode{r.Start + hex.EncodeToString(secret[:]), now().Add(codeLifetime)}
	return code, s.liveCodes.add(s.codeDigest([]byte(code.Code)), liveCode{r.Identifiers, code.Expires})
}

func (s *Store) codeDigest(code []byte) string {
	return string(s.dbKey(0, "code", hex.EncodeToString(code)))
}

func (s *Store) resolveLicences(identifiers []string) (adapter.Resolution, error) {
	resolution := adapter.Resolution{State: adapter.CodeGood}
	for _, id := range identifiers {
		l, err := s.loadLicence(identifier.Canonical(id))
		if err != nil {
			return adapter.Resolution{}, err
		}

		licence := l.toAdapterLicence()
		if i := slices.IndexFunc(licence.Holders, isSpecimenHolder); i >= 0 {
			licence.Fields = map[string]string{query.PhotoField: specimenPortrait(licence.Holders[i])}
			maps.Copy(licence.Fields, l.Fields)
		}

		resolution.Licences = append(resolution.Licences, licence)
	}

	return resolution, nil
}

func (c *liveCodeTable) add(digest string, code liveCode) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	if now := now(); now > c.lastSweepAt.Add(time.Minute) {
		c.lastSweepAt = now
		maps.DeleteFunc(c.byDigest, func(_ string, old liveCode) bool { return now > old.expiresAt.Add(codeRetention) })
	}

	if len(c.byDigest) >= maxCodes {
		return trust.Refuse(trust.TooCostly, "the store has issued too many codes in the last hour")
	}

	if c.byDigest == nil {
		c.byDigest = map[string]liveCode{}
	}

	c.byDigest[digest] = code
	return nil
}

func (c *liveCodeTable) redeem(digest string) ([]string, adapter.CodeState) {
	c.mu.Lock()
	defer c.mu.Unlock()

	code, ok := c.byDigest[digest]
	switch {
	case !ok:
		return nil, adapter.CodeUnknown
	case code.identifiers == nil:
		return nil, adapter.CodeUsed
	case now() > code.expiresAt:
		return nil, adapter.CodeExpired
	}

	c.byDigest[digest] = liveCode{expiresAt: code.expiresAt}
	return code.identifiers, adapter.CodeGood
}

// Resolve implements adapter.Adapter. It uses up the code.
func (h queryHandler) Resolve(_ context.Context, r adapter.ResolveRequest) (adapter.Resolution, error) {
	identifiers, state := h.liveCodes.redeem(h.codeDigest(r.Code))
	if state != adapter.CodeGood {
		return adapter.Resolution{State: state}, nil
	}

	return h.resolveLicences(identifiers)
}

func (h queryHandler) handleIssueCode(w http.ResponseWriter, r *http.Request) {
	var request CodeRequest
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, query.MaxBodyBytes))
	if err != nil || strictjson.Unmarshal(body, &request) != nil {
		http.Error(w, "请求格式有误 want {start, identifiers}", http.StatusBadRequest)
		return
	}

	code, err := h.IssueCode(request)
	if refusal, refused := trust.AsRefusal(err); refused {
		http.Error(w, refusal.Detail, http.StatusUnprocessableEntity)
		return
	}

	if err != nil {
		h.log.Error("reading the database", "error", err)
		http.Error(w, "数据库故障 database error", http.StatusInternalServerError)
		return
	}

	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	_ = json.NewEncoder(w).Encode(code) // the client may have disconnected
}

// RequestCode asks the running store at url for a live code. token is the content of AdminTokenFile.
func RequestCode(ctx context.Context, url, token string, r CodeRequest) (code IssuedCode, _ error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()

	body, _ := json.Marshal(r) // cannot fail, because r contains only strings
	request, err := http.NewRequestWithContext(
		ctx,
		http.MethodPost,
		strings.TrimSuffix(url, "/")+"/codes",
		bytes.NewReader(body),
	)
	if err != nil {
		return code, err
	}

	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(token))
	response, err := outbound.NewTransport(outbound.Config{}).RoundTrip(request) // no proxy or redirect gets the token
	if err != nil {
		return code, fmt.Errorf("cannot reach a store at %s; start `hutong store run`, and specify its address with --url: %w",
			url, err)
	}
	defer response.Body.Close()

	body, err = io.ReadAll(io.LimitReader(response.Body, 1<<10))
	switch {
	case response.StatusCode == http.StatusUnauthorized:
		return code, fmt.Errorf("the store at %s has a different admin.token; --dir must be that store's directory",
			url)
	case response.StatusCode == http.StatusUnprocessableEntity:
		return code, trust.Refuse(trust.Malformed, "%s", bytes.TrimSpace(body))
	case response.StatusCode != http.StatusOK || err != nil || strictjson.UnmarshalResponse(body, &code) != nil:
		return code, fmt.Errorf("%s returned HTTP status %d instead of a code; check that it is the address of `hutong store run`",
			url, response.StatusCode)
	}

	return code, nil
}
