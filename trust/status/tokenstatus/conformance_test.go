package tokenstatus

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/jws"
	"github.com/hutong-project/hutong/trust/trusttest/conformance"
)

// A vector is a list of the draft with its expected statuses.
type vector struct {
	Name    string
	Bits    int
	Size    int
	Lst     string
	CBOR    string      `json:"cborHex"`
	SHA256  string      `json:"byteArraySha256"`
	Entries [][2]uint64 // index, value; all others are 0
}

// TestConformanceStatusLists reads the lists and signed tokens of the draft, in both forms.
func TestConformanceStatusLists(t *testing.T) {
	root := filepath.Join(conformance.Dir(t), "statuslist")
	files, err := filepath.Glob(filepath.Join(root, "bits*.json"))
	if err != nil || len(files) == 0 {
		t.Skipf("no status lists in %s: %v", root, err)
	}
	lists := map[string]*List{}
	for _, file := range files {
		var v vector
		readJSON(t, file, &v)
		lists[v.Name] = checkVector(t, &v)
	}
	checkTokens(t, filepath.Join(root, "tokens.json"), lists)
}

func checkVector(t *testing.T, v *vector) *List {
	t.Helper()
	packed, err := jws.Decode([]byte(v.Lst), "lst")
	if err != nil {
		t.Fatalf("%s: %v", v.Name, err)
	}
	var inCBOR listCWT
	if err := strictCBOR.Unmarshal(fromHex(t, v.CBOR), &inCBOR); err != nil || inCBOR.Bits != v.Bits {
		t.Errorf("%s in CBOR: %d bits, %v, want %d", v.Name, inCBOR.Bits, err, v.Bits)
	}
	var l *List
	for form, packed := range map[string][]byte{"JSON": packed, "CBOR": inCBOR.Compressed} {
		data, err := decompress(packed)
		if err != nil {
			t.Fatalf("%s in %s: %v", v.Name, form, err)
		}
		if sum := sha256.Sum256(data); hex.EncodeToString(sum[:]) != v.SHA256 {
			t.Errorf("%s in %s unpacks to bytes with the digest %x, want %s", v.Name, form, sum, v.SHA256)
		}
		l = &List{Bits: v.Bits, Packed: data}
	}
	if l.Len() < v.Size {
		t.Fatalf("%s has %d statuses, want %d", v.Name, l.Len(), v.Size)
	}
	want := map[uint64]uint64{}
	for _, e := range v.Entries {
		want[e[0]] = e[1]
	}
	for i := range uint64(v.Size) {
		if got, err := l.At(i); err != nil || uint64(got) != want[i] {
			t.Fatalf("%s: At(%d) = %d, %v, want %d", v.Name, i, got, err, want[i])
		}
	}
	return l
}

func checkTokens(t *testing.T, file string, lists map[string]*List) {
	t.Helper()
	var tokens struct {
		Key struct{ X, Y string } `json:"issuerKeyJwk"`
		JWT struct {
			Compact, List string
			Payload       struct {
				Sub           string
				Iat, Exp, TTL int64
			}
		} `json:"statusListJwt"`
		CWT struct{ Hex, List string } `json:"statusListCwt"`
	}
	readJSON(t, file, &tokens)
	x, errX := jws.Decode([]byte(tokens.Key.X), "x")
	y, errY := jws.Decode([]byte(tokens.Key.Y), "y")
	key, err := ecdsa.ParseUncompressedPublicKey(elliptic.P256(), slices.Concat([]byte{4}, x, y))
	if err := errors.Join(errX, errY, err); err != nil {
		t.Fatal(err)
	}
	claims := tokens.JWT.Payload
	for form, token := range map[string]struct {
		raw  []byte
		list string
	}{"JWT": {[]byte(tokens.JWT.Compact), tokens.JWT.List}, "CWT": {fromHex(t, tokens.CWT.Hex), tokens.CWT.List}} {
		got, err := Parse(token.raw)
		if err != nil {
			t.Errorf("Parse(the %s) = %v, want a list", form, err)
			continue
		}
		if !got.SameStatuses(lists[token.list]) {
			t.Errorf("the %s says other statuses than %s", form, token.list)
		}
		if got.Address != claims.Sub || got.Issued != trust.Time(claims.Iat) || got.Expires != trust.Time(claims.Exp) || got.TTL != time.Duration(claims.TTL)*time.Second {
			t.Errorf("the %s is of %s from %s until %s, ttl %s, want %+v", form, got.Address, got.Issued, got.Expires, got.TTL, claims)
		}
		digest, signature := sha256.Sum256(got.Message), got.Signature
		if !ecdsa.Verify(key, digest[:], new(big.Int).SetBytes(signature[:32]), new(big.Int).SetBytes(signature[32:])) {
			t.Errorf("the signature of the %s does not verify over Message", form)
		}
	}
}

func fromHex(t *testing.T, text string) []byte {
	t.Helper()
	b, err := hex.DecodeString(strings.TrimSpace(text))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func readJSON(t *testing.T, file string, v any) {
	t.Helper()
	raw, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(raw, v)
	}
	if err != nil {
		t.Fatalf("%s: %v", file, err)
	}
}
