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
	// Login and Operator are sent to the store unchanged. Login holds account, password, app_key,
	// app_secret and org_code. Operator describes the registered user.
	Login    map[string]string `json:"login"`
	Operator map[string]string `json:"operator"`

	// Types maps each license_item_code that is served to its type code.
	Types map[string]string `json:"types"`
	// Authorities maps each issue_org_code that is not a credit code to the authority's credit
	// code.
	Authorities map[string]string `json:"authorities,omitempty"`
	// CodeStart is the text that precedes the auth_code in a scanned code.
	CodeStart string `json:"codeStart,omitzero"`
}

// An Adapter implements adapter.Adapter.
type Adapter struct {
	cfg       Config
	transport *http.Transport // used directly, so that no redirect or proxy gets the token
	session   session
}

// New validates cfg and returns an Adapter. It does not contact the store.
func New(cfg Config) (*Adapter, error) {
	switch {
	case config.ParseBaseURL(cfg.Address) == nil:
		return nil, errors.New("address: must be an http or https URL without a user or query")
	case config.IsCleartextURL(cfg.Address) && !cfg.PlainHTTP:
		return nil, errors.New("http would send personal data unencrypted; use https, or set plainHTTP on a protected network")
	case len(cfg.Login) == 0 || len(cfg.Operator) == 0 || len(cfg.Types) == 0:
		return nil, errors.New("login, operator and types are required")
	}

	transport := outbound.NewTransport(outbound.Config{IdleTimeout: idleTimeout})
	return &Adapter{cfg: cfg, session: session{lockCh: make(chan struct{}, 1)}, transport: transport}, nil
}

// Find searches by holder or by local number, using license/auth. The store does not support
// identifiers, and requires the request to specify a matter.
func (a *Adapter) Find(ctx context.Context, req adapter.FindRequest) (adapter.FindResponse, error) {
	result := adapter.FindResponse{Licences: []adapter.Licence{}}
	if req.LocalNumber == "" && req.Holder.Number == "" {
		return result, adapter.ErrNotOffered
	}

	if req.Matter.Code == "" || req.Matter.Name == "" {
		return result, fmt.Errorf("%w: the query does not specify a matter", adapter.ErrRefused)
	}

	records, err := a.fetchRecords(ctx, &req)
	if err != nil {
		return result, err
	}

	for _, record := range records {
		// If the store returns a different number, an empty result would not mean "not found".
		if req.LocalNumber != "" && !strings.EqualFold(strings.TrimSpace(record.Code), req.LocalNumber) {
			return result, invalidFieldError("license_code")
		}

		if a.cfg.Types[record.ItemCode] != req.Type {
			continue
		}

		licence, err := a.toLicence(record)
		if err != nil {
			return result, err
		}

		wantedHolder := query.Holder{Number: req.Holder.Number, NumberType: req.Holder.NumberType}
		if (req.Authority == "" || req.Authority == licence.Authority) &&
			licence.MatchHolder(wantedHolder) != query.Different {
			result.Licences = append(result.Licences, licence)
		}
	}

	return result, result.Check(&req)
}

// fetchRecords returns the records from all pages of the result. It never returns a partial result.
func (a *Adapter) fetchRecords(ctx context.Context, r *adapter.FindRequest) (allRecords []licenceRecord, _ error) {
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
		var pageRecords []licenceRecord
		resp, err := a.callWithToken(ctx, "license/auth", url.Values{}, request)
		if err != nil {
			return nil, err
		}

		if err := resp.decodeData(&pageRecords); err != nil {
			return nil, err
		}

		allRecords = append(allRecords, pageRecords...)
		switch {
		case resp.Total == nil,
			*resp.Total > 4*adapter.MaxLicences,
			len(pageRecords) == 0 && len(allRecords) < *resp.Total:
			return nil, invalidFieldError("total_count")
		case len(allRecords) >= *resp.Total:
			return allRecords, nil
		}
	}
}

// Resolve treats the code as an auth_code (用证码) and looks it up with license/get_license.
func (a *Adapter) Resolve(ctx context.Context, r adapter.ResolveRequest) (adapter.Resolution, error) {
	code, ok := strings.CutPrefix(string(r.Code), a.cfg.CodeStart)
	if !ok || code == "" {
		return adapter.Resolution{State: adapter.CodeUnknown}, nil
	}

	resp, err := a.callWithToken(ctx, "license/get_license", url.Values{"auth_code": {code}}, nil)
	switch {
	case err != nil:
		return adapter.Resolution{}, err
	case !resp.hasErrorContaining("用证码", "auth_code"): // the other errors say nothing about the code
	case resp.hasErrorContaining("已使用", "已被使用"):
		return adapter.Resolution{State: adapter.CodeUsed}, nil
	case resp.hasErrorContaining("不存在", "无效"):
		return adapter.Resolution{State: adapter.CodeUnknown}, nil
	case resp.hasErrorContaining("过期", "失效"):
		return adapter.Resolution{State: adapter.CodeExpired}, nil
	}

	var rec licenceRecord
	if err := resp.decodeData(&rec); err != nil {
		return adapter.Resolution{}, err
	}

	l, err := a.toLicence(rec)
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
