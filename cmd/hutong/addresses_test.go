//go:build integration

package main

import (
	"slices"
	"strconv"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/security/clustertls"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
)

// expireCertificates is the script command expire DIR. It writes bundles with certificates that
// expired a minute ago.
func expireCertificates(ts *testscript.TestScript, _ bool, args []string) {
	p, err := province.Load(ts.MkAbs(args[0]))
	ts.Check(err)
	protector := keyfile.WithPassphrase(ts.Getenv("HUTONG_PASSPHRASE"))
	ts.Check(
		p.RenewCertificates(protector, time.Now().AddDate(0, 0, -clustertls.DefaultValidityDays).Add(-time.Minute)),
	)
	_, err = p.WriteBundles(protector, time.Now(), nil)
	ts.Check(err)
}

// moveClusterPorts is the script command renumber DIR FROM TO NODE…. It writes into all bundles
// that the cluster traffic of some nodes has moved from one base port to another.
func moveClusterPorts(ts *testscript.TestScript, _ bool, args []string) {
	from := parseInt(ts, args[1])
	to := parseInt(ts, args[2])
	protector := keyfile.WithPassphrase(ts.Getenv("HUTONG_PASSPHRASE"))
	p, err := province.Load(ts.MkAbs(args[0]))
	ts.Check(err)
	for i, n := range p.Nodes {
		if slices.Contains(args[3:], strconv.Itoa(i+1)) && n.Raft == from+i+1 {
			n.Raft = to + i + 1
			_, _, err := p.MoveNode(n.ID, n.Addresses, protector)
			ts.Check(err)
		}
	}

	_, err = p.WriteBundles(protector, time.Now(), nil)
	ts.Check(err)
}
