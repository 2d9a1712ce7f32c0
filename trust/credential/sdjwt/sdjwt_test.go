package sdjwt

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/jws"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

const issued = trust.Time(1795305600)

// A fixture is a credential with its keys. Keys and salts are drawn from a fixed seed.
type fixture struct {
	issuer, holder *sm2sig.PrivateKey
	token          []byte
	contents       Contents
}

func newFixture(t testing.TB) *fixture {
	t.Helper()
	random := rand.NewChaCha8([32]byte{1})
	f := &fixture{}
	var err error
	if f.issuer, err = sm2sig.Generate(random); err != nil {
		t.Fatal(err)
	}
	if f.holder, err = sm2sig.Generate(random); err != nil {
		t.Fatal(err)
	}
	f.contents = Contents{
		Province: "310000", Anchor: "sh-gongan", Type: "11100000000013127D001", Authority: "11310000002420011X",
		Handle: [16]byte{1, 2, 3}, Issued: issued, Expires: issued + 86400, Holder: HolderSM2(f.holder.Public()),
		Chain: [][]byte{{0x30, 1, 0}},
		Open:  []strictjson.Member{jws.Member("level", jws.Text("A"))},
		Hidden: []strictjson.Member{
			jws.Member("name", jws.Text("样本")), jws.Member("born", jws.Text("2000-01-01")),
			jws.Member("address", jws.Object(jws.Member("city", jws.Text("上海")), jws.Member("street", jws.Text("南京路")))),
		},
	}
	if f.token, err = Issue(random, f.contents, f.issuer); err != nil {
		t.Fatal(err)
	}
	return f
}

func TestIssuePresentBind(t *testing.T) {
	f := newFixture(t)
	shown, err := Present(f.token, "address", "name")
	if err != nil {
		t.Fatal(err)
	}
	bound, err := Bind(shown, "https://hall.example", "n-1", issued+60, f.holder)
	if err != nil {
		t.Fatal(err)
	}
	token, err := Parse(bound)
	if err != nil {
		t.Fatal(err)
	}
	if token.Disclosed != 2 || token.Withheld != 1 || token.Hash != SM3 {
		t.Errorf("%d disclosed, %d withheld under %s, want 2, 1, sm3", token.Disclosed, token.Withheld, token.Hash)
	}
	if !f.issuer.Public().VerifyRaw(token.Message, token.Signature) {
		t.Error("the issuer's signature does not verify")
	}
	c, err := token.Credential()
	if err != nil {
		t.Fatal(err)
	}
	want := f.contents
	if c.Province != want.Province || c.Anchor != want.Anchor || c.Type != want.Type || c.Authority != want.Authority ||
		!bytes.Equal(c.Handle, want.Handle[:]) || c.Issued != want.Issued || c.Expires != want.Expires || c.Algorithm != "SM2" {
		t.Errorf("Credential() = %+v, want what was issued", c)
	}
	id := f.issuer.Public().ID()
	if c.KIDRule != credential.KIDKey || !bytes.Equal(c.KID, id[:]) {
		t.Errorf("KID %x, want %x", c.KID, id)
	}
	face := map[string]string{}
	for _, claim := range c.Face {
		face[claim.Name] = claim.Value
	}
	if len(face) != 4 || face["level"] != "A" || face["name"] != "样本" || face["address.city"] != "上海" || face["address.street"] != "南京路" {
		t.Errorf("face = %v, want level, name, address.city, address.street and nothing else", face)
	}
}

func TestCheckBinding(t *testing.T) {
	f := newFixture(t)
	shown, _ := Present(f.token, "name")
	more, _ := Present(f.token, "name", "born")
	good, err := Bind(shown, "hall", "n-1", issued+60, f.holder)
	if err != nil {
		t.Fatal(err)
	}
	asked := credential.Expected{Now: issued + 90, Nonce: "n-1", Audience: "hall"}
	moved := append(bytes.Clone(more), good[len(shown):]...)
	stripped := append(bytes.Clone(f.token[:bytes.IndexByte(f.token, '~')+1]), good[len(shown):]...)
	thief, err := sm2sig.Generate(rand.NewChaCha8([32]byte{9}))
	if err != nil {
		t.Fatal(err)
	}
	forged := forge(t, shown, thief)
	unbound := f.contents
	unbound.Holder = nil
	free, err := Issue(rand.NewChaCha8([32]byte{2}), unbound, f.issuer)
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range []struct {
		name  string
		token []byte
		asked credential.Expected
		want  error
	}{
		{"as asked", good, asked, nil},
		{"nothing compared", good, credential.Expected{Now: issued + 60}, nil},
		{"no proof", shown, asked, credential.ErrBindingAbsent},
		{"other nonce", good, credential.Expected{Now: issued + 90, Nonce: "n-2", Audience: "hall"}, credential.ErrBindingNonce},
		{"other audience", good, credential.Expected{Now: issued + 90, Nonce: "n-1", Audience: "bank"}, credential.ErrBindingAudience},
		{"too old", good, credential.Expected{Now: issued + 361, Nonce: "n-1", Audience: "hall"}, credential.ErrBindingTime},
		{"from the future", good, credential.Expected{Now: issued, Nonce: "n-1", Audience: "hall"}, credential.ErrBindingTime},
		{"more shown than bound", moved, asked, credential.ErrBindingHash},
		{"less shown than bound", stripped, asked, credential.ErrBindingHash},
		{"another key", forged, asked, credential.ErrBindingSignature},
		{"bound to nobody", append(bytes.Clone(free), good[len(shown):]...), asked, credential.ErrNotBound},
	} {
		token, err := Parse(row.token)
		if err != nil {
			t.Errorf("%s: Parse = %v", row.name, err)
			continue
		}
		if err := token.CheckBinding(row.asked); !errors.Is(err, row.want) {
			t.Errorf("%s: CheckBinding = %v, want %v", row.name, err, row.want)
		}
	}
}

// forge makes a proof with a key that is not the holder's.
func forge(t *testing.T, shown []byte, key *sm2sig.PrivateKey) []byte {
	t.Helper()
	proof, err := jws.Sign(
		jws.Object(jws.Member("alg", jws.Text("SM2")), jws.Member("typ", jws.Text(bindingType))),
		jws.Object(jws.Member("iat", jws.Number(issued+60)), jws.Member("aud", jws.Text("hall")), jws.Member("nonce", jws.Text("n-1")), jws.Member("sd_hash", jws.Text(SM3.sum(shown)))), key.SignRaw)
	if err != nil {
		t.Fatal(err)
	}
	return append(bytes.Clone(shown), proof...)
}

func TestPresentAndBindReject(t *testing.T) {
	f := newFixture(t)
	if _, err := Present(f.token, "salary"); !errors.Is(err, ErrNoDisclosure) {
		t.Errorf("Present(salary) = %v, want ErrNoDisclosure", err)
	}
	if _, err := Bind(f.token, "hall", "n", issued, f.issuer); err == nil {
		t.Error("Bind took a key that is not the credential's")
	}
	bound, err := Bind(f.token, "hall", "n", issued, f.holder)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Bind(bound, "hall", "n", issued, f.holder); err == nil {
		t.Error("Bind bound a presentation twice")
	}
}

func TestIssueRejects(t *testing.T) {
	f := newFixture(t)
	for name, change := range map[string]func(*Contents){
		"no province":         func(c *Contents) { c.Province = "" },
		"no anchor":           func(c *Contents) { c.Anchor = "" },
		"no handle":           func(c *Contents) { c.Handle = [16]byte{} },
		"no time of issue":    func(c *Contents) { c.Issued = 0 },
		"a space in the type": func(c *Contents) { c.Type = "a b" },
		"iss hidden":          func(c *Contents) { c.Hidden = []strictjson.Member{jws.Member("iss", jws.Text("320000"))} },
		"status hidden":       func(c *Contents) { c.Hidden = []strictjson.Member{jws.Member("status", jws.Text("x"))} },
		"a name twice":        func(c *Contents) { c.Hidden = []strictjson.Member{jws.Member("level", jws.Text("B"))} },
		"a reserved name":     func(c *Contents) { c.Hidden = []strictjson.Member{jws.Member("_sd", jws.Text("x"))} },
	} {
		contents := f.contents
		change(&contents)
		if token, err := Issue(rand.NewChaCha8([32]byte{3}), contents, f.issuer); err == nil {
			t.Errorf("%s: Issue = %s, want an error", name, token)
		}
	}
}

// Flipping any bit breaks parsing or the issuer's signature.
func TestEveryBitFlipped(t *testing.T) {
	f := newFixture(t)
	key := f.issuer.Public()
	shown, err := Present(f.token, "name")
	if err != nil {
		t.Fatal(err)
	}
	step := 1
	if testing.Short() {
		step = 7
	}
	for bit := 0; bit < len(shown)*8; bit += step {
		changed := bytes.Clone(shown)
		changed[bit/8] ^= 1 << (bit % 8)
		token, err := Parse(changed)
		if err != nil || !key.VerifyRaw(token.Message, token.Signature) {
			continue
		}
		if _, err := token.Credential(); err == nil {
			t.Errorf("bit %d flipped (%q): still good", bit, strings.ToValidUTF8(string(changed[max(0, bit/8-8):bit/8+8]), "?"))
		}
	}
}
