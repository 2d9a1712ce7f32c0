package report

import (
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/tools/connector/limit"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/status/signedranges"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func newFolder(t *testing.T) (*Folder, *strings.Builder) {
	log := new(strings.Builder)
	folders := &Folders{StateDir: t.TempDir()}
	trusttest.Must(0, state.EnsureVersion(folders.StateDir, state.SingleVersion))
	return trusttest.Must(folders.Open("", slog.New(slog.NewTextHandler(log, nil)))), log
}

// An earlier code stays valid while the change grows, and each is logged once.
func TestCodesOfAHold(t *testing.T) {
	f, log := newFolder(t)
	for _, code := range []string{"1", "2", "2"} {
		trusttest.Must(0, f.RecordHold(&limit.Hold{Code: code}))
	}

	if got := strings.Count(log.String(), "\n"); got != 2 {
		t.Errorf("log = %q, want two lines", log)
	}

	if err := Confirm(f.Dir(), "3"); err == nil {
		t.Error("Confirm(a code that is not held) = nil, want an error")
	}

	for code, wantWaiting := range map[string]string{"1": "2", "2": ""} {
		trusttest.Must(0, Confirm(f.Dir(), code))
		confirmed, waiting := trusttest.Must(f.ConfirmedCode()), UnconfirmedCode(f.Dir())
		if confirmed != code || waiting != wantWaiting {
			t.Errorf("after Confirm(%s), %q is confirmed and %q waits, want %q", code, confirmed, waiting, wantWaiting)
		}
	}

	trusttest.Must(0, f.ClearHold())
	if HasHold(f.Dir(), "2") || trusttest.Must(f.ConfirmedCode()) != "" {
		t.Error("ClearHold() has left a code")
	}
}

func TestUnlistedSignersAreSavedAcrossRestarts(t *testing.T) {
	f, log := newFolder(t)
	var want []*certs.Certificate
	for range 2 {
		signer := ofdtest.NewAuthority(t, "").Signer
		want = slices.Insert(want, 0, signer.Certificate)
		file := pdftest.Seal(t, pdftest.Document(), pdftest.SignatureSpec{Value: ofdtest.Value{Signer: signer}})

		reader := signedranges.NewReader(nil, "authority").OnUnlistedSigner(f.NewSignerRecorder())
		for range 3 {
			if _, err := reader.Read(string(file.Data)); !errors.Is(err, signedranges.ErrNotSealedByAuthority) {
				t.Fatalf("Read() = %v, want %v", err, signedranges.ErrNotSealedByAuthority)
			}
		}
	}

	if got := strings.Count(log.String(), "certificate is not enrolled"); got != 2 {
		t.Errorf("got %d warnings, want one for each of the 2 signers", got)
	}

	got, err := keydir.ParseFile(filepath.Join(f.Dir(), UnlistedSignersFile), certs.ParseFile)
	if err != nil {
		t.Fatal(err)
	}

	if !slices.EqualFunc(got, want, (*certs.Certificate).SameIssuerAndSerial) {
		t.Errorf("saved certificates = %v, want %v", got, want)
	}
}
