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

	command := "province access add hall --dir shanghai --requester --out - --authority "
	u.writeFile("hall.token", u.runLine(u.old, command+trusttest.AuthorityCode("310000", 21)))
}

// waitForFileAnswer asks for the stored licence's file at each server of Shanghai. want
// is the reason, or else the outcome.
func (u *upgrade) waitForFileAnswer(office, want string) {
	u.t.Helper()
	servers := append([]*localnet.Node{u.mirror}, u.shanghai.Nodes...)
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
