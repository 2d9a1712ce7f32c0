package list_test

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A crowd is a list of ten anchors, which are all national roots, with room for one. It counts how
// often one is parsed.
type crowd struct {
	*registry.Province
	payload io.ReaderAt
	parsed  int
}

func (c *crowd) ReadAt(p []byte, offset int64) (int, error) {
	c.parsed++
	return c.payload.ReadAt(p, offset)
}

func selfSigned(serial, n int, ca bool, crls ...string) *certs.Certificate {
	t := certs.Template{
		CommonName:   "office",
		IsCA:         ca,
		Serial:       []byte{byte(serial + 1)},
		NotBefore:    start,
		NotAfter:     start + day,
		CRLAddresses: crls,
	}
	return must(certs.Parse(must(certs.CreateSelfSigned(rand.Reader, t, key(n)))))
}

func newCrowd(t *testing.T, fill func(i int, a *list.Anchor)) *crowd {
	l := list1()
	e := entry()
	l.Anchors = nil
	var roots []*certs.Certificate
	for i := range 10 {
		l.Anchors = append(l.Anchors, anchor(fmt.Sprint("a", i), nil))
		fill(i, &l.Anchors[i])
		roots = append(roots, must(certs.Parse(l.Anchors[i].Certificate)))
	}

	d := signed(t, l, 0, 1)
	c := new(crowd)
	source := reading(d.Raw)
	source.Cache = list.NewCache(1)
	source.StorePayload = func(payload []byte) io.ReaderAt {
		c.payload = bytes.NewReader(payload)
		return c
	}

	c.Province = &registry.Province{
		List: list.NewIndexed(source, d.Summary(), new(list.ComputeFindings(d, e, roots)), roots),
	}
	registry.NewView(registry.View{Provinces: map[trust.Province]*registry.Province{"": c.Province}})
	if c.List.AcceptedCount != 10 {
		t.Fatalf("refused: %v", c.List.Refusals())
	}

	c.List.CAs()
	c.parsed = 0
	return c
}

// A province must not get past the limit on candidates, with which it could make another's
// credentials too costly.
func TestCountCoversWhatASearchParses(t *testing.T) {
	victim := selfSigned(0, 15, false).KeyID()
	search := registry.AnchorSearch{Credential: &credential.Credential{KID: victim[:]}}
	behindCollision := newCrowd(t, func(i int, a *list.Anchor) {
		a.Certificate = selfSigned(i, 16-min(i, 1), false).Raw
	})

	behindCollision.List.Collide(0, list.ByKey(victim[:]))
	asCAs := newCrowd(t, func(i int, a *list.Anchor) {
		a.Certificate = selfSigned(i, 15, true).Raw
		a.Roles = []list.Role{list.RoleCA}
		a.StatusCoverage = list.Coverage{Kind: list.CoverageNone}
		a.CredentialTypes = nil
		a.Formats = nil
	})

	for name, c := range map[string]*crowd{"behind a collision": behindCollision, "as CAs": asCAs} {
		counted := c.CountCandidateAnchors(search)
		_ = slices.Collect(c.CandidateAnchors(search))
		if c.parsed > counted {
			t.Errorf("the key is listed %s: %d anchors were parsed, but %d counted", name, c.parsed, counted)
		}
	}
}

// Anybody can make a certificate that names one of the addresses that all anchors of a CA share.
func TestPartitionOfParsesTheAnchorsOnce(t *testing.T) {
	both := sampleAddresses[:2]
	c := newCrowd(t, func(i int, a *list.Anchor) {
		a.Certificate = selfSigned(i, 15, false, both...).Raw
		a.CRLs = both
	})

	stranger := selfSigned(20, 16, false, both[0])
	c.CRLPartitionOf(stranger)
	c.parsed = 0
	if p := c.CRLPartitionOf(stranger); p == nil || c.parsed > 1 {
		t.Errorf("the second CRLPartitionOf() = %v after parsing %d anchors, want a partition after at most one",
			p, c.parsed)
	}
}
