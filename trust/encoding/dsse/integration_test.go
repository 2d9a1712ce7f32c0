//go:build integration

package dsse_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// TestFormatPageCommand runs the page's OpenSSL command on the page's example.
func TestFormatPageCommand(t *testing.T) {
	tier.RequireTool(t, "openssl")
	if exec.Command("openssl", "genpkey", "-algorithm", "SM2").Run() != nil {
		tier.SkipOrFail(t, "an openssl with SM2")
	}

	example := readSpecExample(t)
	e, err := dsse.Parse([]byte(example["envelope"]), sizeLimit)
	if err != nil {
		t.Fatal(err)
	}

	page, err := os.ReadFile("../../../docs/spec.md")
	if err != nil {
		t.Fatal(err)
	}

	command := regexp.MustCompile(`(?m)^openssl pkeyutl .*$`).FindString(string(page))
	if command == "" {
		t.Fatal("docs/spec.md has no openssl command")
	}

	keys := parseSpecKeys(t, example["keys"])
	dir := t.TempDir()

	// The example is signed by the first and the third of its keys.
	for i, signer := range []int{0, 2} {
		for name, data := range map[string][]byte{
			"pae": []byte(example["pae"]),
			"sig": e.Signatures[i].Sig,
			"key": keys[signer].Bytes(),
		} {
			if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
				t.Fatal(err)
			}
		}

		args := strings.Fields(command)
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("signature %d: %s: %v\n%s", i, command, err, out)
		}
	}
}
