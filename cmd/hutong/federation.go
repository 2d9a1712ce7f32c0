package main

import (
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/ceremony/keydir"
	"github.com/hutong-project/hutong/node/client"
	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/trust"
	proof "github.com/hutong-project/hutong/trust/evidence"
	"github.com/hutong-project/hutong/trust/national"
)

// federation is what operators ask and do about the other provinces.
func (a *app) federation() *cobra.Command {
	return group("federation", "How it stands with the other provinces, and what proves that one contradicted itself",
		a.federationStatus(), a.federationEvidence(), a.federationExport(), a.federationImport())
}

func (a *app) federationStatus() *cobra.Command {
	var node, tokenFile string
	c := &cobra.Command{
		Use: "status --node URL", Args: cobra.NoArgs,
		Short: "Show each province's standing, age, lag, errors and refused anchors; with an operator's token also the peers",
		RunE: func(c *cobra.Command, _ []string) error {
			secret := ""
			if tokenFile != "" || os.Getenv(tokenVariable) != "" {
				var err error
				if secret, err = token(tokenFile); err != nil {
					return err
				}
			}
			n, err := client.New(node)
			if err != nil {
				return err
			}
			defer n.Close()
			state, err := n.Federation(c.Context(), secret)
			if err != nil {
				return err
			}
			return a.emit(state, func(w io.Writer) { printFederation(w, &state) })
		},
	}
	c.Flags().StringVar(&node, "node", "", "address of a node, such as http://127.0.0.1:8101")
	c.Flags().StringVar(&tokenFile, "token-file", "", "file with an operator's access token (else the environment's "+tokenVariable+"); none shows no peers")
	return require(c, "node")
}

func printFederation(w io.Writer, s *httpapi.FederationState) {
	if s.National == nil {
		fmt.Fprintln(w, "no national list yet")
		return
	}
	contested := ""
	if s.Contested {
		contested = ", CONTESTED by a second list of this number"
	}
	fmt.Fprintf(w, "national list %d, %s, next update %s%s\n", s.National.Sequence, s.National.Freshness, s.National.NextUpdate, contested)
	var t table
	t.row("province", "standing", "head", "age", "lag", "generation/size", "from")
	for _, p := range s.Provinces {
		t.row(string(p.Province)+" "+cut(p.NameZH, 12), string(p.Standing), headOf(p.Session, p.Sequence), ageText(p.Sequence, p.AgeSeconds),
			lagOf(&p), fmt.Sprintf("%d/%d", p.Log.Generation, p.Log.Size), fromOf(&p))
	}
	t.print(w)
	newest := uint64(s.Reads)
	for _, p := range s.Provinces {
		newest = max(newest, p.FormatVersion)
	}
	for _, p := range s.Provinces {
		for _, line := range remarks(&p, newest) {
			hanging(w, 2, string(p.Province)+": "+line)
		}
	}
}

// headOf is session.sequence of a head.
func headOf(session, sequence uint64) string {
	if sequence == 0 {
		return "-"
	}
	return fmt.Sprintf("%d.%d", session, sequence)
}

func lagOf(p *httpapi.FederationProvince) string {
	if p.HeadLag == 0 {
		return "0"
	}
	return fmt.Sprintf("%d heads, %d batches", p.HeadLag, p.LogLag)
}

func fromOf(p *httpapi.FederationProvince) string {
	switch {
	case p.Local:
		return "own"
	case p.Source == "":
		return "-"
	}
	return "…" + p.Source[max(0, len(p.Source)-5):]
}

// remarks are what of a province needs somebody's attention.
func remarks(p *httpapi.FederationProvince, newest uint64) (lines []string) {
	if p.FormatVersion > 0 && p.FormatVersion < newest {
		lines = append(lines, fmt.Sprintf("not all of its nodes read format version %d, but %d at most: they need a newer program before the national list asks for more", newest, p.FormatVersion))
	}
	if p.Equivocation != "" {
		lines = append(lines, "contradicts itself: "+p.Equivocation+"; `hutong federation evidence` exports the proof")
	}
	if p.Diverged {
		lines = append(lines, "its log is not the one that the national list names; the coordinator has to name a session with a log that it has")
	}
	if p.Shrunk != "" {
		lines = append(lines, "its trust list forgot what it had: "+p.Shrunk)
	}
	if p.LogShrunk != "" {
		lines = append(lines, "log-shrunk: "+p.LogShrunk)
	}
	for _, r := range p.Refused {
		lines = append(lines, fmt.Sprintf("anchor %s is refused: %s: %s", r.ID, r.Code, r.Detail))
	}
	for _, e := range p.Ending {
		lines = append(lines, fmt.Sprintf("the certificate of anchor %s ends %s", e.ID, e.NotAfter))
	}
	for _, peer := range p.Peers {
		switch {
		case peer.Undialable:
			lines = append(lines, fmt.Sprintf("peer %s has no address that can be dialed", peer.ID))
		case !peer.Connected && peer.LastError != "":
			lines = append(lines, fmt.Sprintf("peer %s does not answer: %s", peer.ID, peer.LastError))
		}
	}
	if p.LastError != "" {
		lines = append(lines, fmt.Sprintf("last error (%s): %s", p.LastErrorAt, p.LastError))
	}
	return lines
}

// ageText is the age of a head, in seconds below an hour, else in minutes.
func ageText(sequence uint64, seconds int64) string {
	age := time.Duration(seconds) * time.Second
	switch {
	case sequence == 0:
		return "-"
	case age < time.Hour:
		return age.String()
	case age < 100*time.Hour:
		return strings.TrimSuffix(age.Truncate(time.Minute).String(), "0s")
	}
	return strconv.Itoa(int(age.Hours()/24)) + "d"
}

func (a *app) federationEvidence() *cobra.Command {
	var node, out string
	c := &cobra.Command{
		Use: "evidence --node URL [--out FILE]", Args: cobra.NoArgs,
		Short: "Export the proofs that a province, or the coordinator, contradicted itself",
		RunE: func(c *cobra.Command, _ []string) error {
			n, err := client.New(node)
			if err != nil {
				return err
			}
			defer n.Close()
			raw, err := n.Raw(c.Context(), "/v1/federation/evidence")
			if err != nil {
				return err
			}
			f, err := proof.Read(raw)
			if err != nil {
				return err
			}
			if out == "" {
				_, err := fmt.Fprintf(a.out, "%s\n", strings.TrimSpace(string(raw)))
				return err
			}
			if err := keydir.Write(out, raw); err != nil {
				return err
			}
			return a.emit(evidenceOutput{File: out, Proofs: len(f.Proofs)}, func(w io.Writer) {
				fmt.Fprintf(w, "wrote %d proofs to %s; `hutong federation evidence verify` checks them with a national list alone\n", len(f.Proofs), out)
			})
		},
	}
	c.Flags().StringVar(&node, "node", "", "address of a node, such as http://127.0.0.1:8101")
	c.Flags().StringVar(&out, "out", "", "file to write (default: standard output)")
	c.AddCommand(a.evidenceVerify())
	return require(c, "node")
}

type evidenceOutput struct {
	File   string `json:"file"`
	Proofs int    `json:"proofs"`
}

type verifiedProof struct {
	Kind     proof.Kind        `json:"kind"`
	Province trust.Province    `json:"province,omitzero"`
	Proved   bool              `json:"proved"`
	Why      string            `json:"why,omitzero"`
	Code     trust.RefusalCode `json:"code,omitzero"` // why it does not hold
	Detail   string            `json:"detail,omitzero"`
}

type verifiedEvidence struct {
	NationalList uint64          `json:"nationalList"`
	Digest       trust.Digest    `json:"digest"`
	Proofs       []verifiedProof `json:"proofs"`
}

// evidenceVerify is for a third party: it needs two files and nothing else.
func (a *app) evidenceVerify() *cobra.Command {
	var list, pin string
	c := &cobra.Command{
		Use: "verify FILE --national-list LIST.json", Args: cobra.ExactArgs(1),
		Short: "Check proofs of contradiction offline, under the keys that a national list names",
		RunE: func(_ *cobra.Command, args []string) error {
			raw, err := keydir.Read(args[0])
			if err != nil {
				return err
			}
			f, err := proof.Read(raw)
			if err != nil {
				return err
			}
			n, err := pinnedList(list, pin)
			if err != nil {
				return err
			}
			out := verifiedEvidence{NationalList: n.Sequence, Digest: n.Digest, Proofs: []verifiedProof{}}
			var failed error
			for _, p := range f.Proofs {
				v := verifiedProof{Kind: p.Kind, Province: p.Province}
				why, err := p.Check(n)
				if r, refused := trust.AsRefusal(err); refused {
					v.Code, v.Detail = r.Code, r.Detail
					failed = resultError(exitRefused)
				} else if err != nil {
					return err
				} else {
					v.Proved, v.Why = true, why
				}
				out.Proofs = append(out.Proofs, v)
			}
			err = a.emit(out, func(w io.Writer) { printProofs(w, &out) })
			if err == nil {
				err = failed
			}
			return err
		},
	}
	c.Flags().StringVar(&list, "national-list", "", "a national list that names the keys which signed")
	c.Flags().StringVar(&pin, "pin", "", "digest that this list must have (default: the digest is printed, for you to compare)")
	return require(c, "national-list")
}

// pinnedList reads a national list that enough of its own keys signed.
func pinnedList(file, pin string) (*national.Document, error) {
	raw, err := keydir.Read(file)
	if err != nil {
		return nil, err
	}
	n, err := national.Read(raw)
	if err != nil {
		return nil, err
	}
	want := n.Digest
	if pin != "" {
		if want, err = trust.ParseDigest(pin); err != nil {
			return nil, fmt.Errorf("--pin: %w", err)
		}
	}
	return n, n.CheckPinned(want)
}

func printProofs(w io.Writer, out *verifiedEvidence) {
	fmt.Fprintf(w, "under national list %d, digest\n  %s\n", out.NationalList, out.Digest)
	for i, p := range out.Proofs {
		who := string(p.Province)
		if who == "" {
			who = "the coordinator"
		}
		if p.Proved {
			hanging(w, 0, fmt.Sprintf("%d: PROVED, %s: %s", i+1, who, p.Why))
		} else {
			hanging(w, 0, fmt.Sprintf("%d: NOT PROVED, %s: %s: %s", i+1, who, p.Code, p.Detail))
		}
	}
	if len(out.Proofs) == 0 {
		fmt.Fprintln(w, "the file holds no proof")
	}
}
