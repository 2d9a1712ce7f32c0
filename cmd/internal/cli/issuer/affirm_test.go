//go:build integration

package issuer

import (
	"os"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// If an authority has a connector, a row of its table lists a licence. While the fake node has no event
// about a sealed licence, `issuer affirm` and `issuer reinstate` must say so. Once it is listed, affirm
// succeeds.
func TestLicenceOfAConnectorNeedsARow(t *testing.T) {
	const licenceType = "11100000000013338W011"
	province := trusttest.NewWorld(trusttest.Config{}).Admit("310000")
	a := province.AddAuthority(trusttest.AuthorityConfig{ID: "bureau", Types: []string{licenceType}, Operated: true})
	sealedAt := a.Certificate.NotBefore
	info := ofdbuild.SealInfo{
		Version:   4,
		ID:        "31000000000001",
		Name:      a.ID,
		Signers:   [][]byte{a.Certificate.Raw},
		CreatedAt: sealedAt,
		NotBefore: sealedAt,
		NotAfter:  sealedAt + trusttest.Day,
	}
	seal := trusttest.Must(ofdbuild.Sign(info.DER(), a.Key, a.Certificate.Raw))
	id := trusttest.Must(identifier.NewLicence(licenceType, a.Code, "1", 1)).Text()
	document := ofdbuild.Document("证照标识", id, "有效期截止日期", "长期")
	files := trusttest.Must(document.Seal(seal, a.Key, a.Certificate.Raw, sealedAt))

	anchor := province.NextList(func(*list.List) {}).Anchors[0]
	anchor.StatusCoverage = list.Coverage{Kind: list.CoverageLog, PositiveSince: cli.Now() - trusttest.Day}
	status := &api.CredentialStatus{
		Province: "310000",
		Statuses: []api.AuthorityStatus{},
		Subject:  trust.Subject{1},
	}
	receipt := api.Receipt{Province: "310000", State: &api.AuthorityStatus{Status: statuslog.StatusValid}}
	d := newWorkstation(t)
	d.authority.Authority = a.Code
	d.authority.Operated = true
	d.authority.Anchors = []list.Anchor{anchor}
	d.authority.Sources = []registry.SourceState{{}}
	histories := []api.LicenceHistory{{Subject: status.Subject}}
	d.responses = map[string]any{
		"/v1/authority/licences": histories,
		"/v1/credentials/status": status,
		"/v1/credentials/history": api.History{
			Events:   []api.LoggedEvent{},
			Subjects: []trust.Subject{status.Subject},
		},
		"/v1/status-previews": []api.EventPreview{{Logged: true}},
		"/v1/status-batches":  receipt,
	}
	if err := os.WriteFile("licence.ofd", trusttest.Must(files.Zip()), 0o600); err != nil {
		t.Fatal(err)
	}

	d.runAndExpect("affirm licence.ofd", cli.ExitIndeterminate, "the licence is not listed")
	d.runAndExpect("reinstate "+id, cli.ExitOK, "also needs a row")

	d.mu.Lock()
	histories[0].Events = []api.LoggedEvent{{Event: api.Event{Status: "valid", SourceStatusCode: "sync"}}}
	d.mu.Unlock()
	d.runAndExpect("affirm licence.ofd", cli.ExitOK, "already affirmed")
}
