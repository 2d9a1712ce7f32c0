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

// sealActions maps the actions of `issuer seal` to the statuses that they state.
var sealActions = map[string]statuslog.Status{
	"lost":      statuslog.StatusRevoked,
	"suspend":   statuslog.StatusSuspended,
	"reinstate": statuslog.StatusValid,
	"end":       statuslog.StatusCancelled,
}

func issuerSeal() *cobra.Command {
	e := statuslog.Event{Kind: statuslog.KindSeal}
	var which sealFlags
	var keepCertificates, yes bool
	c := cli.Command(
		"seal (lost | suspend | reinstate | end) (--file FILE | --esid ID)",
		func(_ *cobra.Command, args []string) error {
			if len(args) != 1 || sealActions[args[0]] == 0 {
				return errors.New("name one action: lost, suspend, reinstate or end")
			}

			if e.Status = sealActions[args[0]]; e.Corrects != nil && e.Status != statuslog.StatusValid {
				return errors.New("--corrects needs the action reinstate")
			}

			return nil
		},
		"Change the status of an electronic seal",
	)

	c.Long = `lost (挂失): earlier sealings then need a proof of their age. Set --effective to the last time at which the seal was known to be safe.
Whoever has the seal's key can also sign without the seal. With --file, lost therefore also revokes the certificates that may use the seal.
suspend (停用) lasts until reinstate. end (注销) takes a seal out of use in good order; earlier sealings stay valid.`
	c.Flags().StringVar(&which.id, "esid", "", "the seal's esID; with --file, it chooses among several seals")
	c.Flags().StringVar(&which.name, "name", "", "the seal's name; needed unless the esID is a seal code of 14 digits")
	c.Flags().StringVar(&which.file, "file", "", "a licence that bears the seal, or the seal's own file")
	c.Flags().StringVar(&e.Reason, "reason", "", "the reason, without personal data")
	cli.TimeFlag(c, &e.Effective, "effective", "effective time, such as 2026-11-22T08:00:00Z (default: now)")
	cli.ParsedFlag(
		c,
		&e.Corrects,
		parseRef,
		"corrects",
		"",
		"with reinstate: POSITION or POSITION/INDEX of the mistaken event",
	)
	c.Flags().BoolVar(
		&keepCertificates,
		"keep-certificates",
		false,
		"with lost: do not revoke the certificates that may use the seal",
	)
	c.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	return withSender(c, func(s *sender, _ []string) error {
		s.warnUnlessSealMaker()
		seal, err := which.resolve(c)
		if err != nil {
			return err
		}

		e.Subject = seal.Subject
		events := []statuslog.Event{e}
		if e.Status == statuslog.StatusRevoked && !keepCertificates {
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
		case p.Status.IsFinal() && !e.Status.IsFinal():
			return fmt.Errorf(
				"the seal is %s, which is final; nothing was sent. If that was a mistake: hutong issuer seal reinstate --corrects",
				p.Status,
			)
		}

		out := submitOutput{Events: len(events)}
		if err := s.submit(c.Context(), events, previews, &out); err != nil {
			return err
		}

		return out.emit(c)
	})
}

// withCertificates returns the loss of a seal followed by the revocations of its signers'
// certificates, once a person has confirmed them. Nothing has verified the file that names them.
func withCertificates(c *cobra.Command, loss statuslog.Event, signers [][]byte, yes bool) ([]statuslog.Event, error) {
	events := []statuslog.Event{loss}
	for _, der := range signers {
		signer, err := certs.Parse(der)
		if err != nil {
			continue // no verdict accepts it
		}

		e := loss
		e.Kind = statuslog.KindCertificate
		e.Subject = statuslog.CertificateSubject(signer.Issuer(), signer.SerialDER)
		if !slices.Contains(events, e) {
			events = append(events, e)
			cli.Stderr(c).Printf("this certificate may use the seal: %q, digest %s\n",
				signer.SubjectText, signer.Digest().Short())
		}
	}

	if len(events) == 1 {
		cli.Stderr(c).Printf(
			"warning: the seal's key can still sign without the seal; have its certificate revoked too, or use --file with a licence\n",
		)
		return events, nil
	}

	cli.Stderr(c).Printf(
		"A revocation affects all that these certificates have signed. It counts only from their own authority; otherwise ask their CA.\n",
	)
	return events, cli.Confirm(c, yes, "Revoke them together with the seal?")
}

// sealFlags select one seal.
type sealFlags struct{ id, name, file string }

// resolve returns the seal. Without a file, it has only a subject.
func (f *sealFlags) resolve(c *cobra.Command) (seal credential.Seal, err error) {
	if f.file == "" && f.id == "" {
		return seal, errors.New("name the seal with --file or --esid")
	}

	if f.file == "" {
		seal.Subject, err = statuslog.ParseSealSubject(f.id, f.name)
		return seal, cli.AsUsageError(err, trust.Malformed)
	}

	text, err := cli.ReadCredentialArg(c, f.file)
	if err != nil {
		return seal, err
	}

	all, err := sealsIn(text)
	if err != nil {
		return seal, err
	}

	chosen := slices.DeleteFunc(slices.Clone(all), func(s credential.Seal) bool {
		return (f.id != "" && s.ID != f.id) || (f.name != "" && s.Name != f.name)
	})
	if len(chosen) == 0 ||
		slices.ContainsFunc(chosen, func(s credential.Seal) bool { return s.Subject != chosen[0].Subject }) {
		for _, s := range all {
			cli.Stderr(c).Printf("seal %q, esID %q\n", s.Name, s.ID)
		}

		return seal, errors.New("choose one of the file's seals with --esid and --name")
	}

	cli.Stderr(c).Printf("seal %q, esID %q\n", chosen[0].Name, chosen[0].ID)
	return chosen[0], nil
}

// sealsIn returns the seals of a licence or of a seal file. Their Signers include the certificate
// that used them there, because a seal may list only digests.
func sealsIn(text string) ([]credential.Seal, error) {
	if s, err := eseal.ParseSeal([]byte(text)); err == nil {
		return []credential.Seal{{
			Subject: statuslog.SealSubject(s.ID, s.Name),
			ID:      s.ID,
			Name:    s.Name,
			Signers: s.Signers,
		}}, nil
	}

	read, err := formats.Read(text, nil)
	if err != nil {
		return nil, fmt.Errorf("the file is neither a seal nor a licence: %w", err)
	}

	if read.IsPrintout { // nobody could see which seal it means, and a loss would spare the seal's certificates
		return nil, errors.New("the code of a printout does not name its seal; give the licence's file")
	}

	var seals []credential.Seal
	add := func(c *credential.Credential) bool {
		for _, s := range c.Seals {
			signer := c.Signer
			if s.Additional != nil {
				signer = s.Additional.Signer
				if c != read {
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
	read.Extend(add)
	if len(seals) == 0 {
		return nil, errors.New("the licence bears no seal")
	}

	return seals, nil
}
