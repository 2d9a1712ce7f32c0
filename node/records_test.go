//go:build integration

package node_test

import (
	"context"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Any node of the home province shows the issuer a verdict from another province. The response names nodes that are down.
func TestUsesComeHome(t *testing.T) {
	t.Parallel()
	nodetest.Bubble(t, func(t *testing.T, ctx context.Context) {
		p := startPair(t, ctx, 3)
		claims := p.police.Claims()
		text := issue(t, p.police, claims)
		wants(t, "abroad", judge(t, ctx, p.there, verdict.Request{Credential: text}), verdict.Valid, "")
		wants(t, "at home", judge(t, ctx, p.here, verdict.Request{Credential: text}), verdict.Valid, "")

		question := api.UsesRequest{Handle: hex.EncodeToString(claims.Handle[:])}
		for _, n := range p.Clusters[0].Nodes {
			var uses api.Uses
			err := nodetest.Until(ctx, "both uses are seen at "+n.Name, func() (done bool, err error) {
				uses, err = n.Client.Uses(ctx, p.police.Token, question)
				return len(uses.Uses) >= 2 && len(uses.Missing) == 0, err
			})
			if err != nil {
				t.Fatalf("%v: the last answer is %+v", err, uses)
			}
			seen := map[string]int{}
			for _, u := range uses.Uses {
				seen[string(u.Province)+" "+string(u.Result)]++
			}
			if len(uses.Uses) != 2 || seen["310000 valid"] != 1 || seen["330000 valid"] != 1 {
				t.Errorf("%s shows %+v, want one use in each province", n.Name, uses.Uses)
			}
		}
		if uses, err := p.here.Client.Uses(ctx, p.hospital.Token, question); err != nil || len(uses.Uses) != 0 {
			t.Errorf("another authority sees %+v, %v, want nothing", uses.Uses, err)
		}
		if _, err := p.there.Client.Uses(ctx, p.bureau.Token, api.UsesRequest{Province: home, Handle: question.Handle}); err == nil {
			t.Error("the other province shows uses of a credential that is not its own")
		}

		if err := post(ctx, p.here, "/v1/credentials/history", p.hospital.Token, "application/json", fmt.Appendf(nil, `{"credential":%q}`, text)); err != nil {
			t.Fatal(err)
		}
		if err := nodetest.Until(ctx, "another authority's look has a record", func() (bool, error) {
			uses, err := p.here.Client.Uses(ctx, p.police.Token, question)
			return slices.ContainsFunc(uses.Uses, func(u api.Use) bool { return u.Asker == p.hospital.Code }), err
		}); err != nil {
			t.Error(err)
		}

		down := p.Clusters[0].Nodes[2]
		if err := down.Stop(); err != nil {
			t.Fatal(err)
		}
		files, err := filepath.Glob(filepath.Join(filepath.Dir(down.ConfigFile), "data", "records", "*"))
		if err != nil || len(files) == 0 {
			t.Errorf("%d files of records, %v, want some", len(files), err)
		}
		for _, file := range files {
			if info, err := os.Stat(file); err != nil || info.Mode().Perm()&0o077 != 0 {
				t.Errorf("%s: %v, %v, want a file for its owner alone", file, info, err)
			}
		}
		var uses api.Uses
		err = nodetest.Until(ctx, "only node-3 is missing", func() (done bool, err error) { // a busy one may be late
			uses, err = p.here.Client.Uses(ctx, p.police.Token, question)
			return slices.Equal(uses.Missing, []string{"node-3"}), err
		})
		if err != nil {
			t.Errorf("%v: the last answer is %+v", err, uses)
		}
	})
}
