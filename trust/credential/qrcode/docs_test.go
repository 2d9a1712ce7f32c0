package qrcode

import (
	"bytes"
	"encoding/hex"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/qrcode/qrcodetest"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

var update = flag.Bool("update", false, "write a new example into docs/formats/qrcode.md, under a new key")

var documentPath = filepath.Join("..", "..", "..", "docs", "formats", "qrcode.md")

// exampleBlock matches the fenced block of "name: value" lines. Indented lines continue a value.
var exampleBlock = regexp.MustCompile("(?s)```example\n(.*?)```")

// TestDocumentedExample checks each layer of the specification's example against this package.
func TestDocumentedExample(t *testing.T) {
	document, err := os.ReadFile(documentPath)
	if err != nil {
		t.Fatal(err)
	}

	if *update {
		block := "```example\n" + generateExample(t) + "```"
		document = exampleBlock.ReplaceAllLiteral(document, []byte(block))
		if err := os.WriteFile(documentPath, document, 0o644); err != nil {
			t.Fatal(err)
		}
	}

	match := exampleBlock.FindSubmatch(document)
	if match == nil {
		t.Fatalf("no example in %s", documentPath)
	}

	example := parseExample(t, string(match[1]))
	exampleBytes := func(name string) []byte {
		t.Helper()
		data, err := hex.DecodeString(example[name])
		if err != nil || len(data) == 0 {
			t.Fatalf("the example's %s: %v", name, err)
		}

		return data
	}

	assertEqual := func(what string, got, want []byte) {
		t.Helper()
		if !bytes.Equal(got, want) {
			t.Errorf("the example's %s = %x, want %x", what, want, got)
		}
	}

	key, err := sm2sig.ParsePublicKey(exampleBytes("public key"))
	if err != nil {
		t.Fatal(err)
	}

	c, err := Decode(example["text"])
	if err != nil {
		t.Fatal(err)
	}

	if !key.VerifyRaw(exampleBytes("Sig_structure"), exampleBytes("signature")) {
		t.Error("the example's signature does not verify")
	}

	id := key.ID()
	assertEqual("key id", id[:], exampleBytes("key id"))
	assertEqual("kid", c.KID, id[:KIDSize])
	assertEqual("Sig_structure", c.Message, exampleBytes("Sig_structure"))
	assertEqual("signature", c.Signature, exampleBytes("signature"))
	assertEqual("digest", c.Digest[:], exampleBytes("digest"))
	packed, err := qrcodetest.FromBase45(example["text"][4:])
	if err != nil {
		t.Fatal(err)
	}

	assertEqual("zlib stream", packed, exampleBytes("zlib stream"))
	cose, err := qrcodetest.Unpack(example["text"])
	if err != nil {
		t.Fatal(err)
	}

	assertEqual("COSE_Sign1", cose, exampleBytes("COSE_Sign1"))
	claims := licenceClaims()
	payload, err := deterministicCBOR.Marshal(claims.payload())
	if err != nil {
		t.Fatal(err)
	}

	assertEqual("payload", payload, exampleBytes("payload"))
	if !bytes.Contains(cose, exampleBytes("protected header")) {
		t.Error("the example's COSE_Sign1 does not contain its protected header")
	}

	if !bytes.Contains(cose, payload) {
		t.Error("the example's COSE_Sign1 does not contain its payload")
	}

	if !reflect.DeepEqual(c.Fields, claims.Fields) {
		t.Errorf("Fields = %+v, want %+v", c.Fields, claims.Fields)
	}

	if c.Anchor != claims.Anchor {
		t.Errorf("Anchor = %v, want %v", c.Anchor, claims.Anchor)
	}

	if c.ExpiresAt != claims.ExpiresAt {
		t.Errorf("ExpiresAt = %v, want %v", c.ExpiresAt, claims.ExpiresAt)
	}

	for _, value := range []string{string(claims.Province), claims.Anchor, claims.Type, claims.Authority,
		claims.Fields[0].Name, claims.Fields[0].Value, claims.IssuedAt.String(), claims.ExpiresAt.String()} {
		if !strings.Contains(string(document), value) {
			t.Errorf("the document does not tell the example's %q", value)
		}
	}
}

// TestDocumentedLimits finds each limit in the document.
func TestDocumentedLimits(t *testing.T) {
	document, err := os.ReadFile(documentPath)
	if err != nil {
		t.Fatal(err)
	}

	for _, want := range []string{
		fmt.Sprintf("%d bytes of text", MaxTextSize), fmt.Sprintf("%d bytes decompressed", MaxInflatedSize),
		fmt.Sprintf("%d characters", MaxPrintableLen), fmt.Sprintf("1 to %d bytes of DER", MaxCertificateSize),
		fmt.Sprintf("at most %d pairs", MaxFields), fmt.Sprintf("%d hours", int(MaxPresentationLifetime.Hours())),
		MediaTypeHT1, fmt.Sprint(AlgorithmSM2),
	} {
		if !strings.Contains(string(document), want) {
			t.Errorf("%s does not say %q", documentPath, want)
		}
	}

	for _, stage := range []Stage{
		StageSize, StagePayload, StagePrefix, StageBase45, StageCompression, StageCOSE, StageClaims,
	} {
		if !strings.Contains(string(document), "`"+string(stage)+"`") {
			t.Errorf("%s does not list %s", documentPath, stage)
		}
	}
}

func generateExample(t *testing.T) string {
	t.Helper()
	key := newKey(t)
	text := mustEncode(t, licenceClaims(), key)
	c, err := Decode(text)
	if err != nil {
		t.Fatal(err)
	}

	cose, err := qrcodetest.Unpack(text)
	if err != nil {
		t.Fatal(err)
	}

	packed, err := qrcodetest.FromBase45(text[4:])
	if err != nil {
		t.Fatal(err)
	}

	claims := licenceClaims()
	payload, err := deterministicCBOR.Marshal(claims.payload())
	if err != nil {
		t.Fatal(err)
	}

	var lines strings.Builder
	writeValue := func(name, value string) {
		fmt.Fprintf(&lines, "%s:\n", name)
		for len(value) > 0 {
			// A line never ends in a space, which an editor would take away.
			n := min(96, len(value))
			for n < len(value) && n > 1 && (value[n-1] == ' ' || value[n] == ' ') {
				n--
			}

			fmt.Fprintf(&lines, "  %s\n", value[:n])
			value = value[n:]
		}
	}

	writeValue("public key", hex.EncodeToString(key.Public().Bytes()))
	writeValue("key id", key.Public().ID().String())
	writeValue("protected header", hex.EncodeToString(protectedHeaderOf(t, key)))
	writeValue("payload", hex.EncodeToString(payload))
	writeValue("Sig_structure", hex.EncodeToString(c.Message))
	writeValue("signature", hex.EncodeToString(c.Signature))
	writeValue("COSE_Sign1", hex.EncodeToString(cose))
	writeValue("digest", c.Digest.String())
	writeValue("zlib stream", hex.EncodeToString(packed))
	writeValue("text", text)
	return lines.String()
}

func parseExample(t *testing.T, block string) map[string]string {
	t.Helper()
	values := map[string]string{}
	var name string
	for line := range strings.Lines(block) {
		line = strings.TrimSuffix(line, "\n")
		if rest, ok := strings.CutPrefix(line, "  "); ok {
			values[name] += rest
		} else if rest, ok := strings.CutSuffix(line, ":"); ok {
			name = rest
		} else {
			t.Fatalf("the example has the line %q", line)
		}
	}

	return values
}

// The specification lists every rejection code.
func TestDocumentedRefusals(t *testing.T) {
	document, err := os.ReadFile(documentPath)
	if err != nil {
		t.Fatal(err)
	}

	for _, stage := range []Stage{
		StageSize, StagePayload, StagePrefix, StageBase45, StageCompression, StageCOSE, StageClaims,
	} {
		if !bytes.Contains(document, []byte("| `"+string(stage)+"` |")) {
			t.Errorf("%s has no row for %s", documentPath, stage)
		}
	}
}
