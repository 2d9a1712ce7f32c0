package list_test

import (
	crand "crypto/rand"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A randomList is a generated trust list. Its names, keys and addresses come from small sets, so
// that they occur in every combination.
type randomList struct {
	*rand.Rand
	doc          *list.Document
	entry        *national.Province
	roots        []*certs.Certificate
	cas          []issuer
	certificates []*certs.Certificate // all that were made, listed or not
}

type issuer struct {
	*certs.Certificate
	key int
}

var (
	sampleCodes     = []string{"11310000MB0000000A", "11310000MB0000000B", "11310000MB0000000C", "11330000MB0000000D"}
	sampleAddresses = []string{
		"http://crl.example/a.crl",
		"http://crl.example/b.crl",
		"http://crl.example/c.crl",
		"ldap://crl.example/cn=a,o=ca",
	}
	sampleTypes = []string{"11100001", "11100002", "11100003", "11100001", "11100002", "11100003", "99900001"}
)

func oneOf[T any](s *randomList, all ...T) T { return all[s.IntN(len(all))] }

func someOf[T any](s *randomList, all ...T) []T {
	return slices.DeleteFunc(slices.Clone(all), func(T) bool { return s.IntN(3) > 0 })
}

// issueCert makes a certificate for a key. by may be nil. One in eight has a wrong signature.
func (s *randomList) issueCert(name string, ca bool, keyIndex int, by *issuer) *certs.Certificate {
	t := certs.Template{
		CommonName: name,
		IsCA:       ca,
		PathLen:    oneOf(s, -1, -1, -1, 0),
		NotBefore:  start - 100*day,
		NotAfter:   start + oneOf[trust.Time](s, -50, 10, 20, 500)*day,
	}
	if !ca {
		t.OrganizationCode = oneOf(s, append(sampleCodes, "")...)
		t.CRLAddresses = someOf(s, sampleAddresses...)
	}

	t.Serial = []byte{byte(1 + s.IntN(40))}
	var der []byte
	if by == nil {
		der = must(certs.CreateSelfSigned(crand.Reader, t, testKey(keyIndex)))
	} else {
		unconstrained := *by.Certificate // it ignores its own path length
		unconstrained.PathLen = -1
		der = must(certs.Issue(crand.Reader, t, testKey(keyIndex).Public(), &unconstrained, testKey(by.key)))
		if s.IntN(8) == 0 {
			der[len(der)-1]++
		}
	}

	c := must(certs.Parse(der))
	s.certificates = append(s.certificates, c)
	if ca {
		s.cas = append(s.cas, issuer{c, keyIndex})
	}

	return c
}

func newRandomListWithSeed(t testing.TB, seed uint64) *randomList {
	s := &randomList{Rand: rand.New(rand.NewPCG(seed, 0)), entry: newNationalEntry()}
	s.roots = []*certs.Certificate{
		s.issueCert("root", asCA, 10, nil),
		s.issueCert("single signer", asEndEntity, 11, nil),
		s.issueCert(oneOf(s, "root", "other"), asCA, 12, nil),
	}
	for range 5 { // renewals, new keys and cross-certificates
		s.issueCert(oneOf(s, "CA 1", "CA 2"), asCA, oneOf(s, 13, 13, 14), new(oneOf(s, s.cas...)))
	}

	for range 30 {
		s.issueCert(oneOf(s, "office 1", "office 2"), asEndEntity, 15+s.IntN(8), new(oneOf(s, s.cas...)))
	}

	l := newFirstList()
	l.Anchors = nil
	listed := slices.Concat(s.certificates[:len(s.certificates)-4], someOf(s, s.certificates[:12]...))
	s.Shuffle(len(listed), func(i, j int) { listed[i], listed[j] = listed[j], listed[i] })
	for i, c := range listed {
		l.Anchors = append(l.Anchors, s.randomAnchor(fmt.Sprintf("a%02d", i), c))
	}

	s.doc = signWithQuorum(t, l)
	return s
}

func (s *randomList) randomAnchor(id string, c *certs.Certificate) list.Anchor {
	a := newAnchor(id, oneOf(s, append(slices.Repeat([][]byte{c.Raw}, 20), []byte("no certificate"))...))
	a.Name = oneOf(s, "office 1", "bureau")
	a.Authority = oneOf(s, append(sampleCodes, sampleCodes[:3]...)...)
	a.Roles = oneOf(s, a.Roles, a.Roles, []list.Role{list.RoleSealMaker}, []list.Role{
		list.RoleIssuer,
		list.RoleTimestamp,
	})
	a.CredentialTypes = []string{oneOf(s, sampleTypes...)}
	a.Formats = someOf(s, "HT1", "OFD")
	a.Status = oneOf(s, list.Granted, list.Granted, list.Withdrawn)
	a.Since = start - oneOf[trust.Time](s, 50, 5)*day
	if s.IntN(2) == 0 {
		a.CRLs = someOf(s, sampleAddresses...)
	}

	switch none := (list.Coverage{Kind: list.CoverageNone}); {
	case c.IsCA && s.IntN(3) == 0:
		a.Roles = []list.Role{list.RoleCA}
		a.CredentialTypes = nil
		a.Formats = nil
		a.StatusCoverage = none
	case c.IsCA || s.IntN(20) == 0:
		a.Subjects = someOf(
			s,
			append(sampleCodes, c.SubjectDigest().String(), oneOf(s, s.certificates...).SubjectDigest().String())...,
		)
		a.Subjects = slices.Compact(a.Subjects)
	case s.IntN(5) == 0:
		a.StatusCoverage = none
	}

	return a
}
