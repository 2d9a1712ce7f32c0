package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/cli/clitest"
	"github.com/hutong-project/hutong/cmd/internal/cli/operate"
	"github.com/hutong-project/hutong/consensus/consensustest"
	proof "github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/registry/head"
)

// A third party needs only a national list to verify proofs. An invalid proof is reported.
func TestEvidenceIsVerifiedOffline(t *testing.T) {
	w := consensustest.NewWorld()
	p := w.Provinces[consensustest.ForeignProvince]
	p.NextList(nil)
	first := p.NextHead(consensustest.StartTime+1, nil)
	rival := first.Head
	rival.Issued++
	writeFile := func(name string, raw []byte) string {
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, raw, 0o600); err != nil {
			t.Fatal(err)
		}

		return path
	}

	writeProof := func(b []byte) string {
		f := &proof.File{
			Version: 1,
			Proofs:  []proof.Proof{{Kind: proof.KindHeads, Province: p.Code, A: first.Raw, B: b}},
		}
		return writeFile("evidence.json", consensustest.Must(f.Marshal()))
	}

	signHead := func(h head.Head) []byte { return consensustest.Must(h.Sign(p.HeadKey())) }
	listFile := writeFile("national.json", w.National().Raw)
	for _, test := range []struct {
		name string
		args []string
		code int
		want string
	}{
		{"proof", []string{writeProof(signHead(rival))}, cli.ExitOK, "PROVED, 330000: two heads 1:"},
		{"pinned", []string{writeProof(signHead(rival)), "--pin", w.National().Digest.String()}, cli.ExitOK, "PROVED"},
		{"no proof", []string{writeProof(first.Raw)}, cli.ExitRefused, "NOT PROVED, 330000: malformed: "},
		{
			"forged",
			[]string{writeProof(consensustest.Must(rival.Sign(consensustest.Key("thief"))))},
			cli.ExitRefused,
			"NOT PROVED, 330000: unknown-key: ",
		},
		{
			"another list than pinned",
			[]string{writeProof(signHead(rival)), "--pin", strings.Repeat("00", 32)},
			cli.ExitRefused,
			"",
		},
		{"no file", []string{"nothing.json"}, cli.ExitCouldNotRun, ""},
	} {
		var out, errs bytes.Buffer
		args := append([]string{"evidence", "--national-list", listFile}, test.args...)
		got := clitest.Run(operate.EvidenceCommand(), args, strings.NewReader(""), &out, &errs)
		if got != test.code || !strings.Contains(out.String(), test.want) {
			t.Errorf("%s: exit code %d with %q and %q, want %d with %q",
				test.name, got, out.String(), errs.String(), test.code, test.want)
		}
	}

	var out, errs bytes.Buffer
	clitest.Run(
		operate.EvidenceCommand(),
		[]string{"evidence", "--national-list", listFile, writeProof(signHead(rival)), "-o", "json"},
		strings.NewReader(""),
		&out,
		&errs,
	)
	var output struct{ Proofs []struct{ Proved bool } }
	err := json.Unmarshal(out.Bytes(), &output)
	if err != nil {
		t.Fatalf("-o json: %v", err)
	}

	if len(output.Proofs) != 1 || !output.Proofs[0].Proved {
		t.Errorf("-o json: output = %q, want one valid proof", out.String())
	}
}
