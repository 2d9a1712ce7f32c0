package issuer

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/eseal"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func issuerSeal() *cobra.Command {
	return cli.Group("seal", "Change the status of an electronic seal",
		sealChange("lost", "Report a seal as lost (挂失); earlier sealings then need a proof of their age", statuslog.StatusRevoked),
		sealChange("suspend", "Suspend a seal (停用) until it is reinstated", statuslog.StatusSuspended),
		sealChange("reinstate", "Lift a seal's suspension; with --corrects, reverse a mistake", statuslog.StatusValid),
		sealChange("end", "Take a seal out of use in good order (注销); earlier sealings stay valid", statuslog.StatusCancelled),
		sealImport())
}

func sealChange(verb, short string, status statuslog.Status) *cobra.Command {
	e := statuslog.Event{Kind: statuslog.KindSeal, Status: status}
	var which sealFlags
	var keepCertificates, yes bool
	c := cli.Command(verb+" --node URL (--esid ID [--name NAME] | --file FILE)", cobra.NoArgs, short)
	c.Flags().StringVar(&which.id, "esid", "", "the seal's esID; with --file, it chooses among several seals")
	c.Flags().StringVar(&which.name, "name", "", "the seal's name; needed unless the esID is a seal code of 14 digits")
	c.Flags().StringVar(&which.file, "file", "", "a licence that bears the seal, or the seal's own file")
	c.MarkFlagsOneRequired("esid", "file")
	c.Flags().StringVar(&e.Reason, "reason", "", "the reason, without personal data")
	cli.TimeFlag(c, &e.Effective, "effective", "effective time, such as 2026-11-22T08:00:00Z (default: now)")
	switch status {
	case statuslog.StatusValid:
		cli.ParsedFlag(c, &e.Corrects, parseRef, "corrects", "", "POSITION or POSITION/INDEX of the mistaken event")
	case statuslog.StatusRevoked:
		c.Long = `Set --effective to the last time at which the seal was known to be safe. Whoever has the seal's key can also sign without the seal.
With --file, the command therefore also revokes the certificates that may use the seal.`
		c.Flags().BoolVar(&keepCertificates, "keep-certificates", false, "do not revoke the certificates that may use the seal")
		c.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	}
	return withSealSender(c, func(s *eventSender, _ []string) error {
		seal, err := which.resolve(c)
		if err != nil {
			return err
		}
		e.Subject = seal.Subject
		events := []statuslog.Event{e}
		if status == statuslog.StatusRevoked && !keepCertificates {
			if events, err = withCertificates(c, e, seal.Signers, yes); err != nil {
				return err
			}
		}
		previews, err := s.preview(c.Context(), events)
		if err != nil {
			return err
		}
		switch p := previews[0]; {
		case p.Fault != "":
			return trust.Refuse(trust.Malformed, "%s", p.Fault)
		case p.Status.Final() && !status.Final():
			return fmt.Errorf("the seal is %s, which is final; nothing was sent. If that was a mistake: hutong issuer seal reinstate --corrects", p.Status)
		}
		out := sealOutput{Events: len(events)}
		if err := s.submit(c.Context(), events, previews, &out); err != nil {
			return err
		}
		return out.emit(c)
	})
}

// withCertificates returns the loss of a seal followed by the revocations of its signers' certificates, once a person has confirmed them.
// Nothing has verified the file that names them.
func withCertificates(c *cobra.Command, loss statuslog.Event, signers [][]byte, yes bool) ([]statuslog.Event, error) {
	events := []statuslog.Event{loss}
	for _, der := range signers {
		signer, err := certs.Parse(der)
		if err != nil {
			continue // no verdict accepts it
		}
		e := loss
		e.Kind, e.Subject = statuslog.KindCertificate, statuslog.CertificateSubject(signer.Issuer(), signer.SerialDER)
		if !slices.Contains(events, e) {
			events = append(events, e)
			cli.Stderr(c).Printf("this certificate may use the seal: %q, digest %s\n", signer.SubjectText, signer.Digest().Short())
		}
	}
	if len(events) == 1 {
		cli.Stderr(c).Printf("warning: the seal's key can still sign without the seal; have its certificate revoked too, or use --file with a licence\n")
		return events, nil
	}
	cli.Stderr(c).Printf("A revocation affects all that these certificates have signed. It counts only from their own authority; otherwise ask their CA.\n")
	return events, cli.Confirm(c, yes, "Revoke them together with the seal?")
}

// sealFlags select one seal.
type sealFlags struct{ id, name, file string }

// resolve returns the seal. Without a file, it has only a subject.
func (f *sealFlags) resolve(c *cobra.Command) (seal credential.Seal, err error) {
	if f.file == "" {
		seal.Subject, err = statuslog.NamedSeal(f.id, f.name)
		return seal, cli.Usage(err, trust.Malformed)
	}
	text, err := cli.CredentialText(c, f.file)
	if err != nil {
		return seal, err
	}
	all, err := sealsIn(text)
	if err != nil {
		return seal, err
	}
	chosen := slices.DeleteFunc(slices.Clone(all), func(s credential.Seal) bool { return f.id != "" && s.ID != f.id || f.name != "" && s.Name != f.name })
	if len(chosen) == 0 || slices.ContainsFunc(chosen, func(s credential.Seal) bool { return s.Subject != chosen[0].Subject }) {
		for _, s := range all {
			cli.Stderr(c).Printf("seal %q, esID %q\n", s.Name, s.ID)
		}
		return seal, errors.New("choose one of the file's seals with --esid and --name")
	}
	cli.Stderr(c).Printf("seal %q, esID %q\n", chosen[0].Name, chosen[0].ID)
	return chosen[0], nil
}

// sealsIn returns the seals of a licence or of a seal file. Their Signers include the certificate that used them there, because a seal may
// list only digests.
func sealsIn(text string) ([]credential.Seal, error) {
	if s, err := eseal.ParseSeal([]byte(text)); err == nil {
		return []credential.Seal{{Subject: statuslog.SealSubject(s.ID, s.Name), ID: s.ID, Name: s.Name, Signers: s.Signers}}, nil
	}
	read, err := formats.Read(text, nil)
	if err != nil {
		return nil, fmt.Errorf("the file is neither a seal nor a licence: %w", err)
	}
	if read.Printout { // nobody could see which seal it means, and a loss would spare the seal's certificates
		return nil, errors.New("the code of a printout does not name its seal; give the licence's file")
	}
	var seals []credential.Seal
	add := func(c *credential.Credential) bool {
		for _, s := range c.Seals {
			signer := c.Signer
			if s.Additional != nil {
				if signer = s.Additional.Signer; c != read {
					break // read has it too
				}
			}
			if signer != nil {
				s.Signers = append(slices.Clip(s.Signers), signer.Raw)
			}
			seals = append(seals, s)
		}
		return false
	}
	add(read)
	if read.Extend(add); len(seals) == 0 {
		return nil, errors.New("the licence bears no seal")
	}
	return seals, nil
}
