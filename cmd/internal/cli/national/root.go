package national

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

func newRootCommand() *cobra.Command {
	c := cli.Command("root [add FILE... | crl FILE | remove ROOT | replace]", cobra.ArbitraryArgs,
		"Show or change the root certificates that all provinces trust")
	c.Long = `Without arguments, shows the roots in the draft and the CRLs imported for them.

add FILE...: adds self-signed CA certificates in PEM or DER format.

crl FILE: imports a root's CRL. A CA that the CRL revokes is no longer trusted in any province.

remove ROOT: removes a root, specified by its file or fingerprint, unless anchors depend on it.

replace: generates a new key for your own root after the key is lost or stolen. The old root
stays until you remove it.`
	ws := addWorkspaceFlags(c)
	actions := []action{
		newRootListAction(ws),
		newRootAddAction(ws),
		newRootCRLAction(ws),
		newRootRemoveAction(ws),
		newRootReplaceAction(ws),
	}
	return cli.SetAction(c, func(args []string) error { return dispatchAction(c, args, actions...) })
}

type rootOutput struct {
	Subject     string       `json:"subject"`
	Fingerprint trust.Digest `json:"fingerprint"` // SM3 of the DER
	NotBefore   trust.Time   `json:"notBefore"`
	NotAfter    trust.Time   `json:"notAfter"`
	CRL         trust.Time   `json:"crl,omitzero"`    // thisUpdate of the newest imported CRL
	Single      bool         `json:"single,omitzero"` // an end-entity certificate, which cannot certify others
	Revoked     int          `json:"revoked"`         // certificates
}

func describeRoots(roots []*certs.Certificate, draft *coordinator.Draft) []rootOutput {
	out := make([]rootOutput, len(roots))
	for i, root := range roots {
		out[i] = rootOutput{
			Subject:     root.SubjectText,
			Fingerprint: root.Digest(),
			NotBefore:   root.NotBefore,
			NotAfter:    root.NotAfter,
			Single:      !root.IsCA,
		}
		for _, crl := range draft.RevokedCertificates {
			if certs.CanonicalName(crl.Issuer) == root.Subject() {
				out[i].CRL = max(out[i].CRL, crl.ThisUpdate)
				out[i].Revoked = out[i].Revoked + len(crl.Entries)
			}
		}
	}

	return out
}

func printRoots(w i18n.Printer, roots []rootOutput) {
	for _, r := range roots {
		w.Printf("root %s\n  SM3 fingerprint %s\n  valid from %s to %s\n",
			r.Subject, r.Fingerprint, r.NotBefore, r.NotAfter)
		switch {
		case r.Single:
			w.Printf("  a single signer, which cannot certify others\n")
		case r.CRL.IsZero():
			w.Printf("  no CRL has been imported\n")
		default:
			w.Printf("  CRL of %s, revoked certificates: %d\n", r.CRL, r.Revoked)
		}
	}
}

func readRoots(files []string, parse func([]byte) ([]*certs.Certificate, error)) (roots []*certs.Certificate, _ error) {
	for _, file := range files {
		fileRoots, err := userfile.Parse(file, userfile.MaxSmallBytes, parse)
		if err != nil {
			return nil, err
		}

		roots = append(roots, fileRoots...)
	}

	return roots, nil
}

// warnOfRootChange says what it will cost to publish the draft, if the draft changes the roots.
func warnOfRootChange(c *cobra.Command, coord *coordinator.Coordinator) {
	published := coord.LastPublished()
	if published == nil || slices.EqualFunc(published.List.Roots, coord.Draft.Roots, bytes.Equal) {
		return
	}

	cli.Stderr(c).Printf("After a change of roots, every node and mirror evaluates all trust lists again, and other provinces' credentials may be indeterminate until it has finished. With 300,000 anchors this takes a few seconds, or about a minute if anchors lose their root.\n")
}

func newRootAddAction(ws *workspace) action {
	c := ws.cmd
	trustSingleSigners := c.Flags().Bool("single", false,
		`trust individual signers but not their CAs; each file is one signer's certificate; for many signers, use "hutong national admit --single-signers" instead`)
	return action{
		"add",
		1,
		-1,
		"single",
		ws.newDraftEditRunner(func(coord *coordinator.Coordinator, files []string) error {
			isSheet := func(file string) bool { return strings.EqualFold(filepath.Ext(file), ".csv") }
			if slices.ContainsFunc(files, isSheet) {
				return errors.New("a spreadsheet cannot be added to the roots; let the province list its single signers with `hutong national admit request.json --single-signers`")
			}

			parse := coordinator.ReadRoots
			if *trustSingleSigners {
				parse = coordinator.ReadSingleSigner
			}

			roots, err := readRoots(files, parse)
			if err != nil {
				return err
			}

			if err := coord.AddRoots(roots, cli.Now()); err != nil {
				return err
			}

			warnOfRootChange(c, coord)
			out := describeRoots(roots, &coord.Draft)
			return cli.Emit(c, out, func(w i18n.Printer) {
				printRoots(w, out)
				cli.PrintParagraphs(w, coord.Draft.DescribeRootCapacity())
				w.Printf("Compare each fingerprint with the one that the root's owner publishes. Then sign and publish the draft.\n")
			})
		}),
	}
}

func newRootReplaceAction(ws *workspace) action {
	c := ws.cmd
	replace := func(coord *coordinator.Coordinator, protector keyfile.Protector) error {
		root, err := coord.ReplaceRoot(protector, cli.Now())
		if err != nil {
			return err
		}

		warnOfRootChange(c, coord)
		out := describeRoots([]*certs.Certificate{root}, &coord.Draft)
		return cli.Emit(c, out, func(w i18n.Printer) {
			printRoots(w, out)
			w.Printf("Admit each province's request again, to issue its new CA certificate. Then sign and publish the draft.\n")
		})
	}

	return action{
		keyword: "replace",
		run: func([]string) error {
			return ws.editDraftWithKeys(func(*coordinator.Coordinator) bool { return true }, replace)
		},
	}
}

func newRootListAction(ws *workspace) action {
	c := ws.cmd
	listRoots := func(coord *coordinator.Coordinator) error {
		draftList, err := coord.DraftList(cli.Now())
		if err != nil {
			return err
		}

		out := describeRoots(draftList.Roots, &coord.Draft)
		return cli.Emit(c, out, func(w i18n.Printer) {
			printRoots(w, out)
			cli.PrintParagraphs(w, coord.Draft.DescribeRootCapacity())
		})
	}

	return action{run: func([]string) error { return ws.withCoordinator(listRoots) }}
}

type rootRemoveOutput struct {
	Root rootOutput `json:"root"`
	anchorImpact
}

func newRootRemoveAction(ws *workspace) action {
	c := ws.cmd
	force := c.Flags().
		Bool("force", false, "remove the root even if anchors would lose their certification path, or if the effect is unknown")
	return action{
		"remove",
		1,
		1,
		"force",
		ws.newDraftEditRunner(func(coord *coordinator.Coordinator, args []string) error {
			draftList, err := coord.DraftList(cli.Now())
			if err != nil {
				return err
			}

			root, err := findRoot(draftList, args[0])
			if err != nil {
				return err
			}

			out := rootRemoveOutput{Root: describeRoots([]*certs.Certificate{root}, &coord.Draft)[0]}
			if coord.IsRootPublished(root) {
				out.anchorImpact = assessImpact(
					c.Context(),
					coord,
					ws.nodeAddresses,
					func(d *list.Document) []*list.AcceptedAnchor {
						return coordinator.DependentAnchors(d, draftList, root)
					},
				)

				out.print(cli.PreviewPrinter(c))
			}

			switch {
			case *force:
			case len(out.Anchors) > 0:
				return trust.Refuse(trust.NotChained,
					"%d anchors would lose their certification path, and none of their credentials would stay valid; to accept that, add --force",
					len(out.Anchors))
			case len(out.Unknown) > 0:
				return trust.Refuse(trust.Incomplete,
					"cannot tell whether anchors depend on the root; specify a --node that has all trust lists, or add --force")
			}

			if err := coord.RemoveRoot(root, cli.Now()); err != nil {
				return err
			}

			warnOfRootChange(c, coord)
			return cli.Emitf(c, out, "removed the root %s from the draft; sign and publish the draft\n",
				root.SubjectText)
		}),
	}
}

// findRoot returns the root of nationalList that a file or a fingerprint names.
func findRoot(nationalList *national.Document, fileOrFingerprint string) (*certs.Certificate, error) {
	if !keydir.Exists(fileOrFingerprint) {
		return coordinator.FindRoot(nationalList, fileOrFingerprint)
	}

	certificates, err := userfile.Parse(fileOrFingerprint, userfile.MaxSmallBytes, certs.ParseFile)
	if err != nil {
		return nil, err
	}

	if len(certificates) > 1 {
		return nil, fmt.Errorf("%s contains %d certificates; remove one root at a time",
			fileOrFingerprint, len(certificates))
	}

	return coordinator.FindRoot(nationalList, certificates[0].Digest().String())
}
