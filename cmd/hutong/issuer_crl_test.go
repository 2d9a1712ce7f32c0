//go:build integration

package main

import (
	"bytes"
	"crypto/x509/pkix"
	"math/big"
	"os"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// makeCRL is the script command crl OUT DIR NUMBER ARG…. It creates a CRL of the CA in the key
// directory DIR. An ARG is made=DURATION or next=DURATION (from now; default 0s and 24h),
// REASON=CERTIFICATE.pem with a standard reason, or a defect: delta, indirect, cut (truncated), bad
// (signature) or huge (announces ten million entries).
func makeCRL(ts *testscript.TestScript, _ bool, args []string) {
	out := ts.MkAbs(args[0])
	dir := ts.MkAbs(args[1])
	text, err := os.ReadFile(dir + "/ca.pem")
	ts.Check(err)
	ca, err := certs.ParsePEM(text)
	ts.Check(err)
	key, err := keyfile.LoadSM2(dir+"/keys/ca.pem", keyfile.WithPassphrase(ts.Getenv("HUTONG_PASSPHRASE")))
	ts.Check(err)
	now := trust.TimeOf(time.Now())
	t := certs.CRLTemplate{
		Number:     big.NewInt(int64(parseInt(ts, args[2]))),
		ThisUpdate: now,
		NextUpdate: now.Add(24 * time.Hour),
	}
	defect := ""
	for _, arg := range args[3:] {
		name, value, given := strings.Cut(arg, "=")
		switch {
		case name == "delta":
			t.BaseNumber = big.NewInt(1)
		case name == "indirect":
			t.ExtraExtensions = []pkix.Extension{
				{Id: []int{2, 5, 29, 28}, Critical: true, Value: []byte{0x30, 3, 0x84, 1, 0xff}},
			}
		case !given:
			defect = name
		case name == "made" || name == "next":
			d, err := time.ParseDuration(value)
			ts.Check(err)
			if name == "made" {
				t.ThisUpdate = now.Add(d)
			} else {
				t.NextUpdate = now.Add(d)
			}
		default:
			t.Entries = append(t.Entries, revokedEntry(ts, name, value, now))
		}
	}

	der, err := certs.MakeCRL(t, ca[0], key)
	ts.Check(err)
	switch defect {
	case "cut":
		der = der[:len(der)-5]
	case "bad":
		der[len(der)-1] ^= 1
	case "huge":
		der = append([]byte{0x30, 0x84, 0x17, 0xd7, 0x84, 0}, bytes.TrimPrefix(der, der[:4])...)
	}

	ts.Check(os.WriteFile(out, der, 0o600))
}

func revokedEntry(ts *testscript.TestScript, reason, file string, now trust.Time) certs.RevokedEntry {
	text, err := os.ReadFile(ts.MkAbs(file))
	ts.Check(err)
	c, err := certs.ParsePEM(text)
	ts.Check(err)
	for r := certs.Unspecified; r <= certs.AACompromise; r++ {
		if r.String() == reason {
			return certs.RevokedEntry{SerialDER: c[0].SerialDER, RevokedAt: now - 600, Reason: r}
		}
	}

	ts.Fatalf("%s is not a CRL reason", reason)
	return certs.RevokedEntry{}
}
