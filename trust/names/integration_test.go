//go:build integration

package names_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

const javaPairs = `class Pairs { public static void main(String[] a) throws Exception {
	for (int lead = 0x81; lead < 0xff; lead++) for (int trail = 0x40; trail < 0xff; trail++) {
		byte[] code = {(byte) lead, (byte) trail};
		String old = new String(code, "GBK"), now = new String(code, "GB18030");
		if (Character.getType(old.charAt(0)) == Character.PRIVATE_USE)
			System.out.write((old + "\t" + now + "\n").getBytes("UTF-8"));
	}
	System.out.flush();
} }`

const pythonPairs = `
import unicodedata as u
for first, last in (0xc0, 0x2af), (0x386, 0x3ce), (0x400, 0x52f), (0x1e00, 0x1eff), (0x2e80, 0x2fdf), (0xf900, 0xfaff), (0xff01, 0xff5e), (0x2f800, 0x2fa1f):
    for c in map(chr, range(first, last + 1)):
        print(c, u.normalize("NFD" if ord(c) < 0x2000 else "NFKD", c), sep="\t")
        if len(c.upper()) == 1: print(c, c.upper(), sep="\t")`

const perlPairs = `no warnings; for (11..0xe0fff) { print "A", chr, "\tA\n" if chr =~ /[\p{Default_Ignorable_Code_Point}\p{White_Space}]/ }`

func runProgram(t *testing.T, command ...string) string {
	tier.RequireTool(t, command[0])
	out, err := exec.Command(command[0], command[1:]...).Output()
	if err != nil || len(out) < 1000 {
		t.Fatalf("%s wrote %d bytes: %v", command[0], len(out), err)
	}

	return string(out)
}

// Three programs print pairs of equivalent texts, and Key must be the same for both texts of a
// pair. Java pairs GBK's private-use characters with their GB 18030 forms. Python pairs characters
// with their decomposed and upper-case forms. Perl pairs a text with and without each invisible or
// white-space character.
func TestTableAgainstOtherPrograms(t *testing.T) {
	java := filepath.Join(t.TempDir(), "Pairs.java")
	if err := os.WriteFile(java, []byte(javaPairs), 0o600); err != nil {
		t.Fatal(err)
	}

	for _, command := range [][]string{
		{"java", java},
		{"python3", "-X", "utf8", "-c", pythonPairs},
		{"perl", "-CS", "-e", perlPairs},
	} {
		t.Run(command[0], func(t *testing.T) {
			for line := range strings.Lines(runProgram(t, command...)) {
				if a, b, _ := strings.Cut(line, "\t"); names.Key(a) != names.Key(b) {
					t.Errorf("%+q and %+q have different keys", a, b)
				}
			}
		})
	}
}

// A question mark in a name may stand for exactly those characters that GB 2312 cannot encode.
func TestMarksStandForWhatGB2312Loses(t *testing.T) {
	const lose = `print("".join(map(chr, range(0x4e00, 0xa000))).encode("gb2312", "replace").decode("gb2312"), end="")`
	for i, r := range []rune(runProgram(t, "python3", "-X", "utf8", "-c", lose)) {
		stored := "王" + string(rune(0x4e00+i))
		if got := names.Compare("王?", stored); (got == query.CannotTell) != (r == '?') {
			t.Errorf("Compare(王?, %s) = %s, and GB 2312 writes %c", stored, got, r)
		}
	}
}
