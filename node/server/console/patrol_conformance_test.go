//go:build e2e

package console_test

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/conformance"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A patrolCorpus holds a request for every file of the conformance data, and anchors for the
// signers that the data names.
type patrolCorpus struct {
	requests map[string]verdict.Request
	anchors  map[string]list.Anchor // by ID
}

func readPatrolCorpus(t *testing.T) *patrolCorpus {
	c := &patrolCorpus{requests: map[string]verdict.Request{}, anchors: map[string]list.Anchor{}}
	data := os.DirFS(conformance.Dir(t))
	err := fs.WalkDir(data, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}

		content, err := fs.ReadFile(data, name)
		c.add(name, string(content))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}

	return c
}

// add asks about a credential at its time of issue, and lists its signer.
func (c *patrolCorpus) add(name, text string) {
	c.requests[name] = verdict.Request{Credential: text}
	read, err := formats.Read(text, nil)
	if err != nil {
		return
	}

	c.requests[name] = verdict.Request{Credential: text, ValidAt: read.IssuedAt}
	if read.Signer == nil {
		return
	}

	a := trusttest.BareAnchor(read.Signer.Digest().String(), read.Signer.Raw)
	a.Formats = []string{read.Format}
	c.anchors[a.ID] = a
}

// start starts a node whose province lists the signers of the corpus. They are single signers,
// because the data lacks their CAs.
func (c *patrolCorpus) start(t *testing.T) *nodetest.Node {
	own := nodetest.ClusterPlan{
		Province: "310000",
		Configure: func(c *config.Config) {
			c.API.Rate.PerSecond = 10_000
			c.API.Rate.Burst = 10_000
		},
	}

	plan := nodetest.Plan{Clusters: []nodetest.ClusterPlan{own}}
	for _, a := range c.anchors {
		plan.Roots = append(plan.Roots, a.Certificate)
	}

	f := browsertest.Start(t, plan)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	l := f.Provinces[own.Province].DraftList()
	for _, id := range slices.Sorted(maps.Keys(c.anchors)) {
		l.Anchors = append(l.Anchors, c.anchors[id])
	}

	if err := f.Publish(ctx, l); err != nil {
		t.Fatal(err)
	}

	if err := f.WaitForLists(ctx, f.Nodes()[0]); err != nil {
		t.Fatal(err)
	}

	return f.Nodes()[0]
}

// patrolAskNode sends the bare bytes, as the page does.
func patrolAskNode(t *testing.T, n *nodetest.Node, r verdict.Request) (v *verdict.Verdict) {
	address := "http://" + n.APIAddress() + "/v1/verify?" + api.VerifyURLQuery(r)
	response := trusttest.Must(http.Post(address, formats.UnknownType, strings.NewReader(r.Credential)))
	defer response.Body.Close()

	if err := json.NewDecoder(response.Body).Decode(&v); err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("POST /v1/verify: %s, %v", response.Status, err)
	}

	return v
}

// patrolComparable returns the parts of v that depend neither on the status step nor on the moment
// of the request.
func patrolComparable(v *verdict.Verdict) verdict.Verdict {
	reasons := slices.DeleteFunc(slices.Clone(v.Reasons), func(r verdict.Reason) bool {
		return r.Step == verdict.StepStatus
	})

	checks := slices.DeleteFunc(slices.Clone(v.Checks), func(c verdict.Check) bool {
		return c.Step == verdict.StepStatus
	})

	return verdict.Verdict{Credential: v.Credential, Issuer: v.Issuer, Checks: checks, Reasons: reasons}
}

// TestPatrolEqualsNode gives every file of the conformance data to a node and to the WebAssembly in
// the browser.
func TestPatrolEqualsNode(t *testing.T) {
	browsertest.Require(t)
	corpus := readPatrolCorpus(t)
	n := corpus.start(t)
	p := openPatrol(t, browsertest.URL(n, "patrol.html"))
	p.WaitText("button", "下载到本机")
	p.save("下载到本机")

	// by format
	read := map[string]int{}
	signed := map[string]int{}
	for name, request := range corpus.requests {
		online := patrolAskNode(t, n, request)
		offline := new(verdict.Verdict)
		p.Eval(fmt.Sprintf(`import("/console/patrol/pack.js").then((pack) =>
			pack.judge(new Blob([Uint8Array.from(atob(%q), (c) => c.charCodeAt(0))]), { validAt: %d }))`,
			base64.StdEncoding.EncodeToString([]byte(request.Credential)), int64(online.ValidAt)), offline)
		if got, want := patrolComparable(offline), patrolComparable(online); !reflect.DeepEqual(got, want) {
			t.Errorf("%s:\noffline %s\n   node %s",
				name, trusttest.Must(json.Marshal(offline)), trusttest.Must(json.Marshal(online)))
		}

		if offline.Result != online.Result && offline.Result != verdict.Indeterminate {
			t.Errorf("%s: %s offline, %s at the node", name, offline.Result, online.Result)
		}

		if online.Credential != nil {
			read[online.Credential.Format]++
		}

		if online.Issuer != nil {
			signed[online.Credential.Format]++
		}
	}

	t.Logf("%d files; credentials: %v; through all steps: %v", len(corpus.requests), read, signed)
	if len(read) == 0 || len(signed) < len(read) {
		t.Error("a format never got past its signature, so the later steps were not compared")
	}
}
