package sdjwt

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/encoding/jws"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/trusttest/conformance"
)

type example struct {
	Name      string `json:"name"`
	File      string `json:"file"`
	Disclosed int    `json:"disclosures"`
	Withheld  int    `json:"digestsWithoutDisclosure"`
	Processed string `json:"processedFile"`
	Signature bool   `json:"issuerSignatureValid"`
	Typ       string `json:"typ"`
	Binding   *struct {
		Audience  string `json:"aud"`
		Issued    int64  `json:"iat"`
		Nonce     string `json:"nonce"`
		HashFits  bool   `json:"sdHashMatches"`
		Signature bool   `json:"signatureValid"`
	} `json:"keyBinding"`
	Expected string `json:"expected"`
}

// TestConformanceSDJWT parses every example, verifies the issuer's signature and the holder's proof, and compares the disclosed claims.
func TestConformanceSDJWT(t *testing.T) {
	root := filepath.Join(conformance.Dir(t), "sdjwt")
	if _, err := os.Stat(filepath.Join(root, "expected.json")); err != nil {
		t.Skipf("no SD-JWT examples: %v", err)
	}
	var expected struct {
		Examples []example `json:"examples"`
	}
	readFile(t, filepath.Join(root, "expected.json"), &expected)
	var keys map[string]json.RawMessage
	readFile(t, filepath.Join(root, "keys.json"), &keys)
	issuer := jwkOf(t, keys["issuer"])
	if len(expected.Examples) == 0 {
		t.Fatal("expected.json names no example")
	}
	readOthers(t, root)
	for _, e := range expected.Examples {
		t.Run(e.Name, func(t *testing.T) { checkExample(t, root, e, issuer) })
	}
}

// readOthers parses every token in the directory, including those without expected results. Rejections must give a reason.
func readOthers(t *testing.T, root string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(root, "*", "*.txt"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := Parse(bytes.TrimSpace(text)); err != nil {
			if _, rejected := trust.AsRefusal(err); !rejected {
				t.Errorf("%s: Parse = %v, want a trust.Refusal", file, err)
			}
			t.Logf("%s: %v", filepath.Base(filepath.Dir(file)), err)
		}
	}
}

func checkExample(t *testing.T, root string, e example, issuer *HolderKey) {
	text, err := os.ReadFile(filepath.Join(root, e.File))
	if err != nil {
		t.Fatal(err)
	}
	token, err := Parse(bytes.TrimSpace(text))
	if err != nil {
		if e.Expected != "valid" {
			return // an incomplete proof also makes Parse fail
		}
		t.Fatalf("Parse = %v, want %s", err, e.Expected)
	}
	if token.Typ != e.Typ || token.Disclosed != e.Disclosed || token.Withheld != e.Withheld {
		t.Errorf("typ %q, %d disclosed, %d withheld, want %q, %d, %d", token.Typ, token.Disclosed, token.Withheld, e.Typ, e.Disclosed, e.Withheld)
	}
	signed := token.Algorithm == issuer.Algorithm() && issuer.Verify(token.Message, token.Signature)
	if signed != e.Signature {
		t.Errorf("issuer's signature verifies: %v, want %v", signed, e.Signature)
	}
	if e.Processed != "" {
		var got, want any
		if err := json.Unmarshal(token.Claims.AppendTo(nil), &got); err != nil {
			t.Fatal(err)
		}
		readFile(t, filepath.Join(root, e.Processed), &want)
		if !reflect.DeepEqual(got, want) {
			t.Errorf("disclosed %s, want %v", token.Claims.AppendTo(nil), want)
		}
	}
	result := "valid"
	if e.Binding != nil {
		at := trust.Time(e.Binding.Issued).Add(time.Minute)
		if err := token.CheckBinding(credential.Expected{Now: at, Nonce: e.Binding.Nonce, Audience: e.Binding.Audience}); err != nil {
			result = "reject-key-binding"
		}
		if token.Binding.hashMatches != e.Binding.HashFits {
			t.Errorf("sd_hash fits: %v, want %v", token.Binding.hashMatches, e.Binding.HashFits)
		}
		if got := token.Holder.Verify(token.Binding.message, token.Binding.signature); got != e.Binding.Signature {
			t.Errorf("the holder's signature verifies: %v, want %v", got, e.Binding.Signature)
		}
	} else if token.Binding != nil {
		t.Error("a key binding was read where there is none")
	}
	if result != e.Expected {
		t.Errorf("result %s, want %s", result, e.Expected)
	}
}

func jwkOf(t *testing.T, raw json.RawMessage) *HolderKey {
	t.Helper()
	jwk, err := strictjson.ReadValue(raw)
	if err != nil {
		t.Fatal(err)
	}
	payload := jws.Object(jws.Member("cnf", jws.Object(jws.Member("jwk", jwk))))
	key, err := readHolder(&payload)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func readFile(t *testing.T, path string, v any) {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(data, v); err != nil {
		t.Fatalf("%s: %v", path, err)
	}
}
