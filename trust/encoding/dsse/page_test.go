package dsse_test

import (
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
)

var fencedBlock = regexp.MustCompile("(?s)```[a-z]+ ([a-z0-9-]+)\n(.*?)\n```")

// readSpecExample returns the named blocks of the format page.
func readSpecExample(t *testing.T) map[string]string {
	t.Helper()
	page, err := os.ReadFile("../../../docs/spec.md")
	if err != nil {
		t.Fatal(err)
	}

	blocks := map[string]string{}
	for _, match := range fencedBlock.FindAllStringSubmatch(string(page), -1) {
		blocks[match[1]] = match[2]
	}

	for _, name := range []string{"payload", "digest", "pae", "pae-sm3", "keys", "envelope"} {
		if blocks[name] == "" {
			t.Fatalf("docs/spec.md has no block %q", name)
		}
	}

	return blocks
}

func parseSpecKeys(t *testing.T, block string) (keys []*sm2sig.PublicKey) {
	t.Helper()
	for line := range strings.Lines(block) {
		text, id, _ := strings.Cut(strings.TrimSpace(line), " ")
		k := new(sm2sig.PublicKey)
		if err := k.UnmarshalText([]byte(text)); err != nil {
			t.Fatal(err)
		}

		if got := k.ID().String(); got != id {
			t.Errorf("key id on the page = %s, want %s", id, got)
		}

		keys = append(keys, k)
	}

	return keys
}

// The example envelope in docs/spec.md matches this package. It is signed by the first and the
// third of its three keys.
func TestFormatPage(t *testing.T) {
	example := readSpecExample(t)
	keys := parseSpecKeys(t, example["keys"])
	e, err := dsse.Parse([]byte(example["envelope"]), sizeLimit)
	if err != nil {
		t.Fatal(err)
	}

	if got := string(e.Payload); got != example["payload"] || len(got) != 29 {
		t.Errorf("payload of the envelope = %q, the page says %q of 29 bytes", got, example["payload"])
	}

	if got := e.Digest().String(); got != example["digest"] {
		t.Errorf("digest on the page = %s, want %s", example["digest"], got)
	}

	pae := dsse.PAE(e.PayloadType, e.Payload)
	if string(pae) != example["pae"] || sm3.Sum(pae).String() != example["pae-sm3"] {
		t.Errorf("PAE on the page = %q, %s, want %q, %s", example["pae"], example["pae-sm3"], pae, sm3.Sum(pae))
	}

	if got := string(mustMarshal(t, e)); got != example["envelope"] {
		t.Errorf("envelope on the page = %s, we write %s", example["envelope"], got)
	}

	if len(keys) != 3 {
		t.Fatalf("%d keys on the page, want 3", len(keys))
	}

	signers, err := e.Verify(exampleType, keys, 2)
	if want := []trust.KeyID{keys[0].ID(), keys[2].ID()}; err != nil || !slices.Equal(signers, want) {
		t.Errorf("Verify with a threshold of 2 = %v, %v, want %v", signers, err, want)
	}

	var thresholdErr *dsse.ThresholdError
	if _, err := e.Verify(exampleType, keys, 3); !errors.As(err, &thresholdErr) {
		t.Errorf("Verify with a threshold of 3 = %v, want a ThresholdError", err)
	}
}
