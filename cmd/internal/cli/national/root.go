package national

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

func nationalRoot() *cobra.Command {
	return cli.Group("root", "The root certificates that all provinces trust", nationalRootAdd(), nationalRootRemove(), nationalRootReplace(), nationalRootList())
}

type rootOutput struct {
	Subject     string       `json:"subject"`
	Fingerprint trust.Digest `json:"fingerprint"` // SM3 of the DER
	NotBefore   trust.Time   `json:"notBefore"`
	NotAfter    trust.Time   `json:"notAfter"`
	CRL         trust.Time   `json:"crl,omitzero"`    // thisUpdate of the newest imported CRL
	Single      bool         `json:"single,omitzero"` // an end certificate, which certifies nobody
	Revoked     int          `json:"revoked"`         // certificates
}

func describeRoots(roots []*certs.Certificate, d *coordinator.Draft) []rootOutput {
	out := make([]rootOutput, len(roots))
	for i, c := range roots {
		out[i] = rootOutput{Subject: c.SubjectText, Fingerprint: c.Digest(), NotBefore: c.NotBefore, NotAfter: c.NotAfter, Single: !c.CA}
		for _, crl := range d.RevokedCertificates {
			if certs.NameOf(crl.Issuer) == c.Subject() {
				out[i].CRL, out[i].Revoked = max(out[i].CRL, crl.ThisUpdate), out[i].Revoked+len(crl.Entries)
			}
		}
	}
	return out
}

func printRoots(w words.Printer, roots []rootOutput) {
	for _, r := range roots {
		w.Printf("root %s\n  SM3 fingerprint %s\n  valid from %s to %s\n", r.Subject, r.Fingerprint, r.NotBefore, r.NotAfter)
		switch {
		case r.Single:
			w.Printf("  a single signer, which certifies nobody\n")
		case r.CRL.IsZero():
			w.Printf("  no CRL is imported\n")
		default:
			w.Printf("  CRL of %s, revoked certificates: %d\n", r.CRL, r.Revoked)
		}
	}
}

func readRoots(files []string, read func([]byte) ([]*certs.Certificate, error)) (roots []*certs.Certificate, _ error) {
	for _, file := range files {
		some, err := keydir.Parse(file, read)
		if err != nil {
			return nil, err
		}
		roots = append(roots, some...)
	}
	return roots, nil
}

func nationalRootAdd() *cobra.Command {
	c := cli.Command("add --dir DIR FILE...", cobra.MinimumNArgs(1), "Add self-signed CA certificates, in PEM or DER, to the roots of the draft")
	single := c.Flags().Bool("single", false, "each file is one signer's own certificate: provinces may list it, and its CA stays untrusted")
	return coordinatorDir.With(c, func(f *coordinator.Coordinator, files []string) error {
		read := coordinator.ReadRoots
		if *single {
			read = coordinator.ReadSingle
		}
		roots, err := readRoots(files, read)
		if err != nil {
			return err
		}
		if err := f.AddRoots(roots, cli.Now()); err != nil {
			return err
		}
		out := describeRoots(roots, &f.Draft)
		return cli.Emit(c, out, func(w words.Printer) {
			printRoots(w, out)
			w.Printf("Compare each fingerprint with the one that the root's owner publishes. Then sign and publish the draft.\n")
		})
	})
}

func nationalRootReplace() *cobra.Command {
	c := cli.Command("replace --dir DIR", cobra.NoArgs, "Give your own root a new key, after a loss or a theft; the old root stays until you remove it")
	return coordinatorDir.WithKeys(c, func(f *coordinator.Coordinator, guard keyfile.Guard, _ []string) error {
		root, err := f.ReplaceRoot(guard, cli.Now())
		if err != nil {
			return err
		}
		out := describeRoots([]*certs.Certificate{root}, &f.Draft)
		return cli.Emit(c, out, func(w words.Printer) {
			printRoots(w, out)
			w.Printf("Admit each province's request again, to issue its new CA certificate. Then sign and publish the draft.\n")
		})
	})
}

func nationalRootList() *cobra.Command {
	c := cli.Command("list --dir DIR", cobra.NoArgs, "Show the roots of the draft, and their imported CRLs")
	return coordinatorDir.With(c, func(f *coordinator.Coordinator, _ []string) error {
		n, err := f.Drafted(cli.Now())
		if err != nil {
			return err
		}
		out := describeRoots(n.Roots, &f.Draft)
		return cli.Emit(c, out, func(w words.Printer) { printRoots(w, out) })
	})
}

type rootRemoveOutput struct {
	Root rootOutput `json:"root"`
	impact
}

func nationalRootRemove() *cobra.Command {
	c := cli.Command("remove --dir DIR --node URL (FILE | FINGERPRINT)", cobra.ExactArgs(1), "Remove a root from the draft, unless anchors depend on it")
	node := new(string)
	nodeclient.Flag(c.Flags(), node, "address of a node, whose trust lists show the anchors that are affected")
	force := c.Flags().Bool("force", false, "remove it even if anchors lose their path, or if that is unknown")
	return coordinatorDir.With(c, func(f *coordinator.Coordinator, args []string) error {
		n, err := f.Drafted(cli.Now())
		if err != nil {
			return err
		}
		root, err := namedRoot(n, args[0])
		if err != nil {
			return err
		}
		out := rootRemoveOutput{Root: describeRoots([]*certs.Certificate{root}, &f.Draft)[0]}
		if f.PublishedRoot(root) {
			out.impact = impactAt(c.Context(), f, *node, func(d *list.Document) []*list.Anchored { return coordinator.Orphans(d, n, root) })
			out.print(cli.PreviewWriter(c))
		}
		switch {
		case *force:
		case len(out.Anchors) > 0:
			return trust.Refuse(trust.NotChained, "%d anchors would lose their path, and none of their credentials would stay valid; to accept that, add --force", len(out.Anchors))
		case len(out.Unknown) > 0:
			return trust.Refuse(trust.Incomplete, "it is unknown whether anchors depend on the root; give a --node that has all trust lists, or add --force")
		}
		if err := f.RemoveRoot(root, cli.Now()); err != nil {
			return err
		}
		return cli.Emitf(c, out, "the root %s is removed from the draft; sign and publish it\n", root.SubjectText)
	})
}

// namedRoot returns the root of n that a file or a fingerprint names.
func namedRoot(n *national.Document, name string) (*certs.Certificate, error) {
	if !keydir.Exists(name) {
		return coordinator.FindRoot(n, name)
	}
	all, err := keydir.Parse(name, certs.ParseFile)
	if err != nil {
		return nil, err
	}
	if len(all) > 1 {
		return nil, fmt.Errorf("%s has %d certificates; remove one root at a time", name, len(all))
	}
	return coordinator.FindRoot(n, all[0].Digest().String())
}
