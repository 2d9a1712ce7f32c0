package verdict

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// CouldIssue reports whether a signature that the anchor's key made at signedAt, with no proof of
// its age, now passes the checks for grant, key compromise, revocation and CRLs. It does not
// examine the usage or validity periods of certificates, or any certificate below the anchor. It
// returns false if the log cannot be read.
//
// anchor must come from a trust list of view. Of input, only Now and Budget are used.
func CouldIssue(
	view *registry.View,
	statusReader registry.StatusReader,
	anchor *list.AcceptedAnchor,
	signedAt trust.Time,
	input Input,
) bool {
	log, err := view.OpenLog(statusReader, anchor.Province, input.Now, input.Budget)
	if err != nil {
		return false
	}

	j := &judgement{
		view:         view,
		statusReader: statusReader,
		cred:         new(credential.Credential),
		input:        input,
		validAt:      log.Now,
	}
	v := newVerdict(input)
	j.judgeKeyUseUnder(v, anchor, &keyUse{
		signingContext:  signingContext{province: log.Province, log: log, isLogOpen: true, signedAt: signedAt},
		role:            list.RoleIssuer,
		path:            anchor.Path,
		startsAtCA:      anchor.Certificate.IsCA,
		authorities:     []string{anchor.Authority},
		grantRequiredAt: signedAt,
	})

	return !slices.ContainsFunc(v.Reasons, func(r Reason) bool {
		return r.Outcome != Passed && r.Finding != CertificateMayNotSign && r.Finding != CertificateNotInForce
	})
}
