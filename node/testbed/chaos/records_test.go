//go:build release

package chaos

import (
	"context"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/transport/freeports"
	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
	"github.com/hutong-project/hutong/trust/verdict"
)

var outage = flag.Duration("chaos.outage", 3*time.Second, "how long TestRecords stops PostgreSQL")

// The arguments of assertRecords and requestVerdicts.
const (
	allowGaps  = true
	forbidGaps = false

	recordsMayBeLost   = true
	recordsMustSurvive = false
)

// A check is one verdict on a credential of its own.
type check struct {
	handle    string
	at        trust.Time
	mayBeLost bool // a gap may stand for its record
}

type recordsTrial struct {
	*nodetest.Federation
	t        *testing.T
	database *servers.Database // may be nil
	operator string
	checks   []check
}

// Real nodes are replaced, killed and wiped. Every verdict must then have exactly one usage record,
// or fall into a period that the nodes report as a gap. Only the last verdicts before a kill may be
// lost, unless several disks are lost within seconds and there is no PostgreSQL.
func TestRecords(t *testing.T) {
	for _, store := range []string{"embedded", "postgres"} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			var database *servers.Database
			plan := nodetest.ClusterPlan{
				Province:    localProvince,
				NodeCount:   clusterSize,
				Authorities: []trusttest.AuthorityConfig{{ID: "issuer-1", Types: []string{"11100000000013127D001"}}},
			}
			address := ""
			if store == "postgres" {
				database = servers.StartForTest(t, servers.StartPostgreSQL)
				passfile := filepath.Join(t.TempDir(), "pgpass") // published settings must not contain the password
				if err := os.WriteFile(passfile, []byte("*:*:*:*:"+servers.DatabasePassword), 0o600); err != nil {
					t.Fatal(err)
				}

				address = strings.Replace(database.Address, ":"+servers.DatabasePassword, "", 1) + "?passfile=" +
					passfile
			}

			plan.Configure = func(c *config.Config) {
				c.Cluster.ID = strings.Repeat("ab", 32)
				c.Records.Postgres = address
			}

			f, err := nodetest.New(nodetest.Plan{
				Dir:      t.TempDir(),
				Binary:   tier.HutongBinary(t),
				Clusters: []nodetest.ClusterPlan{plan},
			})
			r := &recordsTrial{Federation: f, t: t, database: database}
			r.must(err)
			defer f.Close()

			r.operator, err = r.Nodes()[0].AddOperator("operator")
			r.must(errors.Join(err, r.Start(), r.PublishNational(t.Context()), r.PublishAll(t.Context())))

			ctx := t.Context()
			for i := range clusterSize {
				r.replaceNode(i)
			}

			r.assertRecords(forbidGaps)
			if database != nil {
				database.Stop()
				for start := time.Now(); time.Since(start) < *outage; {
					r.requestVerdicts(r.Nodes()[len(r.checks)%clusterSize], recordsMustSurvive)
					r.must(delay.Sleep(ctx, time.Second)) // the pace of the load
				}

				r.must(database.Start(ctx))
				r.assertRecords(forbidGaps)
			}

			for i, n := range append(r.Nodes(), r.Nodes()[0]) {
				r.waitFor("the database", r.checkMovedToDatabase)
				r.requestVerdicts(n, recordsMayBeLost)
				r.must(n.Kill())
				if i > 1 && database == nil { // a second disk is lost before the copies are complete again
					for j := range r.checks {
						r.checks[j].mayBeLost = true
					}
				}

				if i > 0 {
					r.must(os.RemoveAll(filepath.Join(n.DataDir(), "records")))
				}

				r.must(n.Start())
				r.assertRecords(allowGaps)
			}

			if database != nil { // it alone has the records
				r.waitFor("the database", r.checkMovedToDatabase)
				r.must(localnet.Parallel(r.Nodes(), (*localnet.Node).Kill))
				for _, n := range r.Nodes() {
					r.must(errors.Join(os.RemoveAll(filepath.Join(n.DataDir(), "records")), n.Start()))
				}

				r.assertRecords(allowGaps)
			}

			t.Logf("%d verdicts", len(r.checks))
		})
	}
}

func (r *recordsTrial) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *recordsTrial) waitFor(what string, try func(context.Context) error) {
	r.t.Helper()
	r.must(localnet.Retry(r.t.Context(), what, time.Minute, try, r.Nodes()...))
}

func (r *recordsTrial) checkMovedToDatabase(ctx context.Context) error {
	for _, n := range r.Nodes() {
		if s, err := n.Client.UsageRecordsState(ctx, r.operator); err != nil || (s.Database && s.Bytes > 0) {
			return fmt.Errorf("%s: %+v, %v", n.Name, s, err)
		}
	}

	return nil
}

func (r *recordsTrial) requestVerdicts(n *localnet.Node, mayBeLost bool) {
	issuer := r.Provinces[localProvince].Authorities[0]
	r.waitFor("a ready node", n.CheckReady)
	for range 5 {
		claims := issuer.Claims()
		v, err := n.Client.Verify(r.t.Context(), verdict.Request{Credential: issuer.Encode(claims)})
		r.must(err)
		r.checks = append(r.checks, check{
			hex.EncodeToString(claims.Handle[:]),
			v.EvaluatedAt,
			mayBeLost,
		})
	}
}

// replaceNode adds a node with an empty disk, and removes node i right after its last verdicts.
func (r *recordsTrial) replaceNode(i int) {
	old := r.Nodes()[i]
	other := r.Nodes()[(i+1)%clusterSize]
	ports, err := freeports.Allocate(3)
	r.must(err)
	dir := r.t.TempDir()
	n := &localnet.Node{
		Name:       old.Name + "b",
		ConfigFile: filepath.Join(dir, config.NodeFile),
		Config:     old.Config,
		Settings:   old.Settings,
		Binary:     old.Binary,
		Env:        old.Env,
	}
	c := &n.Config
	self := config.Member{ID: old.Config.Node + "b", Address: fmt.Sprint("127.0.0.1:", ports[0]), Joined: true}
	c.Node = self.ID
	c.DataDir = c.DataDir + "b"
	c.API.Listen = fmt.Sprint("127.0.0.1:", ports[1])
	c.Cluster.Bootstrap = false
	c.Cluster.Listen = ""
	c.Cluster.Members = []config.Member{self}
	c.Federation.Listen = fmt.Sprint("127.0.0.1:", ports[2])
	c.Federation.IdentityFile = filepath.Join(dir, config.PeerKeyFile)
	_, err = keyfile.CreatePeerKey(c.Federation.IdentityFile, c.Node, nodetest.Protector)
	r.must(err)
	for _, member := range r.Nodes() {
		c.Cluster.Members = append(c.Cluster.Members, member.Config.LocalMember())
	}

	var token api.JoinToken
	r.waitFor("a join token", func(ctx context.Context) (err error) {
		token, err = other.Client.NewJoinToken(ctx, r.operator, time.Hour)
		return err
	})

	r.waitFor("the join", func(ctx context.Context) error {
		_, err := other.Client.Join(ctx, token.Token, api.Join{ID: self.ID, Address: self.Address})
		return err
	})

	r.must(errors.Join(n.WriteConfig(), n.Start()))
	r.Clusters[0].Nodes[i] = n
	defer old.Kill()

	changeMember := func(what string, n *localnet.Node) {
		r.waitFor(what, func(context.Context) error {
			return other.Client.ChangeMember(r.t.Context(), r.operator, what, api.MemberChange{ID: n.Config.Node})
		})
	}

	changeMember("promote", n)
	r.requestVerdicts(old, recordsMustSurvive)
	changeMember("remove", old)
}

// assertRecords looks up every check. It waits only for stores that are starting, for the first write
// of a record, and for the adoption of a removed node's copies.
func (r *recordsTrial) assertRecords(gapsAllowed bool) {
	r.t.Helper()
	for i, c := range r.checks {
		var uses api.UsagePage
		r.waitFor("the record "+c.handle, func(ctx context.Context) (err error) {
			uses, err = r.Nodes()[i%clusterSize].Client.UsageRecords(
				ctx,
				r.Provinces[localProvince].Authorities[0].Token,
				api.UsageRequest{Handle: c.handle},
			)
			isSettling := len(uses.Gaps) > 0 && !gapsAllowed
			if err == nil && (len(uses.Missing) > 0 || isSettling || (len(uses.Uses) == 0 && !c.mayBeLost)) {
				err = fmt.Errorf("the answer is %+v", uses)
			}

			return err
		})

		inGap := slices.ContainsFunc(uses.Gaps, func(g api.UsageGap) bool { return g.From <= c.at && c.at <= g.Until })
		if len(uses.Uses) > 1 {
			r.t.Fatalf("check %d, %+v: records = %+v, want at most one", i, c, uses.Uses)
		}

		if len(uses.Uses) == 0 && !inGap {
			r.t.Fatalf("check %d, %+v: no record, and none of the gaps %+v covers it", i, c, uses.Gaps)
		}
	}
}
