package operate

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	proof "github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/registry/national"
)

func (r *statusRunner) showEvidence(n *client.Client) error {
	raw, err := n.FetchRaw(r.cmd.Context(), "/v1/federation/evidence")
	if err != nil {
		return err
	}

	proofFile, err := proof.Read(raw)
	if err != nil {
		return err
	}

	if r.evidenceFile == "" {
		_, err := fmt.Fprintf(r.cmd.OutOrStdout(), "%s\n", strings.TrimSpace(string(raw)))
		return err
	}

	if err := keydir.WriteFile(r.evidenceFile, raw); err != nil {
		return err
	}

	return cli.Emitf(r.cmd, exportEvidenceOutput{File: r.evidenceFile, Proofs: len(proofFile.Proofs)},
		"wrote %d proofs to %s; `hutong verify evidence` needs only a national list to check them\n",
		len(proofFile.Proofs), r.evidenceFile)
}

type exportEvidenceOutput struct {
	File   string `json:"file"`
	Proofs int    `json:"proofs"`
}

type proofResult struct {
	Kind     proof.Kind        `json:"kind"`
	Province trust.Province    `json:"province,omitzero"`
	Proved   bool              `json:"proved"`
	Why      string            `json:"why,omitzero"`
	Code     trust.RefusalCode `json:"code,omitzero"` // why the proof is invalid
	Detail   string            `json:"detail,omitzero"`
	Others   []conflictingList `json:"others,omitzero"`
}

// A conflictingList is a list in the proof of a fork, other than the list that the user specified.
type conflictingList struct {
	Number  uint64        `json:"number"`
	Digest  trust.Digest  `json:"digest"`
	Signers []trust.KeyID `json:"signers"` // among the keys of the given list
}

func conflictingLists(p proof.Proof, nationalList *national.Document) (lists []conflictingList) {
	for _, raw := range [][]byte{p.A, p.B} {
		// A head does not parse as a list.
		if d, err := national.ReadTrusted(raw); err == nil && d.Digest != nationalList.Digest {
			signers, _ := d.SignersAmong(nationalList.Keys, nationalList.Threshold) // nationalList is well-formed
			lists = append(lists, conflictingList{d.Sequence, d.Digest, signers})
		}
	}

	return lists
}

type verifyEvidenceOutput struct {
	NationalList uint64        `json:"nationalList"`
	Digest       trust.Digest  `json:"digest"`
	Proofs       []proofResult `json:"proofs"`
}

// EvidenceCommand returns `hutong verify evidence`.
func EvidenceCommand() *cobra.Command {
	var listFile, pin string
	c := cli.Command("evidence FILE --national-list LIST.json", cobra.ExactArgs(1),
		"Verify proofs of equivocation offline, using the keys in a national list")
	c.Flags().StringVar(&listFile, "national-list", "", "file with a national list that names the signing keys")
	c.Flags().StringVar(&pin, "pin", "",
		"expected digest of the national list (default: print the digest for you to compare)")
	cli.RequireFlags(c, "national-list")
	return cli.SetAction(c, func(args []string) error {
		limit := userfile.LimitFor(args[0], keydir.MaxFileBytes, userfile.StartsWithBrace)
		proofFile, err := userfile.Parse(args[0], limit, proof.Read)
		if err != nil {
			return err
		}

		nationalList, err := readPinnedList(listFile, pin)
		if err != nil {
			return err
		}

		out := verifyEvidenceOutput{
			NationalList: nationalList.Sequence,
			Digest:       nationalList.Digest,
			Proofs:       []proofResult{},
		}
		var resultErr error
		for _, p := range proofFile.Proofs {
			result := proofResult{Kind: p.Kind, Province: p.Province}
			explanation, err := p.Verify(nationalList)
			if r, refused := trust.AsRefusal(err); refused {
				result.Code = r.Code
				result.Detail = r.Detail
				resultErr = cli.ExitCodeError(cli.ExitRefused)
			} else if err != nil {
				return err
			} else {
				result.Proved = true
				result.Why = explanation
				result.Others = conflictingLists(p, nationalList)
			}

			out.Proofs = append(out.Proofs, result)
		}

		err = cli.Emit(c, out, func(w i18n.Printer) { printProofs(w, &out) })
		if err != nil {
			return err
		}

		return resultErr
	})
}

// readPinnedList reads a national list and checks its own threshold and, if pin is not empty, its
// digest.
func readPinnedList(file, pin string) (*national.Document, error) {
	nationalList, err := userfile.Parse(file, userfile.MaxSmallBytes, national.Read)
	if err != nil {
		return nil, err
	}

	expectedDigest := nationalList.Digest
	if pin != "" {
		if expectedDigest, err = trust.ParseDigest(pin); err != nil {
			return nil, fmt.Errorf("--pin: %w", err)
		}
	}

	return nationalList, nationalList.CheckPinned(expectedDigest)
}

func printProofs(w i18n.Printer, out *verifyEvidenceOutput) {
	w.Printf("checked against national list %d, digest\n  %s\n", out.NationalList, out.Digest)
	for i, p := range out.Proofs {
		var signerName any = p.Province
		if p.Province == "" {
			signerName = phrase.New("the coordinator")
		}

		if p.Proved {
			cli.PrintHangingIndent(w, 0, "%d: PROVED, %s: %s", i+1, signerName, phrase.Message(p.Why))
		} else {
			cli.PrintHangingIndent(w, 0, "%d: NOT PROVED, %s: %s: %s",
				i+1, signerName, p.Code, phrase.Message(p.Detail))
		}

		for _, other := range p.Others {
			w.Printf("  digest %s\n", other.Digest)
			w.Printf("  the other list %d is signed by\n", other.Number)
			for _, id := range other.Signers {
				w.Printf("    %s\n", id)
			}
		}
	}

	if len(out.Proofs) == 0 {
		w.Printf("the file contains no proofs\n")
	}
}
