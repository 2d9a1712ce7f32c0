package sharing

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/query"
)

const (
	linkPath      = "/zzgxpt/download"
	linkLifetime  = state.NoteLifetime * time.Second
	maxSpentLinks = 1 << 14
)

// A ticket is the encrypted content of a download link. The query is asked when the link is
// fetched, so no node keeps a file.
type ticket struct {
	Token   string // withdrawing it ends the link
	Expires trust.Time

	Home, Identifier, Purpose, Clerk, HolderCode, Format string       `json:",omitempty"`
	Until                                                trust.Time   `json:",omitempty"`
	Matter                                               query.Matter `json:",omitzero"`
	Case                                                 string       `json:",omitempty"`
}

func statusQuery(q query.Query) query.Query {
	return query.Query{
		Operation:  query.Status,
		Home:       q.Home,
		Identifier: q.Identifier,
		Purpose:    q.Purpose,
		Clerk:      q.Clerk,
		HolderCode: q.HolderCode,
		Matter:     q.Matter,
		Case:       q.Case,
	}
}

// checkedLink is like link, but refuses a licence that does not exist or is not in force.
func (x *exchange) checkedLink(q query.Query) (any, error) {
	if _, err := x.askInForce(statusQuery(q)); err != nil {
		return nil, err
	}

	return x.link(q)
}

func (x *exchange) link(q query.Query) (any, error) {
	plain, err := json.Marshal(ticket{
		Token:      x.token,
		Expires:    x.cfg.Now().Add(linkLifetime),
		Home:       string(q.Home),
		Identifier: q.Identifier,
		Purpose:    q.Purpose,
		Clerk:      q.Clerk,
		HolderCode: q.HolderCode,
		Format:     q.Format,
		Until:      q.Until,
		Matter:     q.Matter,
		Case:       q.Case,
	})
	base := "http://" + x.r.Host
	if access.HTTPS(x.r) {
		base = "https://" + x.r.Host
	}

	base = cmp.Or(strings.TrimSuffix(x.cfg.Settings.PublicURL, "/"), base)
	scheme, _, _ := strings.Cut(base, ":")
	id := base64.RawURLEncoding.EncodeToString(x.links.Encrypt(plain, nil))
	return x.content(q.Identifier, scheme, base+"/CertShare"+linkPath+"?id="+id), err
}

// serveLink reports faults by HTTP status, so that no client archives an error message as a licence.
func (x *exchange) serveLink(w http.ResponseWriter) {
	if x.r.Method != http.MethodGet || !strings.HasSuffix(x.r.URL.Path, linkPath) {
		http.NotFound(w, x.r)
		return
	}

	var a query.Answer
	q, err := x.redeem(x.r.URL.Query().Get("id"))
	if err == nil {
		a, err = x.askInForce(q)
	}

	if err != nil {
		status := http.StatusForbidden
		_, refused := errors.AsType[*refusal](err)
		if !refused || a.Outcome == query.TryLater || a.Outcome == query.Limited {
			status = http.StatusServiceUnavailable
		}

		http.Error(w, codeOf(dialect.National, err).Words, status)
		return
	}

	w.Header().Set("Content-Type", "application/"+q.Format)
	w.Header().Set("Content-Disposition", "attachment; filename=copy."+q.Format)
	w.Header().Set("Content-Length", strconv.Itoa(len(a.File)))
	w.Header().Set("X-Content-Type-Options", "nosniff")
	_, _ = w.Write(a.File)
}

var errLink = refuse(query.NotAllowed, "链接无效、已过期或已使用 the link is invalid, expired or used")

func (x *exchange) redeem(id string) (query.Query, error) {
	var t ticket
	encrypted, badText := base64.RawURLEncoding.DecodeString(id)
	plain, err := x.links.Decrypt(encrypted, nil)
	if badText != nil ||
		err != nil ||
		json.Unmarshal(plain, &t) != nil ||
		x.cfg.Now() > t.Expires ||
		!x.useToken(t.Token) {
		return query.Query{}, errLink
	}

	name := sm3.Sum(encrypted)
	first, err := x.cfg.Spend(x.r.Context(), [16]byte(name[:]), t.Expires)
	if err != nil {
		return query.Query{}, err
	}

	if !first {
		return query.Query{}, errLink
	}

	return query.Query{
		Operation:  query.Copy,
		Home:       trust.Province(t.Home),
		Identifier: t.Identifier,
		Purpose:    t.Purpose,
		Clerk:      t.Clerk,
		HolderCode: t.HolderCode,
		Format:     t.Format,
		Until:      t.Until,
		Matter:     t.Matter,
		Case:       t.Case,
	}, nil
}

// spentLinks remembers the used links of a single process.
type spentLinks struct {
	now func() trust.Time

	mu       sync.Mutex
	expiries map[[16]byte]trust.Time
}

func (s *spentLinks) spend(_ context.Context, link [16]byte, expires trust.Time) (bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	now := s.now()
	maps.DeleteFunc(s.expiries, func(_ [16]byte, t trust.Time) bool { return t < now })
	if len(s.expiries) >= maxSpentLinks {
		return false, errors.New("too many links are in use")
	}

	_, used := s.expiries[link]
	s.expiries[link] = expires
	return !used && now <= expires, nil
}
