package list_test

import (
	"crypto/rand"
	"errors"
	"slices"
	"sync"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

const day = trust.Time(24 * 60 * 60)

var start = must(trust.ParseTime("2026-11-22T08:00:00Z"))

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}

	return v
}

// testKey returns the n-th key of this test run.
func testKey(n int) *sm2sig.PrivateKey {
	keysMu.Lock()
	defer keysMu.Unlock()

	for len(keys) <= n {
		keys = append(keys, must(sm2sig.Generate(nil)))
	}

	return keys[n]
}

var (
	keysMu sync.Mutex
	keys   []*sm2sig.PrivateKey
)

// Keys 0 and 1 are the province's list keys, 10 the national root's, 11 the provincial CA's, 12 a
// CA below it, 13 an end entity below that, 14 another root's, 20 and above status keys.
type pki struct{ root, ca, sub, leaf, stranger []byte }

var testPKI = sync.OnceValue(func() (x pki) {
	issue := func(name, code string, ca bool, n int, issuer []byte, by int) []byte {
		t := certs.Template{
			CommonName:       name,
			OrganizationCode: code,
			IsCA:             ca,
			PathLen:          -1,
			NotBefore:        start - 100*day,
			NotAfter:         start + 1000*day,
		}
		if issuer == nil {
			return must(certs.CreateSelfSigned(rand.Reader, t, testKey(n)))
		}

		return must(certs.Issue(rand.Reader, t, testKey(n).Public(), must(certs.Parse(issuer)), testKey(by)))
	}

	x.root = issue("root", "", asCA, 10, nil, 0)
	x.ca = issue("provincial CA", "", asCA, 11, x.root, 10)
	x.sub = issue("CA below", "", asCA, 12, x.ca, 11)
	x.leaf = issue("an authority", "11310000MB0000000A", asEndEntity, 13, x.sub, 12)
	x.stranger = issue("another root", "", asCA, 14, nil, 0)
	return x
})

// The kinds of test certificate.
const (
	asCA        = true
	asEndEntity = false
)

func rootCert() *certs.Certificate { return must(certs.Parse(testPKI().root)) }

func newNationalEntry() *national.Province {
	return &national.Province{
		Code:   "310000",
		NameZH: "上海市",
		NameEN: "Shanghai",
		Status: national.Admitted,
		Since:  start - 100*day,
		ListKeys: []national.Key{must(national.NewKey(testKey(0), national.RoleList, "310000")),
			must(national.NewKey(testKey(1), national.RoleList, "310000"))},
		ListThreshold: 2,
		Epoch:         1,
		Algorithms:    []string{"SM2"},
		Types:         []string{"111*", "seal"},
	}
}

func newAnchor(id string, certificate []byte) list.Anchor {
	return list.Anchor{
		ID:              id,
		Name:            "上海市公安局",
		Authority:       "11310000MB0000000A",
		Roles:           []list.Role{list.RoleIssuer},
		Certificate:     certificate,
		CredentialTypes: []string{"11100001"},
		Formats:         []string{"HT1"},
		Status:          list.Granted,
		Since:           start - 50*day,
		StatusSigner:    list.SignerSelf,
		StatusCoverage:  list.Coverage{Kind: list.CoverageLog, Since: start - 50*day},
	}
}

// newFirstList returns a valid first list of 310000 with three anchors: a CA, a subordinate CA and
// an end entity.
func newFirstList() *list.List {
	x := testPKI()
	l := &list.List{
		Version:            1,
		Province:           "310000",
		Epoch:              1,
		Number:             1,
		Issued:             start,
		NextUpdate:         start + 7*day,
		Anchors:            []list.Anchor{newAnchor("ca", x.ca), newAnchor("ca.sub", x.sub), newAnchor("leaf", x.leaf)},
		OperatorStatusKeys: []list.StatusKey{{Key: testKey(20).Public()}},
		SupplyPoints:       []string{"https://trust.example/310000"},
		Peers:              []national.Peer{{ID: "12D3KooWA", Addrs: []string{"/dns4/node.example/tcp/4001"}}},
	}
	l.Anchors[0].Subjects = []string{"11310000MB0000000B", "91310000XX"}
	l.Anchors[2].StatusKeys = []list.StatusKey{
		{Key: testKey(21).Public(), Until: new(uint64(100))},
		{Key: testKey(22).Public(), From: 100},
	}
	return l
}

func newSuccessor(prev *list.Document) *list.List {
	l := prev.List
	l.Anchors = slices.Clone(l.Anchors)
	l.Number++
	l.Previous = prev.Digest
	l.Issued += day
	l.NextUpdate += day
	return &l
}

// signWithQuorum signs l with both list keys of the province and parses the result.
func signWithQuorum(t testing.TB, l *list.List) *list.Document {
	t.Helper()
	return signWithKeys(t, l, 0, 1)
}

func unsignedDocument(t testing.TB, l *list.List) *list.Document {
	t.Helper()

	return signWithKeys(t, l)
}

func signWithKeys(t testing.TB, l *list.List, signers ...int) *list.Document {
	t.Helper()
	var private []*sm2sig.PrivateKey
	for _, n := range signers {
		private = append(private, testKey(n))
	}

	raw, err := l.Sign(private...)
	if err != nil {
		t.Fatalf("Sign() = %v, want no error", err)
	}

	d, err := list.Read(raw)
	if err != nil {
		t.Fatalf("Read(what Sign returned) = %v, want no error", err)
	}

	return d
}

// refusalCode returns the refusal's code, "" for nil and "error" for other errors.
func refusalCode(err error) trust.RefusalCode {
	var refusal *trust.Refusal
	switch {
	case err == nil:
		return ""
	case errors.As(err, &refusal):
		return refusal.Code
	}

	return "error"
}
