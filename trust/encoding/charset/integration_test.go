//go:build integration

package charset_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/encoding/charset"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

const javaDecoder = `class Decode { public static void main(String[] a) throws Exception {
	System.out.write(new String(System.in.readAllBytes(), a[0]).getBytes("UTF-8"));
	System.out.flush();
} }`

// Every GB 18030 code decodes as it does in Java, iconv and Python. Those follow different editions
// of the standard, so the few codes that moved between editions may differ, but only by giving an
// equivalent code point.
func TestAllCodesAgainstOtherDecoders(t *testing.T) {
	java := filepath.Join(t.TempDir(), "Decode.java")
	codes := allGB18030Codes()
	if err := os.WriteFile(java, []byte(javaDecoder), 0o600); err != nil {
		t.Fatal(err)
	}

	for _, command := range [][]string{
		{"java", java, "GB18030"},
		{"iconv", "-c", "-f", "GB18030", "-t", "UTF-8"},
		{"python3", "-c", "import sys; sys.stdout.buffer.write(sys.stdin.buffer.read().decode('gb18030').encode())"},
	} {
		t.Run(command[0], func(t *testing.T) {
			tier.RequireTool(t, command[0])
			run := exec.Command(command[0], command[1:]...)
			run.Stdin = bytes.NewReader(bytes.Join(codes, []byte("\n")))
			out, err := run.Output()
			theirs := strings.Split(string(out), "\n")
			if len(theirs) != len(codes) {
				t.Fatalf("got %d lines, %v, want %d", len(theirs), err, len(codes))
			}

			others := 0
			for i, code := range codes {
				if ours, _ := charset.GB18030.Decode(code); ours != theirs[i] {
					others++

					// glibc rejects the 18 codes that moved in 2022
					if theirs[i] != "" && names.Key(ours) != names.Key(theirs[i]) {
						t.Errorf("Decode(% x) = %+q, want %+q", code, ours, theirs[i])
					}
				}
			}

			t.Logf("%d of %d codes differ", others, len(codes))
			if moved := 2*(18+1) + 6; others > moved {
				t.Errorf("%d codes differ, want at most %d", others, moved)
			}
		})
	}
}
