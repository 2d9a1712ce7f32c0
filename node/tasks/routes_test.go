package tasks_test

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	home = trust.Province("310000")

	doctorPath  = "/v1/tasks/enrolment"
	officerPath = "/v1/authority/tasks"
)

var twoAuthorities = []trusttest.AuthorityConfig{
	{ID: "police", Types: []string{"licence"}},
	{ID: "health", Types: []string{"licence"}},
}

// get decodes the first node's response into result, and returns its status.
func get(t *testing.T, f *nodetest.Federation, path, token string, result any) int {
	t.Helper()
	url := f.Clusters[0].Nodes[0].URL() + path
	request := trusttest.Must(http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil))
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}

	response := trusttest.Must(f.HTTP.Do(request))
	defer response.Body.Close()

	if err := json.NewDecoder(response.Body).Decode(result); err != nil {
		t.Fatalf("GET %s: %s, %v", path, response.Status, err)
	}

	return response.StatusCode
}

func assertTaskKinds(t *testing.T, f *nodetest.Federation, path, token string, want ...string) {
	t.Helper()
	var page api.TaskList
	if status := get(t, f, path, token, &page); status != http.StatusOK {
		t.Fatalf("GET %s = %d, want 200", path, status)
	}

	var got []string
	for _, task := range page.Tasks {
		got = append(got, task.Kind)
	}

	if !slices.Equal(got, want) {
		t.Errorf("%s has the tasks %v, want %v", path, got, want)
	}
}

func TestOperatorSeesTheTasksOfAllNodes(t *testing.T) {
	t.Parallel()
	plan := nodetest.Plan{Clusters: []nodetest.ClusterPlan{{Province: home, NodeCount: 3, Authorities: twoAuthorities}}}
	nodetest.Run(t, plan, func(t *testing.T, ctx context.Context, f *nodetest.Federation) {
		nodes := f.Clusters[0].Nodes
		token := trusttest.Must(nodes[0].AddOperator("engineer"))
		nodesByKind := func() map[string][]string {
			found := map[string][]string{}
			for _, task := range trusttest.Must(nodes[0].Client.Tasks(ctx, token)).Tasks {
				found[task.Kind] = task.Nodes
			}

			return found
		}

		found := nodesByKind()
		if at, ok := found["backup"]; !ok || at != nil {
			t.Errorf("tasks = %v, want backup without the names of nodes, because all have it", found)
		}

		for _, kind := range []string{"unknown", "offices-limited", "trial-root"} {
			if _, ok := found[kind]; ok {
				t.Errorf("a healthy cluster has the task %s", kind)
			}
		}

		trusttest.Must(0, nodes[2].Stop())
		time.Sleep(10 * time.Second)
		if got := nodesByKind()["backup"]; len(got) != 2 {
			t.Errorf("with a stopped node, backup names %v, want the two other nodes", got)
		}

		if got := trusttest.Must(nodes[0].Client.Refusals(ctx, token)).Missing; len(got) != 1 {
			t.Errorf("the refusals are missing the counts of %v, want those of the stopped node", got)
		}

		assertTaskKinds(t, f, doctorPath, "", "unknown")
	})
}

func TestOperatorLooksUpAnAuthority(t *testing.T) {
	t.Parallel()
	plan := nodetest.Plan{Clusters: []nodetest.ClusterPlan{{
		Province:    home,
		Authorities: twoAuthorities,
		Configure:   func(c *config.Config) { c.Records.Off = true },
	}}}
	nodetest.Run(t, plan, func(t *testing.T, _ context.Context, f *nodetest.Federation) {
		token := trusttest.Must(f.Clusters[0].Nodes[0].AddOperator("engineer"))
		var detail api.AuthorityDetail
		get(t, f, "/v1/authorities/"+f.Provinces[home].Authorities[0].Code, token, &detail)
		if len(detail.Certificates) != 1 || detail.Certificates[0].Anchor != "police" {
			t.Errorf("certificates = %v, want only that of police", detail.Certificates)
		}

		if detail.Name == "" {
			t.Error("the authority has no name")
		}

		if len(detail.Accounts) != 1 {
			t.Errorf("accounts = %v, want only that of police", detail.Accounts)
		}

		if !detail.Refusals.Off {
			t.Error("the refusals are not marked as unknown, although records.off is set")
		}

		path := "/v1/authorities/" + trusttest.AuthorityCode(home, 9)
		if status := get(t, f, path, token, new(api.Problem)); status != http.StatusNotFound {
			t.Errorf("GET %s = %d, want 404", path, status)
		}
	})
}

func TestPeerThatOnlyTheNationalListHasIsATask(t *testing.T) {
	t.Parallel()
	plan := nodetest.Plan{Clusters: []nodetest.ClusterPlan{{Province: home}}}
	nodetest.Run(t, plan, func(t *testing.T, ctx context.Context, f *nodetest.Federation) {
		publishPeers := func(peers []national.Peer) {
			draft := f.Provinces[home].DraftList()
			draft.Peers = peers
			trusttest.Must(0, f.Publish(ctx, draft))
			time.Sleep(time.Second)
		}

		admittedPeers := f.Provinces[home].Entry.Peers
		newPeer := national.Peer{ID: "12D3KooWReplacement", Addrs: []string{"/ip4/127.0.0.9/tcp/7200"}}
		publishPeers(append(slices.Clone(admittedPeers), newPeer))
		assertTaskKinds(t, f, doctorPath, "")

		publishPeers([]national.Peer{newPeer})
		assertTaskKinds(t, f, doctorPath, "", "former-peer")
	})
}

func TestTasksBeforeTheFirstTrustList(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		plan := nodetest.Plan{Clusters: []nodetest.ClusterPlan{{Province: home, Authorities: twoAuthorities}}}
		f := nodetest.StartForTest(t, ctx, plan)
		assertTaskKinds(t, f, doctorPath, "")
		assertTaskKinds(t, f, officerPath, f.Provinces[home].Authorities[0].Token, "province")
	})
}

func TestExpiringSealIsATaskOfItsOwnAuthority(t *testing.T) {
	t.Parallel()
	plan := nodetest.Plan{Clusters: []nodetest.ClusterPlan{{Province: home, Authorities: twoAuthorities}}}
	nodetest.Run(t, plan, func(t *testing.T, ctx context.Context, f *nodetest.Federation) {
		province := f.Provinces[home]
		police, health := province.Authorities[0], province.Authorities[1]
		addSeal := func(id string, expiresAt trust.Time) {
			template := certs.Template{
				CommonName:       id,
				OrganizationCode: police.Code,
				NotBefore:        f.Now() - 300*trusttest.Day,
				NotAfter:         expiresAt,
			}
			anchor := trusttest.Anchor(id, police.Code, province.CA.Certify(template, trusttest.NewKey().Public()))
			anchor.CredentialTypes = []string{id}
			anchor.StatusSigner = list.SignerOperator
			province.NewAnchors = append(province.NewAnchors, anchor)
		}

		addSeal("expiring", f.Now()+10*trusttest.Day)
		addSeal("retired", f.Now().Add(time.Minute-list.ExpiredReportPeriod))
		trusttest.Must(0, f.Publish(ctx, province.DraftList()))
		time.Sleep(time.Second)
		assertTaskKinds(t, f, doctorPath, "", "seals")
		assertTaskKinds(t, f, officerPath, police.Token, "seals", "seals")
		assertTaskKinds(t, f, officerPath, health.Token)

		// By now, the older seal counts as listed only for its earlier licences.
		time.Sleep(time.Minute)
		assertTaskKinds(t, f, officerPath, police.Token, "seals")
	})
}

func TestStartOfListingIsATaskUntilItArrives(t *testing.T) {
	t.Parallel()
	plan := nodetest.Plan{Clusters: []nodetest.ClusterPlan{{Province: home, Authorities: twoAuthorities}}}
	nodetest.Run(t, plan, func(t *testing.T, ctx context.Context, f *nodetest.Federation) {
		province := f.Provinces[home]
		police, health := province.Authorities[0], province.Authorities[1]
		startsAt := f.Now().Add(time.Minute)
		draft := province.DraftList()
		for i := range draft.Anchors {
			if draft.Anchors[i].Authority == police.Code {
				draft.Anchors[i].StatusCoverage.PositiveSince = startsAt
			}
		}

		trusttest.Must(0, f.Publish(ctx, draft))
		time.Sleep(time.Second)
		assertTaskKinds(t, f, officerPath, police.Token, "listing")
		assertTaskKinds(t, f, officerPath, health.Token)

		var detail api.AuthorityDetail
		token := trusttest.Must(f.Clusters[0].Nodes[0].AddOperator("engineer"))
		get(t, f, "/v1/authorities/"+police.Code, token, &detail)
		if detail.PositiveSince != startsAt {
			t.Errorf("PositiveSince = %s, want %s", detail.PositiveSince, startsAt)
		}

		time.Sleep(time.Minute)
		assertTaskKinds(t, f, officerPath, police.Token)
	})
}

func TestOfficersSeeOnlyTheirOwnRefusals(t *testing.T) {
	t.Parallel()
	plan := nodetest.Plan{Clusters: []nodetest.ClusterPlan{{Province: home, Authorities: twoAuthorities}}}
	nodetest.Run(t, plan, func(t *testing.T, ctx context.Context, f *nodetest.Federation) {
		node := f.Clusters[0].Nodes[0]
		province := f.Provinces[home]
		police, health := province.Authorities[0], province.Authorities[1]
		province.AddAuthority(trusttest.AuthorityConfig{ID: "police-2", Code: police.Code, Types: police.Types})
		province.NewAnchors[len(province.NewAnchors)-1].Name = "公安局"
		trusttest.Must(0, f.Publish(ctx, province.DraftList()))
		time.Sleep(5 * time.Second)

		// The signer has the name of the police, but is not listed.
		template := certs.Template{CommonName: "公安局", NotBefore: ofdtest.NotBefore, NotAfter: ofdtest.NotAfter}
		value := ofdtest.Value{Signer: ofdtest.NewRootCA(t, "CA").Issue(t, template), Time: f.Now()}
		page := pdfbuild.New(pdfbuild.Page{Lines: []string{"permit"}})
		file := pdftest.Seal(t, page, pdftest.SignatureSpec{Value: value}).Data
		trusttest.Must(node.Client.Verify(ctx, verdict.Request{Credential: string(file)}))
		time.Sleep(10 * time.Second)

		assertTaskKinds(t, f, officerPath, police.Token, "refusals")
		assertTaskKinds(t, f, officerPath, health.Token)
		operatorToken := trusttest.Must(node.AddOperator("engineer"))
		if got := trusttest.Must(node.Client.Refusals(ctx, operatorToken)).Counts; len(got) != 1 {
			t.Errorf("the operator sees the refusals %v, want those of the police", got)
		}
	})
}
