package national_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"slices"
	"sync"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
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

func newProvedKey(n int, role national.Role, code trust.Province) national.Key {
	return must(national.NewKey(testKey(n), role, code))
}

var rootDER = sync.OnceValue(func() []byte {
	return must(certs.CreateSelfSigned(rand.Reader, certs.Template{
		CommonName: "test root",
		IsCA:       true,
		NotBefore:  start - 1000*day,
		NotAfter:   start + 9000*day,
	}, testKey(99)))
})

// newProvince returns an admitted province whose list keys are keys n and n+1 (threshold 2), whose
// head key is n+2.
func newProvince(code trust.Province, n int) national.Province {
	return national.Province{
		Code:   code,
		NameZH: "上海市",
		NameEN: "Shanghai",
		Status: national.Admitted,
		Since:  start - 100*day,
		ListKeys: []national.Key{
			newProvedKey(n, national.RoleList, code),
			newProvedKey(n+1, national.RoleList, code),
		},
		ListThreshold: 2,
		HeadKeys:      []national.Key{newProvedKey(n+2, national.RoleHead, code)},
		Epoch:         1,
		Algorithms:    []string{"SM2"},
		Types:         []string{"*"},
		Peers:         []national.Peer{{ID: "12D3KooW" + string(code), Addrs: []string{"/dns4/node.example/tcp/4001"}}},
	}
}

// newFirstList returns a valid first list with the provinces 310000, 330000 and 820000. The
// coordinator has the keys 0, 1 and 2, with a threshold of 2.
func newFirstList() *national.List {
	macao := newProvince("820000", 30)
	macao.NameZH = "澳门特别行政区"
	macao.NameEN = "Macao"
	return &national.List{
		Version:    1,
		Sequence:   1,
		Issued:     start,
		NextUpdate: start + 30*day,
		Operator:   "国家政务服务平台",
		Keys: []national.Key{newProvedKey(0, national.RoleNational, ""), newProvedKey(1, national.RoleNational, ""),
			newProvedKey(2, national.RoleNational, "")},
		Threshold: 2,
		Roots:     [][]byte{rootDER()},
		Provinces: []national.Province{newProvince("310000", 10), newProvince("330000", 20), macao},
		Policy:    national.DefaultPolicy(),
	}
}

// newSuccessor returns a valid list that follows prev, for a test to change.
func newSuccessor(prev *national.Document) *national.List {
	l := prev.List
	l.Provinces = slices.Clone(l.Provinces)
	l.Keys = slices.Clone(l.Keys)
	l.Sequence++
	l.Previous = prev.Digest
	l.Issued += day
	l.NextUpdate += day
	return &l
}

// signWithQuorum signs l with two of the three coordinator keys and parses the result.
func signWithQuorum(t testing.TB, l *national.List) *national.Document {
	t.Helper()
	return signWithKeys(t, l, 0, 1)
}

func unsignedDocument(t testing.TB, l *national.List) *national.Document {
	t.Helper()

	return signWithKeys(t, l)
}

// signWithKeys signs l with the given keys and parses the result.
func signWithKeys(t testing.TB, l *national.List, signers ...int) *national.Document {
	t.Helper()
	var private []*sm2sig.PrivateKey
	for _, n := range signers {
		private = append(private, testKey(n))
	}

	raw, err := l.Sign(private...)
	if err != nil {
		t.Fatalf("Sign() = %v, want no error", err)
	}

	d, err := national.Read(raw)
	if err != nil {
		t.Fatalf("Read(what Sign returned) = %v, want no error", err)
	}

	if !bytes.Equal(d.Raw, raw) {
		t.Fatal("Read().Raw differs from the input")
	}

	if d.Digest != sm3.Sum(must(dsse.Parse(raw, national.MaxBytes)).Payload) {
		t.Fatalf("Read().Digest = %s, want the digest of the payload", d.Digest)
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
