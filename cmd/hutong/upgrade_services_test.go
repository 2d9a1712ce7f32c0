//go:build release

package main

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// The offices of the upgrade test. The portal is in Zhejiang, and the others in Shanghai.
var (
	hallCode   = trusttest.AuthorityCode("310000", 21)
	hotelCode  = trusttest.AuthorityCode("310000", 22)
	portalCode = trusttest.AuthorityCode("330000", 23)
)

// A singleFileStore is a licence store whose only licence belongs to the authority health.
type singleFileStore struct {
	adapter.Adapter
	licence adapter.Licence
	path    string
}

func (s singleFileStore) Find(context.Context, adapter.FindRequest) (adapter.FindResponse, error) {
	return adapter.FindResponse{Licences: []adapter.Licence{s.licence}}, nil
}

func (s singleFileStore) Copy(context.Context, adapter.CopyRequest) (adapter.CopyResponse, error) {
	file, err := os.ReadFile(s.path)
	return adapter.CopyResponse{File: file}, err
}

// addStoreAndOffices has the old release give Shanghai a store that returns unaffirmed.pdf. Every
// office has a right to copies.
func (u *upgrade) addStoreAndOffices() {
	health := trusttest.AuthorityCode("310000", 12)
	u.storedLicence = trusttest.Must(identifier.NewLicence(upgradeLicence, health, "1", 1)).Text()
	store := singleFileStore{
		path: filepath.Join(u.dir, "unaffirmed.pdf"),
		licence: adapter.Licence{
			Identifier: u.storedLicence,
			Authority:  health,
			Type:       upgradeLicence,
			Holders:    []query.Holder{{Name: "示例甲"}},
			Status:     query.StatusActive,
		},
	}
	acceptAnyToken := func(string) bool { return true }
	server := httptest.NewServer(adapter.Handler(store, acceptAnyToken, slog.New(slog.DiscardHandler)))
	u.t.Cleanup(server.Close)

	u.writeFile("shanghai/store-main.token", "a token of the tests")
	u.writeFile("shanghai/settings.yaml", string(u.readFile("shanghai/settings.yaml"))+fmt.Sprintf(`
stores: [{name: main, dialect: adapter, address: %q}]
services:
  rights:
    - {province: "*", authority: "*", operations: [copy], law: test}
`, server.URL))

	for _, office := range []struct{ name, code, dir string }{
		{"hall", hallCode, "shanghai"},
		{"hotel", hotelCode, "shanghai"},
		{"portal", portalCode, "zhejiang"},
	} {
		command := fmt.Sprintf("province access add %s --dir %s --authority %s --requester --out -",
			office.name, office.dir, office.code)
		u.writeFile(office.name+".token", u.runLine(u.old, command))
	}
}

// useAndRemoveQuerySettings allows originals and blocks an office, and then removes those settings.
// Each change must reach every server.
func (u *upgrade) useAndRemoveQuerySettings() {
	oldSettings := string(u.readFile("shanghai/settings.yaml"))
	u.waitForFileAnswer("hall", "original-not-allowed")

	u.writeFile("shanghai/settings.yaml", oldSettings+fmt.Sprintf(`
    - {province: "310000", authorities: [%[1]q, %[2]q], operations: [copy, original], types: [%[3]s], law: test}
    - {province: "330000", authority: "*", operations: [copy, original], types: [%[3]s], law: test}
  requesters:
    - {province: "310000", authority: %[1]q, misses: 1000}
    - {province: "310000", authority: %[2]q, blocked: true}
`, hallCode, hotelCode, upgradeLicence))
	u.publishTrustList(u.candidate)
	u.waitForFileAnswer("hall", "answered")
	u.waitForFileAnswer("hotel", "requester-blocked")
	u.waitForFileAnswer("portal", "bad-copy") // a requesting node on 1.0.0 refuses originals

	u.writeFile("shanghai/settings.yaml", oldSettings)
	u.publishTrustList(u.candidate)
	u.waitForFileAnswer("hotel", "original-not-allowed")
}

// waitForFileAnswer asks for the stored licence's file at each server of the office's province. want
// is the reason, or else the outcome.
func (u *upgrade) waitForFileAnswer(office, want string) {
	u.t.Helper()
	servers := append([]*localnet.Node{u.mirror}, u.shanghai.Nodes...)
	if office == "portal" {
		servers = []*localnet.Node{u.zhejiang}
	}

	q := api.Query{Operation: query.OpCopy, Identifier: u.storedLicence, Purpose: "测试"}
	for _, n := range servers {
		u.waitFor(want+" for the "+office+" at "+n.Name, func(ctx context.Context) error {
			answer, err := n.Client.Query(ctx, u.readToken(office), q)
			if got := cmp.Or(answer.Reason, string(answer.Outcome)); err == nil && got != want {
				return fmt.Errorf("the answer is %s", got)
			}

			return err
		})
	}
}
