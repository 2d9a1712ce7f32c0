//go:build integration

package founding_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/admin/founding"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/pkitest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}

	return v
}

func ignoreProgress(_, _ uint64) {}

// If no authority has a heartbeat interval, the pilot writes profiles for the officer and the
// clerk, and none for a connector.
func TestPilotWithoutConnectors(t *testing.T) {
	tier.RequireTool(t, "openssl")
	pki := pkitest.New(t, t.TempDir(), pkitest.Options{AuthorityCount: 1})
	samples := t.TempDir()
	pki.WriteLicences(samples, 1)
	survey := must(enrol.SurveyFiles(t.Context(), []string{samples, pki.CA.CertificateFile}, nil, ignoreProgress))

	options := founding.PilotOptions{
		Dir:   filepath.Join(t.TempDir(), "pilot"),
		Roots: []*certs.Certificate{pki.Root.Certificate},
		Province: province.Options{
			Code:          "310000",
			NodeAddresses: must(province.LayOutNodes([]string{"127.0.0.1"}, 7100, 1)),
		},
	}
	protector := keyfile.Protector{Passphrase: []byte("a passphrase of the tests"), Rounds: 1}
	pilot := must(founding.BeginPilot(options, protector, func() trust.Time { return trust.TimeOf(time.Now()) }))
	defer pilot.Close()

	rows := must(pilot.NewMenu(survey)).Entries
	for _, row := range rows {
		row.HeartbeatInterval = 0
	}

	must(pilot.Admit(rows))
	if _, _, err := pilot.Finish(rows); err != nil {
		t.Fatal(err)
	}

	var got []string
	for _, entry := range must(os.ReadDir(filepath.Join(options.Dir, founding.PilotProfileDir))) {
		got = append(got, entry.Name())
	}

	want := []string{pki.Authorities[0].Code + "-officer.profile", "clerk.profile"}
	if !slices.Equal(got, want) {
		t.Errorf("profiles = %q, want %q", got, want)
	}
}
