//go:build integration

package main

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/clustertls"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
)

// expire DIR gives a province's nodes certificates that expired a minute ago.
func expire(ts *testscript.TestScript, _ bool, args []string) {
	p, err := province.Load(ts.MkAbs(args[0]))
	ts.Check(err)
	_, err = p.Cluster.Renew(keyfile.Under(ts.Getenv("HUTONG_PASSPHRASE")), time.Now().AddDate(0, 0, -clustertls.DefaultDays).Add(-time.Minute))
	ts.Check(err)
}

// renumber DIR FROM TO NODE… writes into all configurations that the cluster traffic of some nodes has moved from one base port to another.
func renumber(ts *testscript.TestScript, _ bool, args []string) {
	from, to := number(ts, args[1]), number(ts, args[2])
	for i := 1; i <= 3; i++ {
		file := ts.MkAbs(fmt.Sprintf("%s/node-%d.yaml", args[0], i))
		cfg, err := config.Load(file)
		ts.Check(err)
		for j := range cfg.Cluster.Members {
			m := &cfg.Cluster.Members[j]
			if n := j + 1; slices.Contains(args[3:], strconv.Itoa(n)) && m.Address == fmt.Sprintf("127.0.0.1:%d", from+n) {
				m.Address = fmt.Sprintf("127.0.0.1:%d", to+n)
			}
		}
		ts.Check(config.SetMembers(file, cfg.Cluster.Members))
	}
}
