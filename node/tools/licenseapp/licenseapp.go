// Package licenseapp connects a node to a licence store that offers license-app/v1, the HTTP
// interface of the stores of Guangzhou (广州) and Shenzhen (深圳). It translates the node's adapter
// contract (docs/formats/adapter.md) into calls of that interface, and runs outside the node.
//
// The interface was reconstructed from client software, and the package has run only against a
// simulated store, never a real one. It makes no annotated copies, because the store's files do not
// name a receiver. Its errors never quote the store's responses, which may contain personal data.
package licenseapp

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/security/outbound"
	"github.com/hutong-project/hutong/trust/query"
)

const pageSize = 50

// Config is the adapter's settings file. It contains secrets.
type Config struct {
	Address   string `json:"address"` // ends in /license-app/v1
	PlainHTTP bool   `json:"plainHTTP,omitzero"`
	// Login and Operator go to the library as they are: account, password, app_key, app_secret,
	// org_code; and the registered user.
	Login    map[string]string `json:"login"`
	Operator map[string]string `json:"operator"`

	// the type code of each license_item_code that is served
	Types map[string]string `json:"types"`
	// the credit code of each issue_org_code that is not one
	Authorities map[string]string `json:"authorities,omitempty"`
	// what precedes the auth_code in a scanned code
	CodeStart string `json:"codeStart,omitzero"`
}

// An Adapter implements adapter.Adapter.
type Adapter struct {
	cfg       Config
	transport *http.Transport // used directly, so that no redirect or proxy gets the token
	session   session
}

// New checks cfg. It does not contact the library.
func New(cfg Config) (*Adapter, error) {
	switch {
	case config.ParseBaseURL(cfg.Address) == nil:
		return nil, errors.New("address: want an http or https address without user or query")
	case config.IsCleartextURL(cfg.Address) && !cfg.PlainHTTP:
		return nil, errors.New(
			"http would send personal data in clear; use https, or set plainHTTP on a protected network",
		)
	case len(cfg.Login) == 0 || len(cfg.Operator) == 0 || len(cfg.Types) == 0:
		return nil, errors.New("want login, operator and types")
	}

	transport := outbound.NewTransport(outbound.Config{IdleTimeout: idleTimeout})
	return &Adapter{cfg: cfg, session: session{turn: make(chan struct{}, 1)}, transport: transport}, nil
}

// Find asks license/auth, by holder or by local number. The library knows no identifiers, and
// demands the matter.
func (a *Adapter) Find(ctx context.Context, r adapter.FindRequest) (adapter.FindResponse, error) {
	found := adapter.FindResponse{Licences: []adapter.Licence{}}
	if r.LocalNumber == "" && r.Holder.Number == "" {
		return found, adapter.ErrNotOffered
	}

	if r.Matter.Code == "" || r.Matter.Name == "" {
		return found, fmt.Errorf("%w: the query states no matter", adapter.ErrRefused)
	}

	records, err := a.records(ctx, &r)
	if err != nil {
		return found, err
	}

	for _, record := range records {
		// so none would not mean "not found"
		if r.LocalNumber != "" && !strings.EqualFold(strings.TrimSpace(record.Code), r.LocalNumber) {
			return found, unusable("license_code")
		}

		if a.cfg.Types[record.Item] != r.Type {
			continue
		}

		l, err := a.licence(record)
		if err != nil {
			return found, err
		}

		if (r.Authority == "" || r.Authority == l.Authority) &&
			l.HeldBy(query.Holder{Number: r.Holder.Number, NumberType: r.Holder.NumberType}) != query.Different {
			found.Licences = append(found.Licences, l)
		}
	}

	return found, found.Check(&r)
}

// records returns all pages, or fails.
func (a *Adapter) records(ctx context.Context, r *adapter.FindRequest) (all []record, _ error) {
	request := map[string]any{
		"service_item_code": r.Matter.Code,
		"service_item_name": r.Matter.Name,
		"biz_num":           r.Case,
		"operator":          a.cfg.Operator,
		"page_size":         pageSize,
	}
	if r.LocalNumber != "" {
		request["license_code"] = r.LocalNumber
	} else {
		request["identity_number"] = r.Holder.Number
	}

	for page := 1; ; page++ {
		request["page_index"] = page
		var records []record
		e, err := a.call(ctx, "license/auth", url.Values{}, request)
		if err == nil {
			err = e.decode(&records)
		}

		if err != nil {
			return nil, err
		}

		all = append(all, records...)
		switch {
		case e.Total == nil, *e.Total > 4*adapter.MaxLicences, len(records) == 0 && len(all) < *e.Total:
			return nil, unusable("total_count")
		case len(all) >= *e.Total:
			return all, nil
		}
	}
}

// Resolve takes a code for an auth_code (用证码), and asks license/get_license.
func (a *Adapter) Resolve(ctx context.Context, r adapter.ResolveRequest) (adapter.Resolution, error) {
	code, ok := strings.CutPrefix(string(r.Code), a.cfg.CodeStart)
	if !ok || code == "" {
		return adapter.Resolution{State: adapter.CodeUnknown}, nil
	}

	e, err := a.call(ctx, "license/get_license", url.Values{"auth_code": {code}}, nil)
	switch {
	case err != nil:
		return adapter.Resolution{}, err
	case !e.mentions("用证码", "auth_code"): // the other errors say nothing about the code
	case e.mentions("已使用", "已被使用"):
		return adapter.Resolution{State: adapter.CodeUsed}, nil
	case e.mentions("不存在", "无效"):
		return adapter.Resolution{State: adapter.CodeUnknown}, nil
	case e.mentions("过期", "失效"):
		return adapter.Resolution{State: adapter.CodeExpired}, nil
	}

	var shown record
	if err := e.decode(&shown); err != nil {
		return adapter.Resolution{}, err
	}

	l, err := a.licence(shown)
	if err != nil {
		return adapter.Resolution{}, err
	}

	return adapter.Resolution{State: adapter.CodeGood, Licences: []adapter.Licence{l}}, nil
}

// Copy returns adapter.ErrNotOffered.
func (a *Adapter) Copy(context.Context, adapter.CopyRequest) (adapter.CopyResponse, error) {
	return adapter.CopyResponse{}, adapter.ErrNotOffered
}

// Close closes idle connections.
func (a *Adapter) Close() { a.transport.CloseIdleConnections() }
