package verdict

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// CouldIssue reports whether a signature that the key of a made at a time, and whose age nothing
// proves, passes the checks of grant, theft, revocation and CRLs now. It examines neither the usage
// and the validity of certificates, nor those below a. It is false if the log cannot be read.
//
// a must be from a trust list of view. It uses in.Now and in.Budget.
func CouldIssue(view *registry.View, status registry.StatusReader, a *list.AcceptedAnchor, at trust.Time, in Input) bool {
	log, err := view.OpenLog(status, a.Province, in.Now, in.Budget)
	if err != nil {
		return false
	}

	j := &judgement{view: view, status: status, cred: new(credential.Credential), in: in, validAt: log.Now}
	v := newVerdict(in)
	j.couldSignUnder(v, a, &keyUse{
		signing:     signing{province: log.Province, log: log, logOpen: true, at: at},
		role:        list.RoleIssuer,
		path:        a.Path,
		startsAtCA:  a.Certificate.IsCA,
		authorities: []string{a.Authority},
		granted:     at,
	})

	return !slices.ContainsFunc(v.Reasons, func(r Reason) bool {
		return r.Outcome != Passed && r.Finding != CertificateMayNotSign && r.Finding != CertificateNotInForce
	})
}
