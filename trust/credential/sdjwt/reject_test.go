package sdjwt

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
)

// raw builds a token from JSON texts with a dummy signature.
func raw(header, payload string, disclosures ...string) string {
	token := enc(header) + "." + enc(payload) + "." + enc("0123456789012345678901234567890123456789012345678901234567890123") + "~"
	for _, d := range disclosures {
		token += enc(d) + "~"
	}
	return token
}

func enc(s string) string { return base64.RawURLEncoding.EncodeToString([]byte(s)) }

func digestOf(disclosure string) string { return SHA256.sum([]byte(enc(disclosure))) }

const plainHeader = `{"alg":"ES256","typ":"dc+sd-jwt"}`

func TestParseRejects(t *testing.T) {
	name, item := `["s","name","x"]`, `["s","x"]`
	inner := `["s","deep",1]`
	outer := fmt.Sprintf(`["s","up",{"_sd":["%s"]}]`, digestOf(inner))
	good := raw(plainHeader, fmt.Sprintf(`{"vct":"t","_sd":["%s","%s"]}`, digestOf(name), digestOf(outer)), name, outer, inner)
	if token, err := Parse([]byte(good)); err != nil || token.Disclosed != 3 {
		t.Fatalf("Parse of the good one = %v", err)
	}
	withBinding := func(kb string) string { return raw(plainHeader, `{"vct":"t"}`) + kb }
	many := raw(plainHeader, `{}`) + strings.Repeat("e30~", MaxDisclosures+1)
	for _, row := range []struct{ name, token string }{
		{"nothing", ""},
		{"no tilde", strings.TrimSuffix(raw(plainHeader, `{}`), "~")},
		{"a space before", " " + good},
		{"a line end after", good + "\n"},
		{"two parts", enc(plainHeader) + "." + enc(`{}`) + "~"},
		{"padding", enc(plainHeader) + "=." + enc(`{}`) + ".AA~"},
		{"standard base64", enc(plainHeader) + "." + enc(`{}`) + ".++//~"},
		{"unused bits set", enc(plainHeader) + "." + enc(`{}`) + ".AB~"},
		{"a line end inside", enc(plainHeader) + "." + enc(`{}`)[:2] + "\n" + enc(`{}`)[2:] + ".AA~"},
		{"no JSON", raw(`x`, `{}`)},
		{"header a list", raw(`[]`, `{}`)},
		{"payload a list", raw(plainHeader, `[]`)},
		{"a name twice", raw(plainHeader, `{"a":1,"a":2}`)},
		{"nested too deep", raw(plainHeader, `{"a":`+strings.Repeat("[", 40)+strings.Repeat("]", 40)+`}`)},
		{"alg none", raw(`{"alg":"none","typ":"dc+sd-jwt"}`, `{}`)},
		{"alg HS256", raw(`{"alg":"HS256"}`, `{}`)},
		{"alg missing", raw(`{"typ":"dc+sd-jwt"}`, `{}`)},
		{"alg a number", raw(`{"alg":1}`, `{}`)},
		{"crit", raw(`{"alg":"ES256","crit":["b64"],"b64":false}`, `{}`)},
		{"compressed", raw(`{"alg":"ES256","zip":"DEF"}`, `{}`)},
		{"x5c empty", raw(`{"alg":"ES256","x5c":[]}`, `{}`)},
		{"x5c of four", raw(`{"alg":"ES256","x5c":["AA==","AA==","AA==","AA=="]}`, `{}`)},
		{"x5c in base64url", raw(`{"alg":"ES256","x5c":["-_8"]}`, `{}`)},
		{"unknown hash", raw(plainHeader, `{"_sd_alg":"md5"}`)},
		{"_sd no list", raw(plainHeader, `{"_sd":"x"}`)},
		{"digest no text", raw(plainHeader, `{"_sd":[1]}`)},
		{"digest twice", raw(plainHeader, `{"_sd":["a","a"]}`)},
		{"digest twice at two levels", raw(plainHeader, `{"_sd":["a"],"b":{"_sd":["a"]}}`)},
		{"digest twice, shown", raw(plainHeader, fmt.Sprintf(`{"_sd":["%[1]s"],"b":[{"...":"%[1]s"}]}`, digestOf(name)), name)},
		{"disclosure of nothing", raw(plainHeader, `{}`, name)},
		{"disclosure twice", raw(plainHeader, fmt.Sprintf(`{"_sd":["%s"]}`, digestOf(name)), name, name)},
		{"inner without outer", raw(plainHeader, fmt.Sprintf(`{"_sd":["%s"]}`, digestOf(outer)), inner)},
		{"disclosure of one", raw(plainHeader, fmt.Sprintf(`{"_sd":["%s"]}`, digestOf(`["s"]`)), `["s"]`)},
		{"disclosure of four", raw(plainHeader, fmt.Sprintf(`{"_sd":["%s"]}`, digestOf(`["s","a",1,2]`)), `["s","a",1,2]`)},
		{"salt no text", raw(plainHeader, fmt.Sprintf(`{"_sd":["%s"]}`, digestOf(`[1,"a",1]`)), `[1,"a",1]`)},
		{"name no text", raw(plainHeader, fmt.Sprintf(`{"_sd":["%s"]}`, digestOf(`["s",1,1]`)), `["s",1,1]`)},
		{"name _sd", raw(plainHeader, fmt.Sprintf(`{"_sd":["%s"]}`, digestOf(`["s","_sd",[]]`)), `["s","_sd",[]]`)},
		{"name ...", raw(plainHeader, fmt.Sprintf(`{"_sd":["%s"]}`, digestOf(`["s","...","x"]`)), `["s","...","x"]`)},
		{"name _sd_alg at the top", raw(plainHeader, fmt.Sprintf(`{"_sd":["%s"]}`, digestOf(`["s","_sd_alg","sm3"]`)), `["s","_sd_alg","sm3"]`)},
		{"name that is there", raw(plainHeader, fmt.Sprintf(`{"name":"y","_sd":["%s"]}`, digestOf(name)), name)},
		{"item for a member", raw(plainHeader, fmt.Sprintf(`{"_sd":["%s"]}`, digestOf(item)), item)},
		{"member for an item", raw(plainHeader, fmt.Sprintf(`{"a":[{"...":"%s"}]}`, digestOf(name)), name)},
		{"hidden item with more", raw(plainHeader, `{"a":[{"...":"x","b":1}]}`)},
		{"... outside a list", raw(plainHeader, `{"a":{"...":"x"}}`)},
		{"cnf a private key", raw(plainHeader, `{"cnf":{"jwk":{"kty":"EC","crv":"SM2","x":"a","y":"b","d":"c"}}}`)},
		{"cnf no point", raw(plainHeader, `{"cnf":{"jwk":{"kty":"EC","crv":"P-256","x":"`+strings.Repeat("A", 43)+`","y":"`+strings.Repeat("A", 43)+`"}}}`)},
		{"cnf short", raw(plainHeader, `{"cnf":{"jwk":{"kty":"EC","crv":"SM2","x":"AA","y":"AA"}}}`)},
		{"binding no JWT", withBinding("x")},
		{"binding of another typ", withBinding(strings.TrimSuffix(raw(`{"alg":"SM2","typ":"JWT"}`, `{"iat":1,"aud":"a","nonce":"n"}`), "~"))},
		{"binding without nonce", withBinding(strings.TrimSuffix(raw(`{"alg":"SM2","typ":"kb+jwt"}`, `{"iat":1,"aud":"a"}`), "~"))},
		{"binding without iat", withBinding(strings.TrimSuffix(raw(`{"alg":"SM2","typ":"kb+jwt"}`, `{"aud":"a","nonce":"n"}`), "~"))},
		{"too many disclosures", many},
		{"too large", strings.Repeat("a", MaxSize+1)},
		{"a large JWT", raw(plainHeader, `{"a":"`+strings.Repeat("a", MaxJWT)+`"}`)},
		{"a truncated one", good[:len(good)/2]},
	} {
		token, err := Parse([]byte(row.token))
		if err == nil {
			t.Errorf("%s: Parse = %s, want a refusal", row.name, token.Claims.AppendTo(nil))
			continue
		}
		if _, ok := trust.AsRefusal(err); !ok {
			t.Errorf("%s: Parse = %v, want a refusal", row.name, err)
		}
	}
}

// Every supported hash works, and every JSON type round-trips.
func TestParseKinds(t *testing.T) {
	const shown = `["s", "data", {"none":null,"half":2.5,"less":-1,"yes":true,"empty":[],"list":[1,null,"é"]}]`
	for _, hash := range []HashName{SHA256, SHA384, SHA512, SHA3_256, SHA3_384, SHA3_512, SM3} {
		token, err := Parse([]byte(raw(plainHeader, fmt.Sprintf(`{"_sd_alg":"%s","_sd":["%s"]}`, hash, hash.sum([]byte(enc(shown)))), shown)))
		if err != nil {
			t.Errorf("%s: Parse = %v", hash, err)
			continue
		}
		const want = `{"data":{"none":null,"half":2.5,"less":-1,"yes":true,"empty":[],"list":[1,null,"é"]}}`
		if got := string(token.Claims.AppendTo(nil)); got != want {
			t.Errorf("%s: disclosed %s, want %s", hash, got, want)
		}
	}
}

func TestCredentialRejects(t *testing.T) {
	own := `"hutong":{"version":1,"anchor":"a","authority":"b","handle":"AQIDBAUGBwgJCgsMDQ4PEA"}`
	for _, row := range []struct {
		name, header, payload string
		disclosures           []string
		good                  bool
	}{
		{"a partner's", plainHeader, `{"vct":"https://example.org/t","iat":1.5e9}`, nil, true},
		{"older typ", `{"alg":"ES256","typ":"vc+sd-jwt"}`, `{"vct":"t"}`, nil, true},
		{"ours", plainHeader, `{"iss":"310000","vct":"urn:hutong:type:x","iat":1,` + own + `}`, nil, true},
		{"ours under the older typ", `{"alg":"SM2","typ":"vc+sd-jwt"}`, `{"iss":"310000","vct":"urn:hutong:type:x","iat":1,` + own + `}`, nil, false},
		{"no typ", `{"alg":"ES256"}`, `{"vct":"t"}`, nil, false},
		{"no vct", plainHeader, `{}`, nil, false},
		{"vct disclosed", plainHeader, `{"_sd":["` + digestOf(`["s","vct","t"]`) + `"]}`, []string{`["s","vct","t"]`}, false},
		{"exp disclosed", plainHeader, `{"vct":"t","_sd":["` + digestOf(`["s","exp",9]`) + `"]}`, []string{`["s","exp",9]`}, false},
		{"exp a text", plainHeader, `{"vct":"t","exp":"9"}`, nil, false},
		{"exp beyond 9999", plainHeader, `{"vct":"t","exp":1e300}`, nil, false},
		{"iat below zero", plainHeader, `{"vct":"t","iat":-1}`, nil, false},
		{"no province", plainHeader, `{"vct":"urn:hutong:type:x","iat":1,` + own + `}`, nil, false},
		{"type without prefix", plainHeader, `{"iss":"310000","vct":"x","iat":1,` + own + `}`, nil, false},
		{"ours without iat", plainHeader, `{"iss":"310000","vct":"urn:hutong:type:x",` + own + `}`, nil, false},
		{"version 2", plainHeader, `{"iss":"310000","vct":"urn:hutong:type:x","iat":1,"hutong":{"version":2,"anchor":"a","authority":"b","handle":"AQIDBAUGBwgJCgsMDQ4PEA"}}`, nil, false},
		{"one more member", plainHeader, `{"iss":"310000","vct":"urn:hutong:type:x","iat":1,"hutong":{"version":1,"anchor":"a","authority":"b","handle":"AQIDBAUGBwgJCgsMDQ4PEA","x":1}}`, nil, false},
		{"short handle", plainHeader, `{"iss":"310000","vct":"urn:hutong:type:x","iat":1,"hutong":{"version":1,"anchor":"a","authority":"b","handle":"AQID"}}`, nil, false},
		{"zero handle", plainHeader, `{"iss":"310000","vct":"urn:hutong:type:x","iat":1,"hutong":{"version":1,"anchor":"a","authority":"b","handle":"AAAAAAAAAAAAAAAAAAAAAA"}}`, nil, false},
		{"kid no key id", `{"alg":"SM2","typ":"dc+sd-jwt","kid":"k1"}`, `{"iss":"310000","vct":"urn:hutong:type:x","iat":1,` + own + `}`, nil, false},
		{"a partner's kid", `{"alg":"ES256","typ":"dc+sd-jwt","kid":"k1"}`, `{"vct":"t"}`, nil, true},
		{"too many claims", plainHeader, `{"vct":"t","a":[` + strings.Repeat("1,", maxFace) + `1]}`, nil, false},
		{"a long path", plainHeader, `{"vct":"t","` + strings.Repeat("a", maxPath) + `":{"b":1}}`, nil, false},
	} {
		token, err := Parse([]byte(raw(row.header, row.payload, row.disclosures...)))
		if err != nil {
			t.Errorf("%s: Parse = %v", row.name, err)
			continue
		}
		if _, err := token.Credential(); (err == nil) != row.good {
			t.Errorf("%s: Credential() = %v, want good: %v", row.name, err, row.good)
		}
	}
}

func FuzzParse(f *testing.F) {
	x := newFixture(f)
	f.Add(x.token)
	bound, err := Bind(x.token, "hall", "n", issued, x.holder)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(bound)
	f.Add([]byte(raw(plainHeader, `{"vct":"t","a":[{"...":"x"}],"cnf":{"kid":"k"}}`)))
	f.Fuzz(func(t *testing.T, data []byte) {
		token, err := Parse(data)
		if err != nil {
			if _, ok := trust.AsRefusal(err); !ok {
				t.Fatalf("Parse = %v, want a refusal", err)
			}
			return
		}
		if _, found := token.Claims.Member("_sd"); found {
			t.Fatal("_sd is left among the claims")
		}
		if token.Binding != nil {
			_ = token.CheckBinding(credential.Expected{Now: issued})
		}
		c, err := token.Credential()
		if err == nil && (c.Type == "" || c.Format != Format) {
			t.Fatalf("Credential() = %+v", c)
		}
	})
}
