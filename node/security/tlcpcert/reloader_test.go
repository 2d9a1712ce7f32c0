package tlcpcert_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/node/security/signedfile"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/node/testbed/tlcpcerttest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := tlcpcerttest.New(t)
		s := tlcpcert.Subject{Name: "server"}
		paths := ca.Issue(t, s)
		f := trusttest.Must(tlcpcert.Open(tlcpcert.Config{Paths: paths, LoadKey: tlcpcerttest.LoadKey}))
		first := f.Identity()
		sign := first.SignKey.Public()
		encrypt := first.EncryptKey.Public()
		replace := func(text []byte) {
			time.Sleep(time.Second) // fake time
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
			replace(text)
			if f.Identity() != first {
				t.Errorf("%s replaced a good pair", name)
			}
		}

		due := func() bool { return f.Deadlines("310000")[0].NeedsRenewal(trust.TimeOf(time.Now())) }
		time.Sleep(731 * 24 * time.Hour)
		if f.CheckValidity() == nil || !due() {
			t.Error("an expired pair is not reported")
		}

		replace(trusttest.Must(ca.CA.IssuePair(s, sign, encrypt, time.Now())))
		if err := f.CheckValidity(); err != nil || due() {
			t.Errorf("after a renewal: CheckValidity() = %v, due %v, want neither", err, due())
		}
	})
}

func TestCAFileArrivesBeforeItsSignature(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := tlcpcerttest.New(t)
		key := trusttest.NewKey()
		main := filepath.Join(t.TempDir(), "node.yaml")
		write := func(path string, text []byte) []byte {
			time.Sleep(time.Second) // fake time
			if err := os.WriteFile(path, text, 0o600); err != nil {
				t.Fatal(err)
			}

			return text
		}

		sign := func(serial uint64) []byte {
			s := signedfile.Statement{
				Subject: "node",
				Serial:  serial,
				Files:   trusttest.Must(signedfile.HashFiles("", []string{ca.File})),
			}
			return write(main, trusttest.Must(signedfile.Sign([]byte("a: b\n"), s, key)))
		}

		v := trusttest.Must(signedfile.Open(signedfile.Config{
			Path:        main,
			Subject:     "node",
			Text:        sign(1),
			SerialsFile: main + ".serials",
		}))
		f := trusttest.Must(tlcpcert.Open(tlcpcert.Config{Paths: tlcpcert.Paths{CA: ca.File}, FileVerifier: v}))
		old := f.CAPool()
		write(ca.File, append(ca.PEM(), tlcpcerttest.New(t).PEM()...))
		if f.CAPool() != old {
			t.Error("an unsigned CA file is in use")
		}

		sign(2)
		if f.CAPool() == old {
			t.Error("the signed CA file is not in use")
		}
	})
}

func TestRenewalWaitsForTheKeyServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := tlcpcerttest.New(t)
		s := tlcpcert.Subject{Name: "server"}
		away := false
		paths := ca.Issue(t, s)
		f := trusttest.Must(tlcpcert.Open(tlcpcert.Config{
			Paths: paths,
			LoadKey: func(path string) (*sm2sig.PrivateKey, error) {
				if away {
					return nil, sm2sig.ErrUnavailable
				}

				return tlcpcerttest.LoadKey(path)
			},
		}))

		first := f.Identity()
		time.Sleep(time.Second) // fake time
		renewed := trusttest.Must(ca.CA.IssuePair(s, first.SignKey.Public(), first.EncryptKey.Public(), time.Now()))
		trusttest.Must(
			0,
			errors.Join(
				os.WriteFile(paths.Certificate, renewed, 0o600),
				os.Chtimes(paths.Certificate, time.Now(), time.Now()),
			),
		)
		away = true
		if f.Identity() != first {
			t.Fatal("the pair changed without its keys")
		}

		away = false
		time.Sleep(time.Minute)
		if f.Identity() == first {
			t.Error("the old pair is in use a minute after the key server returned")
		}
	})
}
