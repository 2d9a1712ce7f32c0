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

// A countingProvince has ten anchors, which are all national roots, and a cache that holds only
// one. It counts how often an anchor is parsed.
type countingProvince struct {
	*registry.Province
	payload    io.ReaderAt
	parseCount int
}

func (c *countingProvince) ReadAt(p []byte, offset int64) (int, error) {
	c.parseCount++
	return c.payload.ReadAt(p, offset)
}

func newSelfSigned(serial, keyIndex int, ca bool, crls ...string) *certs.Certificate {
	t := certs.Template{
		CommonName:   "office",
		IsCA:         ca,
		Serial:       []byte{byte(serial + 1)},
		NotBefore:    start,
		NotAfter:     start + day,
		CRLAddresses: crls,
	}
	return must(certs.Parse(must(certs.CreateSelfSigned(rand.Reader, t, testKey(keyIndex)))))
}

func newCountingProvince(t *testing.T, fill func(i int, a *list.Anchor)) *countingProvince {
	l := newFirstList()
	e := newNationalEntry()
	l.Anchors = nil
	var roots []*certs.Certificate
	for i := range 10 {
		l.Anchors = append(l.Anchors, newAnchor(fmt.Sprint("a", i), nil))
		fill(i, &l.Anchors[i])
		roots = append(roots, must(certs.Parse(l.Anchors[i].Certificate)))
	}

	d := signWithQuorum(t, l)
	c := new(countingProvince)
	source := sourceOf(d.Raw)
	source.Cache = list.NewCache(1)
	envelope, _ := d.Envelope()
	c.payload = bytes.NewReader(envelope.Payload)
	source.Payload = c

	c.Province = &registry.Province{
		List: list.NewIndexed(source, d.Summary(), new(list.ComputeFindings(d, e, roots)), roots),
	}
	registry.NewView(registry.View{Provinces: map[trust.Province]*registry.Province{"": c.Province}})
	if c.List.AcceptedCount != 10 {
		t.Fatalf("refused: %v", c.List.Refusals())
	}

	c.List.CAs()
	c.parseCount = 0
	return c
}

// A search must not parse more anchors than CountCandidateAnchors reports. Otherwise a province
// could evade the limit on candidates and make a different province's credentials too costly to
// verify. Each hostile list has ten anchors that repeat the victim's key: either as CAs, or behind
// a first anchor with a different key whose index entry collides with it.
func TestCountCoversWhatASearchParses(t *testing.T) {
	const victimKey, otherKey = 15, 16

	victim := newSelfSigned(0, victimKey, asEndEntity).KeyID()
	search := registry.AnchorSearch{Credential: &credential.Credential{KID: victim[:]}}
	behindCollision := newCountingProvince(t, func(i int, a *list.Anchor) {
		key := victimKey
		if i == 0 {
			key = otherKey
		}

		a.Certificate = newSelfSigned(i, key, asEndEntity).Raw
	})

	behindCollision.List.AddCollidingTerm(0, list.ByKey(victim[:]))
	asCAs := newCountingProvince(t, func(i int, a *list.Anchor) {
		a.Certificate = newSelfSigned(i, victimKey, asCA).Raw
		a.Roles = []list.Role{list.RoleCA}
		a.StatusCoverage = list.Coverage{Kind: list.CoverageNone}
		a.CredentialTypes = nil
		a.Formats = nil
	})

	for name, c := range map[string]*countingProvince{"behind a collision": behindCollision, "as CAs": asCAs} {
		counted := c.CountCandidateAnchors(search)
		_ = slices.Collect(c.CandidateAnchors(search))
		if c.parseCount > counted {
			t.Errorf("the key is listed %s: %d anchors were parsed, but %d counted", name, c.parseCount, counted)
		}
	}
}

// Anybody can make a certificate that names one of the addresses that all anchors of a CA share.
// Repeating the lookup for it must not parse all ten anchors again.
func TestPartitionOfParsesTheAnchorsOnce(t *testing.T) {
	const anchorKey, strangerKey, strangerSerial = 15, 16, 20

	both := sampleAddresses[:2]
	c := newCountingProvince(t, func(i int, a *list.Anchor) {
		a.Certificate = newSelfSigned(i, anchorKey, asEndEntity, both...).Raw
		a.CRLs = both
	})

	stranger := newSelfSigned(strangerSerial, strangerKey, asEndEntity, both[0])
	c.CRLPartitionOf(stranger)
	c.parseCount = 0
	if p := c.CRLPartitionOf(stranger); p == nil || c.parseCount > 1 {
		t.Errorf("the second CRLPartitionOf() = %v after parsing %d anchors, want a partition after at most one",
			p, c.parseCount)
	}
}
