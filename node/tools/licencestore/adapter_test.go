//go:build integration

package licencestore

import (
	"context"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/query/upstream"
	"github.com/hutong-project/hutong/trust/credential/identifier"
)

// A faultyAdapter alters the requests to a correct adapter, or resolves every code to one state.
type faultyAdapter struct {
	adapter.Adapter
	changeRequest func(*adapter.FindRequest)
	state         adapter.CodeState
}

func (f faultyAdapter) Find(ctx context.Context, r adapter.FindRequest) (adapter.FindResponse, error) {
	if f.changeRequest != nil {
		f.changeRequest(&r)
	}

	return f.Adapter.Find(ctx, r)
}

func (f faultyAdapter) Resolve(ctx context.Context, r adapter.ResolveRequest) (adapter.Resolution, error) {
	if f.state != "" {
		return adapter.Resolution{State: f.state}, nil
	}

	return f.Adapter.Resolve(ctx, r)
}

// TestAdapterAndItsCheck checks that the store passes the adapter probe, and that the probe names
// the rules that a faulty adapter breaks. It then checks live codes and copies. The keys of the
// first table are the rules that must fail, and those of the second are parts of the expected
// errors. Licences 1 and 2 share a holder, licence 3 has a different one, and licence 9 does not
// exist.
func TestAdapterAndItsCheck(t *testing.T) {
	s := newStore(t)
	defer s.Close()

	must(s.Add(must(newSealedOFD("ZZBS", licenceID(1), "持证主体", "示例乙,"+holderName, "CZZTDM", "2,"+holderNumber).Zip())))
	must(s.Add(newLicenceFile(licenceID(2), holderNumber, noExpiry)))
	must(s.Add(newLicenceFile(licenceID(3), "3", noExpiry)))
	server := httptest.NewServer(must(s.Handler(discardLogger)))
	defer server.Close()

	node := must(upstream.Open(NodeConfig(s.dir, server.URL, config.AdapterDialect)[0], protector))
	admin := string(must(os.ReadFile(filepath.Join(s.dir, AdminTokenFile))))
	usage := adapter.Usage{Requester: adapter.Requester{Province: "440000", Authority: issuer.Code}}
	newCode := func(token string, ids ...string) (IssuedCode, error) {
		return RequestCode(t.Context(), server.URL, token, CodeRequest{Start: "app:", Identifiers: ids})
	}

	for want, change := range map[string]func(*adapter.Probe){
		"":      func(*adapter.Probe) {},
		"token": func(p *adapter.Probe) { p.WrongTokenAdapter = node },
		"find":  func(p *adapter.Probe) { p.Sample = must(identifier.ParseName(licenceID(9))) },
		"absent": func(p *adapter.Probe) {
			p.Adapter = faultyAdapter{
				Adapter:       node,
				changeRequest: func(r *adapter.FindRequest) { r.Identifier = licenceID(1) },
			}
		},
		"holders": func(p *adapter.Probe) {
			p.Adapter = faultyAdapter{
				Adapter: node,
				changeRequest: func(r *adapter.FindRequest) {
					r.Holder.Number = strings.TrimSuffix(r.Holder.Number, "X")
				},
			}
		},
		"unknown-code good-code": func(p *adapter.Probe) {
			p.Adapter = faultyAdapter{Adapter: node, state: adapter.CodeUsed}
		},
		"good-code used-code": func(p *adapter.Probe) {
			p.Adapter = faultyAdapter{Adapter: node, state: adapter.CodeUnknown}
		},
	} {
		code := must(newCode(admin, licenceID(1), licenceID(2)))
		p := adapter.Probe{
			Adapter:           node,
			WrongTokenAdapter: node.WithWrongToken(),
			Usage:             usage,
			Sample:            must(identifier.ParseName(licenceID(1))),
			PatternID:         "app",
			Code:              []byte(code.Code),
		}
		change(&p)
		var broken []string
		for _, f := range p.Run(t.Context()) {
			if f.Err != nil {
				broken = append(broken, f.Rule)
			}
		}

		if got := strings.Join(broken, " "); got != want {
			t.Errorf("broken rules: %q, want %q", got, want)
		}
	}

	for want, c := range map[string][]string{
		"a different admin.token": {"wrong", licenceID(1)},
		"no licence with":         {admin, licenceID(9)},
		"the same holder":         {admin, licenceID(1), licenceID(3)},
	} {
		token, ids := c[0], c[1:]
		if _, err := newCode(token, ids...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("RequestCode = %v, want %q", err, want)
		}
	}

	s.liveCodes.byDigest["old"] = liveCode{[]string{licenceID(1)}, now() - 1}
	if _, state := s.liveCodes.redeem("old"); state != adapter.CodeExpired {
		t.Errorf("an old code is %s, want expired", state)
	}

	f, err := node.Copy(t.Context(), adapter.CopyRequest{
		Usage:      usage,
		Identifier: licenceID(2),
		Format:     "ofd",
		Cause:      "示例",
		Until:      now() + 3600,
	})
	if err != nil || len(f.File) == 0 {
		t.Errorf("Copy = %d bytes, %v, want a file", len(f.File), err)
	}
}
