package verdict

// judgeOriginal repeats steps 3 to 5 and the status of certificates for the signature that a copy replaces. Otherwise a new seal would
// validate a document that was sealed during a suspension or with a stolen key. It can only worsen v.
func (j *judgement) judgeOriginal(v *Verdict, sealer *signer) {
	o := j.cred.Original
	if o == nil {
		return
	}
	cred, own, keyID := *j.cred, *j, o.Signer.KeyID()
	cred.Province, cred.Issued = sealer.anchor.Province, o.Issued
	cred.Signer, cred.Chain, cred.KID = o.Signer, [][]byte{o.Signer.Raw}, keyID[:]
	own.cred, own.issued, own.proved, own.ofOriginal = &cred, o.Issued, false, true

	found := newVerdict(j.in)
	search := signerSearch{view: j.view, cred: &cred, now: j.in.Now, clockInDoubt: j.clockInDoubt, budget: j.in.Budget, attested: true}
	signers, why, detail := search.run()
	if len(signers) == 0 {
		found.report(why, detail)
	} else if granted := own.granting(signers); len(granted) > 0 {
		signers = granted
	}
	for i := range signers {
		s := signers[i].at(o.Issued)
		status := own.readStatus(s)
		own.judgeChain(found, s)
		own.judgeStanding(found, s, status)
		own.judgeGrant(found, s)
		if status.incomplete == nil {
			own.judgeCertificates(found, s, status)
		}
	}
	for _, r := range found.Reasons {
		if r.Outcome != Passed && !v.Has(r.Code) {
			v.reportIn(r.Step, r.Code, "the original's signature: "+r.Detail)
		}
	}
}
