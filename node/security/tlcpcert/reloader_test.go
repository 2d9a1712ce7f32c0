package tlcpcert_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/node/base/reload"
	"github.com/hutong-project/hutong/node/security/signedfile"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/node/testbed/tlcpcerttest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// An invalid file never replaces a good certificate pair. An expiry is reported until a renewed pair
// is loaded.
func TestReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := tlcpcerttest.NewCA(t)
		s := tlcpcert.Subject{Name: "server"}
		paths := ca.Issue(t, s)
		reloader := trusttest.Must(tlcpcert.Open(tlcpcert.Config{Paths: paths, LoadKey: tlcpcerttest.LoadKey}))
		first := reloader.Identity()
		sign := first.SignKey.Public()
		encrypt := first.EncryptKey.Public()
		replacePairFile := func(text []byte) {
			time.Sleep(reload.MinCheckInterval) // fake time
			if os.WriteFile(paths.Certificate, text, 0o600) != nil ||
				os.Chtimes(paths.Certificate, time.Now(), time.Now()) != nil {
				t.Fatal("cannot replace the pair")
			}
		}

		for name, text := range map[string][]byte{
			"an empty file":   nil,
			"one certificate": ca.PEM(),
			"swapped keys":    trusttest.Must(ca.CA.IssuePair(s, encrypt, sign, time.Now())),
			"an expired pair": trusttest.Must(ca.CA.IssuePair(s, sign, encrypt, time.Now().AddDate(-3, 0, 0))),
		} {
			replacePairFile(text)
			if reloader.Identity() != first {
				t.Errorf("%s replaced a good pair", name)
			}
		}

		needsRenewal := func() bool { return reloader.Deadlines("310000")[0].NeedsRenewal(trust.TimeOf(time.Now())) }
		time.Sleep(731 * 24 * time.Hour) // a pair is valid for 730 days
		if reloader.CheckValidity() == nil {
			t.Error("CheckValidity() of an expired pair = nil, want an error")
		}

		if !needsRenewal() {
			t.Error("NeedsRenewal() of an expired pair = false, want true")
		}

		replacePairFile(trusttest.Must(ca.CA.IssuePair(s, sign, encrypt, time.Now())))
		if err := reloader.CheckValidity(); err != nil || needsRenewal() {
			t.Errorf("after a renewal: CheckValidity() = %v, due %v, want neither", err, needsRenewal())
		}
	})
}

// A changed CA file is used only once the signed main file lists its new digest.
func TestCAFileArrivesBeforeItsSignature(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := tlcpcerttest.NewCA(t)
		key := trusttest.NewKey()
		main := filepath.Join(t.TempDir(), "node.yaml")
		writeFile := func(path string, text []byte) []byte {
			time.Sleep(reload.MinCheckInterval) // fake time
			if err := os.WriteFile(path, text, 0o600); err != nil {
				t.Fatal(err)
			}

			return text
		}

		signMainFile := func(serial uint64) []byte {
			s := signedfile.Statement{
				Subject: "node",
				Serial:  serial,
				Files:   trusttest.Must(signedfile.HashFiles("", []string{ca.File})),
			}
			return writeFile(main, trusttest.Must(signedfile.Sign([]byte("a: b\n"), s, key)))
		}

		v := trusttest.Must(signedfile.Open(signedfile.Config{
			Path:        main,
			Subject:     "node",
			Text:        signMainFile(1),
			SerialsFile: main + ".serials",
		}))
		reloader := trusttest.Must(tlcpcert.Open(tlcpcert.Config{Paths: tlcpcert.Paths{CA: ca.File}, FileVerifier: v}))
		old := reloader.CAPool()
		writeFile(ca.File, append(ca.PEM(), tlcpcerttest.NewCA(t).PEM()...))
		if reloader.CAPool() != old {
			t.Error("an unsigned CA file is in use")
		}

		signMainFile(2)
		if reloader.CAPool() == old {
			t.Error("the signed CA file is not in use")
		}
	})
}

func TestRenewalWaitsForTheKeyServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := tlcpcerttest.NewCA(t)
		s := tlcpcert.Subject{Name: "server"}
		keyServerDown := false
		paths := ca.Issue(t, s)
		reloader := trusttest.Must(tlcpcert.Open(tlcpcert.Config{
			Paths: paths,
			LoadKey: func(path string) (*sm2sig.PrivateKey, error) {
				if keyServerDown {
					return nil, sm2sig.ErrUnavailable
				}

				return tlcpcerttest.LoadKey(path)
			},
		}))

		first := reloader.Identity()
		time.Sleep(reload.MinCheckInterval) // fake time
		renewed := trusttest.Must(ca.CA.IssuePair(s, first.SignKey.Public(), first.EncryptKey.Public(), time.Now()))
		err := errors.Join(
			os.WriteFile(paths.Certificate, renewed, 0o600),
			os.Chtimes(paths.Certificate, time.Now(), time.Now()),
		)
		if err != nil {
			t.Fatal(err)
		}

		keyServerDown = true
		if reloader.Identity() != first {
			t.Fatal("the pair changed without its keys")
		}

		keyServerDown = false
		time.Sleep(time.Minute)
		if reloader.Identity() == first {
			t.Error("the old pair is in use a minute after the key server returned")
		}
	})
}
