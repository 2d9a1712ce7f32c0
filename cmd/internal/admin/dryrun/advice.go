package dryrun

import (
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/verdict"
)

// addCorrections fills in g.Correct with what the operator can do to make the samples pass.
func (g *Group) addCorrections() {
	if g.Change != StopsPassing && g.Change != StillNotPassing {
		return
	}

	for _, r := range g.Reasons {
		text := g.correctionFor(r.Finding)
		if text.Format != "" &&
			!slices.ContainsFunc(g.Correct, func(t phrase.Text) bool { return t.Format == text.Format }) {
			g.Correct = append(g.Correct, text)
		}
	}
}

// correctionFor returns the advice for a finding. The advice is empty if no trust list can remove
// the finding, as with an expired licence.
func (g *Group) correctionFor(f verdict.Finding) phrase.Text {
	switch f {
	case verdict.IssuerNotEnrolled, verdict.IssuerImpersonated, verdict.IssuerRuledOut, verdict.RenewalNotListed,
		verdict.CertificateReplaced:
		return phrase.New("if the authority confirms the sample, list its signer and the CAs above it; `hutong province enrol` finds them")
	case verdict.AnchorRefused:
		return phrase.New("correct the anchor that nodes would reject")
	case verdict.AnchorNotYetGranted:
		return phrase.New("the grant must start no later than %s; correct it with `hutong province anchor change --since`",
			g.earliestIssuedAt.Std().In(trust.ChinaZone).Format(time.DateOnly))
	case verdict.AnchorSuspended, verdict.AnchorWithdrawn, verdict.KeyCompromised:
		return phrase.New("check the date from which the anchor is suspended, withdrawn or compromised")
	case verdict.KeyCompromisedUnproven:
		return phrase.New("only a node can tell whether the status log proves that the credential was issued earlier")
	case verdict.TypeNotGranted:
		if len(g.credentialTypes) == 0 {
			return phrase.New("the samples state an identifier but no type, so no trust list can grant them; the authority must add the type code to its files")
		}

		return phrase.New("if the authority may issue them, add the types %.40q with `hutong province anchor change --add-type`",
			g.credentialTypes)
	case verdict.FormatNotGranted:
		return phrase.New("if the authority may use them, add the formats %q with `hutong province anchor change`",
			g.formats)
	case verdict.RoleNotGranted, verdict.AuthorityMismatch, verdict.IssuersDisagree:
		return phrase.New("check the role and the authority under which the signer is listed")
	case verdict.CertificateRevoked, verdict.SealMakerRevoked, verdict.OtherSignatureRevoked:
		return phrase.New("the national list revokes a CA that the samples rely on; the owners need new certificates, and the licences must be reissued")
	case verdict.CAReplaced:
		return phrase.New("ask the CA for its new certificate, and list it with `hutong province enrol`")
	case verdict.SealUndecided, verdict.SealMakerLapse:
		return phrase.New("check that the seal's maker is listed from a date before the file was sealed")
	case verdict.OtherSignatureOpen, verdict.LaterSignature:
		return phrase.New("check that the other signers of the file are listed")
	case verdict.FileRewritten, verdict.ChangedAfterSealing:
		if !slices.Contains(g.Reasons, verdict.LaterSignature.Reason()) {
			return phrase.New("the PDF was saved again; use the file as it was issued")
		}
	case verdict.SubjectKeyMissing:
		return phrase.New("add a subject key with `hutong province key rotate subject`")
	case verdict.StatusNotCovered:
		return phrase.New("the anchor's status coverage has not started yet")
	case verdict.SignatureInvalid, verdict.SealInvalid, verdict.OtherSignatureBad, verdict.ContentAltered:
		return phrase.New("do not change the trust list for this: the sample may be forged")
	}

	return phrase.Text{}
}
