//go:build integration

package scenarios_test

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Each of four nodes refuses an intact PDF whose unlisted signer has the name of the police. Only
// those refusals are counted, and they are a task until the police gets a new anchor. A stopped
// node causes the task "unknown". The certificates have no credit code, so only a name points to
// the authority.
func TestRefusalsBecomeATask(t *testing.T) {
	t.Parallel()
	types := []string{"licence"}
	authorities := []trusttest.AuthorityConfig{{ID: "police", Types: types}, {ID: "health", Types: types}}
	plan := nodetest.Plan{Clusters: []nodetest.ClusterPlan{
		{Province: home, NodeCount: 3, Authorities: authorities},
		{Province: elsewhere},
	}}
	nodetest.Run(t, plan, func(t *testing.T, ctx context.Context, f *nodetest.Federation) {
		nodes := f.Clusters[0].Nodes
		province := f.Provinces[home]
		police, health := province.Authorities[0], province.Authorities[1]
		operatorToken := trusttest.Must(nodes[0].AddOperator("engineer"))
		signAs := func(name string) []byte {
			template := certs.Template{CommonName: name, NotBefore: ofdtest.NotBefore, NotAfter: ofdtest.NotAfter}
			value := ofdtest.Value{Signer: ofdtest.NewRootCA(t, "CA").Issue(t, template), Time: f.Now()}
			page := pdfbuild.New(pdfbuild.Page{Lines: []string{"permit"}})
			return pdftest.Seal(t, page, pdftest.SignatureSpec{Value: value}).Data
		}

		province.AddAuthority(trusttest.AuthorityConfig{ID: "police-1", Code: police.Code, Types: types})
		province.NewAnchors[len(province.NewAnchors)-1].Name = "公安局"
		trusttest.Must(0, f.Publish(ctx, province.DraftList()))
		time.Sleep(5 * time.Second) // for the list to reach every node

		intact := signAs("公安局")
		ambiguous := signAs("示例签发机构") // the name of all other anchors
		altered := bytes.Replace(intact, []byte("MediaBox"), []byte("MediaBoy"), 1)
		for _, n := range f.Nodes() {
			for _, file := range [][]byte{intact, altered, ambiguous, signAs("nobody")} {
				trusttest.Must(n.Client.Verify(ctx, verdict.Request{Credential: string(file)}))
			}
		}

		time.Sleep(10 * time.Second)
		for token, want := range map[string][]uint64{operatorToken: {4}, police.Token: {4}, health.Token: nil} {
			var got []uint64
			for _, count := range trusttest.Must(nodes[0].Client.Refusals(ctx, token)).Counts {
				got = append(got, count.Last7Days)
			}

			if !slices.Equal(got, want) {
				t.Errorf("refusals = %v, want %v", got, want)
			}
		}

		// assertTask also checks that the doctor agrees with the console.
		assertTask := func(kind string, want bool) {
			t.Helper()
			time.Sleep(10 * time.Second)
			tasks := trusttest.Must(nodes[0].Client.Tasks(ctx, operatorToken)).Tasks
			if got := slices.ContainsFunc(tasks, func(a api.DueAction) bool { return a.Kind == kind }); got != want {
				t.Errorf("has a task of the kind %s = %t, want %t", kind, got, want)
			}

			consoleKinds, doctorKinds := map[string]bool{}, map[string]bool{}
			for _, task := range tasks {
				consoleKinds[task.Kind] = true
			}

			for _, finding := range runDoctor(ctx, nodes[0]).Findings {
				doctorKinds[finding.Check] = true
			}

			if !maps.Equal(consoleKinds, doctorKinds) {
				t.Errorf("the console has %v, but the doctor has %v", consoleKinds, doctorKinds)
			}
		}

		province.AddAuthority(trusttest.AuthorityConfig{ID: "health-2", Code: health.Code, Types: types})
		trusttest.Must(0, f.Publish(ctx, province.DraftList()))
		assertTask("refusals", present)

		province.AddAuthority(trusttest.AuthorityConfig{ID: "police-2", Code: police.Code, Types: types})
		trusttest.Must(0, f.Publish(ctx, province.DraftList()))
		assertTask("refusals", absent)
		assertTask("unknown", absent)

		trusttest.Must(0, nodes[2].Stop())
		time.Sleep(30 * time.Second)
		assertTask("unknown", present)
	})
}
