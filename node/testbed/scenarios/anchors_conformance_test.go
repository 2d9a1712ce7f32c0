//go:build integration

package scenarios_test

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/conformance"
	"github.com/hutong-project/hutong/trust/verdict"
)

// observer is a province without certificates of its own: it learns everything over libp2p.
const observer = trust.Province("100000")

// maxGenuineProvinces is how many provinces get a cluster. TestConformanceGenuineAnchors of
// trust/registry/list looks at all.
const maxGenuineProvinces = 6

// genuineCerts is the content of the directory of genuine certificates.
type genuineCerts struct {
	root      *certs.Certificate
	provinces map[trust.Province][]*certs.Certificate // CA certificates under root
	foreign   []*certs.Certificate                    // certificates under other roots
}

// readGenuineCerts reads the conformance data. The root is the certificate that the others chain
// to.
func readGenuineCerts(t *testing.T) *genuineCerts {
	t.Helper()
	dir := filepath.Join(conformance.Dir(t), "certs")
	text, err := os.ReadFile(filepath.Join(dir, "expected.json"))
	if err != nil {
		t.Fatalf("no genuine certificates: %v", err)
	}

	var expected struct {
		Certs []struct {
			File         string
			ProvinceCode trust.Province
			ChainsTo     string
			Result       string
		}
	}
	if err := json.Unmarshal(text, &expected); err != nil {
		t.Fatalf("reading expected.json: %v", err)
	}

	g := &genuineCerts{provinces: map[trust.Province][]*certs.Certificate{}}
	known := map[trust.Digest]bool{}
	for _, e := range expected.Certs {
		c := readPEM(t, filepath.Join(dir, e.File))[0]
		known[c.Digest()] = true
		switch {
		case e.File == e.ChainsTo && g.root == nil:
			g.root = c
		case e.ProvinceCode.Valid() && e.ChainsTo != "" && e.Result == "valid" && c.IsCA:
			if _, known := g.provinces[e.ProvinceCode]; !known && len(g.provinces) == maxGenuineProvinces {
				t.Logf("%s is left out: each province is a cluster", e.File)
				continue
			}

			g.provinces[e.ProvinceCode] = append(g.provinces[e.ProvinceCode], c)
		}
	}

	if g.root == nil || len(g.provinces) == 0 {
		t.Fatalf("%s names no root with provincial certificates under it", dir)
	}

	g.foreign = findForeignCerts(t, dir, known, g.root)
	return g
}

// findForeignCerts returns every SM2 certificate below dir that is not under root, each once, and one
// made here, so that there is always one.
func findForeignCerts(
	t *testing.T,
	dir string,
	seen map[trust.Digest]bool,
	root *certs.Certificate,
) []*certs.Certificate {
	t.Helper()
	stranger := trusttest.NewWorld(trusttest.Config{}).Root
	below := stranger.NewSubordinate("另一根下的认证中心")
	foreign := []*certs.Certificate{below.Certificate}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if ext := filepath.Ext(path); err != nil || d.IsDir() || (ext != ".pem" && ext != ".crt") {
			return err
		}

		for _, c := range readPEM(t, path) {
			algorithm, ok := c.Algorithm()
			_, err := certs.NewPool([]*certs.Certificate{root}, nil).FindPath(c, certs.PathOptions{}, nil)
			if err == nil || seen[c.Digest()] || !ok || algorithm != certs.SM2 {
				continue
			}

			seen[c.Digest()] = true
			foreign = append(foreign, c)
		}

		return nil
	})
	if err != nil {
		t.Fatal(err)
	}

	return foreign
}

func readPEM(t *testing.T, path string) []*certs.Certificate {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	all, err := certs.ParsePEM(text)
	if err != nil {
		t.Fatalf("reading %s: %v", path, err)
	}

	return all
}

// Ids of the anchors in a list of genuine certificates, before a number.
const (
	namedAnchor       = "named"   // a genuine CA with one subject
	subjectlessAnchor = "silent"  // a genuine CA with empty subjects
	foreignAnchor     = "foreign" // under another root
)

const genuineType = "licence"

// anchors returns those of one province: each genuine CA twice, and every foreign certificate.
func (g *genuineCerts) anchors(code trust.Province, subject string) []list.Anchor {
	var anchors []list.Anchor
	addAnchor := func(id string, i int, c *certs.Certificate, subjects ...string) {
		a := trusttest.BareAnchor(fmt.Sprintf("%s-%03d", id, i), c.Raw)
		a.CredentialTypes = []string{genuineType}
		a.Formats = []string{qrcode.FormatHT1}
		a.Subjects = append(a.Subjects, subjects...)
		anchors = append(anchors, a)
	}

	for i, c := range g.provinces[code] {
		addAnchor(namedAnchor, i, c, subject)
		addAnchor(subjectlessAnchor, i, c)
	}

	for i, c := range g.foreign {
		addAnchor(foreignAnchor, i, c)
	}

	slices.SortFunc(anchors, func(a, b list.Anchor) int { return cmp.Compare(a.ID, b.ID) })
	return anchors
}

// TestConformanceGenuineAnchors publishes trust lists of genuine provincial CA certificates under
// the genuine national root. Every node must accept them, and refuse certificates under other
// roots.
func TestConformanceGenuineAnchors(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		g := readGenuineCerts(t)
		plan := nodetest.Plan{Roots: [][]byte{g.root.Raw}, Clusters: []nodetest.ClusterPlan{{Province: observer}}}
		for code := range g.provinces {
			plan.Clusters = append(plan.Clusters, nodetest.ClusterPlan{Province: code})
		}

		f := nodetest.StartForTest(t, ctx, plan)
		for code := range g.provinces {
			province := f.Provinces[code]
			l := province.DraftList()
			l.Anchors = g.anchors(code, subjectOf(t, code))
			if err := f.Publish(ctx, l); err != nil {
				t.Fatalf("a list with %d foreign certificates is taken, so that the rest counts: %v",
					len(g.foreign), err)
			}
		}

		var first []api.ProvinceState
		for _, c := range f.Clusters {
			n := c.Nodes[0]
			if err := f.WaitForLists(ctx, n); err != nil {
				t.Fatal(err)
			}

			pictures := g.assertOnlyForeignAnchorsRefused(t, ctx, n)
			if first == nil {
				first = pictures
			}

			if !reflect.DeepEqual(pictures, first) {
				t.Errorf("%s shows\n%+v, want what %s shows\n%+v", n.Name, pictures, f.Clusters[0].Nodes[0].Name, first)
			}
		}

		for code, cas := range g.provinces {
			for i := range cas {
				assertSelfSignedIssuerInDoubt(t, ctx, f.Clusters[0].Nodes[0], code, i)
			}
		}

		t.Logf("%d provinces, %d certificates under other roots", len(g.provinces), len(g.foreign))
	})
}

func subjectOf(t *testing.T, code trust.Province) string {
	t.Helper()
	subject, err := identifier.MakeUSCC("11", string(code), "00000001")
	if err != nil {
		t.Fatal(err)
	}

	return string(subject)
}

// assertOnlyForeignAnchorsRefused checks a node's view of each province with genuine anchors, and
// returns the part that all nodes must agree on.
func (g *genuineCerts) assertOnlyForeignAnchorsRefused(
	t *testing.T,
	ctx context.Context,
	n *nodetest.Node,
) []api.ProvinceState {
	t.Helper()
	state, err := n.Client.Node(ctx)
	if err != nil {
		t.Fatal(err)
	}

	var pictures []api.ProvinceState
	for _, p := range state.Provinces {
		cas, ours := g.provinces[p.Province]
		if !ours {
			continue
		}

		if p.Anchors != 2*len(cas) {
			t.Errorf("%s at %s: Anchors = %v, want %v", p.Province, n.Name, p.Anchors, 2*len(cas))
		}

		if len(p.RefusedAnchors) != len(g.foreign) {
			t.Errorf("%s at %s: len(RefusedAnchors) = %d, want %d",
				p.Province, n.Name, len(p.RefusedAnchors), len(g.foreign))
		}

		for _, r := range p.RefusedAnchors {
			if r.Code != string(trust.NotChained) {
				t.Errorf("anchor %s of %s at %s: Code = %s, want %s",
					r.ID, p.Province, n.Name, r.Code, trust.NotChained)
			}

			if r.ID[:len(foreignAnchor)] != foreignAnchor {
				t.Errorf("anchor %s of %s at %s: refused, although it is under the national root",
					r.ID, p.Province, n.Name)
			}

			if r.Detail == "" {
				t.Errorf("anchor %s of %s at %s: Detail is empty", r.ID, p.Province, n.Name)
			}
		}

		pictures = append(pictures, api.ProvinceState{
			Province:        p.Province,
			TrustList:       p.TrustList,
			TrustListDigest: p.TrustListDigest,
			Anchors:         p.Anchors,
			RefusedAnchors:  p.RefusedAnchors,
		})
	}

	return pictures
}

// assertSelfSignedIssuerInDoubt verifies two codes that carry their signer's certificate. The anchor with a subject
// checks it against the genuine CA, which did not issue it. The anchor without subjects does not
// consider it at all.
func assertSelfSignedIssuerInDoubt(t *testing.T, ctx context.Context, n *nodetest.Node, code trust.Province, i int) {
	t.Helper()
	key, err := sm2sig.Generate(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}

	now := trust.TimeOf(time.Now())
	subject := subjectOf(t, code)
	der, err := certs.CreateSelfSigned(rand.Reader, certs.Template{
		CommonName:       "签发机构",
		OrganizationCode: subject,
		NotBefore:        now.Add(-time.Hour),
		NotAfter:         now.Add(time.Hour),
	}, key)
	if err != nil {
		t.Fatal(err)
	}

	for anchor, want := range map[string]verdict.Finding{
		namedAnchor:       verdict.IssuerInDoubt,
		subjectlessAnchor: verdict.IssuerInDoubt,
	} {
		c := qrcode.Claims{
			Province:  code,
			Anchor:    fmt.Sprintf("%s-%03d", anchor, i),
			Type:      genuineType,
			Authority: subject,
			IssuedAt:  now,
		}
		_, _ = rand.Read(c.Handle[:])
		text, err := qrcode.Encode(c, key, [][]byte{der})
		if err != nil {
			t.Fatal(err)
		}

		v, err := n.Client.Verify(ctx, verdict.Request{Credential: text})
		if err != nil {
			t.Fatal(err)
		}

		if v.Result != verdict.Indeterminate || !v.HasFinding(want) {
			t.Errorf("Verify() of a code under anchor %s of %s = %s, want indeterminate %s", c.Anchor, code, describeVerdict(v), want)
		}
	}
}
