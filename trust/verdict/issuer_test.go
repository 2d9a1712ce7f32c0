package verdict_test

import (
	"bytes"
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// stale makes Shanghai's data just stale.
func stale(w *world) { w.age(301) }

func unhinted(w *world) {
	w.c.KID = nil
	w.c.Anchor = ""
}

var signatureRows = []row{
	{"good", nil, verdict.Valid, nil},
	{"message altered", func(w *world) { w.c.Message[40] ^= 1 }, verdict.Invalid, codes{verdict.SignatureInvalid}},
	{"signature altered", func(w *world) { w.c.Signature[63] ^= 1 }, verdict.Invalid, codes{verdict.SignatureInvalid}},
	{"signature altered, list stale: the anchor's key is known all the same", func(w *world) {
		stale(w)
		w.c.Signature[3] ^= 1
	},
		verdict.Invalid, codes{verdict.SignatureInvalid, verdict.StaleHead}},
	{"signature altered, no hint but an anchor, list stale", func(w *world) {
		stale(w)
		w.c.KID = nil
		w.c.Signature[3] ^= 1
	}, verdict.Invalid, codes{verdict.SignatureInvalid, verdict.StaleHead}},
	{"signature altered, a hint but no anchor, list stale", func(w *world) {
		stale(w)
		w.c.Anchor = ""
		w.c.Signature[3] ^= 1
	}, verdict.Invalid, codes{verdict.SignatureInvalid, verdict.StaleHead}},
	{"signed by another anchor's key", func(w *world) {
		other := w.issue(claims(), keys().secondKey)
		other.KID = w.c.KID
		w.c = other
	}, verdict.Invalid, codes{verdict.SignatureInvalid}},
	{
		"token claims another algorithm",
		func(w *world) { w.c.Algorithm = "RS256" },
		verdict.Invalid,
		codes{verdict.AlgorithmMismatch},
	},
	{"token claims another algorithm, list stale", func(w *world) {
		stale(w)
		w.c.Algorithm = "RS256"
	},
		verdict.Invalid, codes{verdict.AlgorithmMismatch, verdict.StaleHead}},
	{"a hint but no anchor", func(w *world) { w.c.Anchor = "" }, verdict.Valid, nil},
	{"no anchor, another kid", func(w *world) {
		w.c.Anchor = ""
		w.c.KID = []byte("12345678")
	}, verdict.Indeterminate, codes{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled}},
	{
		"kid of another key",
		func(w *world) { w.c.KID = []byte("12345678") },
		verdict.Invalid,
		codes{verdict.IssuerImpersonated},
	},
	{"kid right but for its last byte beyond the index", func(w *world) {
		id := must(certs.Parse(keys().police)).KeyID()
		w.c.KID = append(append([]byte{}, id[:8]...), ^id[8])
	}, verdict.Invalid, codes{verdict.IssuerImpersonated}},
	{
		"kid shorter than any hint",
		func(w *world) { w.c.KID = w.c.KID[:7] },
		verdict.Invalid,
		codes{verdict.IssuerImpersonated},
	},

	{
		"unlisted anchor",
		func(w *world) { w.c.Anchor = "nobody" },
		verdict.Indeterminate,
		codes{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled},
	},
	{"unlisted anchor, head at its greatest age", func(w *world) {
		w.age(300)
		w.c.Anchor = "nobody"
	}, verdict.Indeterminate, codes{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled}},
	{
		"unlisted anchor, head a second older",
		func(w *world) {
			stale(w)
			w.c.Anchor = "nobody"
		},
		verdict.Indeterminate,
		codes{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled, verdict.IssuerUnknownInOldList, verdict.StaleHead},
	},
	{
		"unlisted anchor, stale list accepted: absence still proves nothing",
		func(w *world) {
			stale(w)
			w.q.AcceptStale = true
			w.c.Anchor = "nobody"
		},
		verdict.Indeterminate,
		codes{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled, verdict.IssuerUnknownInOldList, verdict.StaleAccepted},
	},
	{
		"unlisted anchor, clock in doubt",
		func(w *world) {
			w.q.ClockInDoubt = true
			w.c.Anchor = "nobody"
		},
		verdict.Indeterminate,
		codes{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled, verdict.IssuerUnknownInOldList, verdict.ClockInDoubt},
	},
	{
		"refused anchor",
		func(w *world) { w.province(shanghai).Types = []string{"other*"} },
		verdict.Indeterminate,
		codes{verdict.AnchorRefused},
	},
	{"refused anchor of a credential that names its key alone", func(w *world) {
		w.c.Anchor = ""
		w.province(shanghai).Types = []string{"other*"}
	},
		verdict.Indeterminate, codes{verdict.AnchorRefused}},
	{"refused anchor of such a credential, signed by somebody else", func(w *world) {
		w.c.Anchor = ""
		w.province(shanghai).Types = []string{"other*"}
		w.c.Message[40] ^= 1
	}, verdict.Indeterminate, codes{verdict.IssuerNotEnrolled}},
	{"refused anchor, list stale", func(w *world) {
		stale(w)
		w.province(shanghai).Types = []string{"other*"}
	},
		verdict.Indeterminate, codes{verdict.AnchorRefused, verdict.StaleHead}},
	{"issuer of another province", func(w *world) {
		c := claims()
		c.Province = zhejiang
		w.c = w.issue(c, keys().policeKey)
	}, verdict.Indeterminate, codes{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled}},
	{"another province's anchor named", func(w *world) {
		c := claims()
		c.Province = zhejiang
		c.Anchor = "harbour"
		w.c = w.issue(c, keys().policeKey)
	}, verdict.Invalid, codes{verdict.IssuerImpersonated}},

	{
		"the nodes of the cluster disagree",
		func(w *world) { w.split = "n1 | n2" },
		verdict.Indeterminate,
		codes{verdict.ClusterDisagrees, verdict.EvidenceUnavailable},
	},
	{"no national list", func(w *world) { w.noNational = true }, verdict.Indeterminate, codes{verdict.NotConfigured}},
	{
		"province not in the national list",
		func(w *world) { w.c.Province = "440000" },
		verdict.Indeterminate,
		codes{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled},
	},
	{
		"list never had",
		func(w *world) { delete(w.lists, shanghai) },
		verdict.Indeterminate,
		codes{verdict.TrustListUnavailable, verdict.EvidenceUnavailable},
	},
	{
		"head never had: the list does not count",
		func(w *world) { delete(w.heads, shanghai) },
		verdict.Indeterminate,
		codes{verdict.TrustListUnavailable, verdict.EvidenceUnavailable},
	},
	{
		"list keys dropped: the list counts no longer",
		func(w *world) { w.adjust = func(v *registry.View) { v.Provinces[shanghai].ListKeysRevoked = true } },
		verdict.Indeterminate,
		codes{verdict.TrustListUnavailable, verdict.EvidenceUnavailable},
	},
	{"list keys dropped, stale evidence accepted", func(w *world) {
		w.q.AcceptStale = true
		w.adjust = func(v *registry.View) { v.Provinces[shanghai].ListKeysRevoked = true }
	}, verdict.Indeterminate, codes{verdict.TrustListUnavailable, verdict.EvidenceUnavailable}},
	{
		"list keys of another province dropped",
		func(w *world) { w.adjust = func(v *registry.View) { v.Provinces[zhejiang].ListKeysRevoked = true } },
		verdict.Valid,
		nil,
	},
	{
		"province known, nothing held of it",
		func(w *world) { w.adjust = func(v *registry.View) { delete(v.Provinces, shanghai) } },
		verdict.Indeterminate,
		codes{verdict.TrustListUnavailable},
	},

	{"no hint: all anchors are tried", unhinted, verdict.Valid, nil},
	{"no hint, none fits, list current", func(w *world) {
		unhinted(w)
		w.c.Message[40] ^= 1
	}, verdict.Indeterminate, codes{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled}},
	{
		"no hint, none fits, list stale: a newer one may have the key",
		func(w *world) {
			unhinted(w)
			stale(w)
			w.c.Message[40] ^= 1
		},
		verdict.Indeterminate,
		codes{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled, verdict.IssuerUnknownInOldList, verdict.StaleHead},
	},
	{"no hint, no anchor with the algorithm", func(w *world) {
		unhinted(w)
		w.c.Algorithm = "EdDSA"
	}, verdict.Indeterminate, codes{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled}},
	{
		"no hint, no anchor with the algorithm, list stale",
		func(w *world) {
			unhinted(w)
			stale(w)
			w.c.Algorithm = "EdDSA"
		},
		verdict.Indeterminate,
		codes{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled, verdict.IssuerUnknownInOldList, verdict.StaleHead},
	},
	{"no hint, as many anchors as are tried", func(w *world) {
		unhinted(w)
		crowd(w, 126)
	}, verdict.Valid, nil},
	{"no hint, one anchor more", func(w *world) {
		unhinted(w)
		crowd(w, 127)
	}, verdict.Indeterminate, codes{verdict.TooManyCandidates}},

	{"no province, unlisted", func(w *world) {
		w.c.Province = ""
		w.c.Anchor = "nobody"
	}, verdict.Indeterminate, codes{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled}},
	{"no province, unlisted, one province's list stale", func(w *world) {
		w.heads[hainan].Issued = now - 301
		w.c.Province = ""
		w.c.Anchor = "nobody"
	},
		verdict.Indeterminate, codes{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled}},
	{"no province, unlisted, one province's list never had", func(w *world) {
		delete(w.lists, hainan)
		w.c.Province = ""
		w.c.Anchor = "nobody"
	},
		verdict.Indeterminate, codes{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled}},
}

// crowd fills Shanghai's list with n more anchors of another key.
func crowd(w *world, n int) {
	anchors := w.lists[shanghai].Anchors
	for i := range n {
		anchors = append(anchors, anchor(fmt.Sprintf("z%03d", i), cityHall, keys().harbour))
	}

	w.lists[shanghai].Anchors = anchors
}

// cas fills Zhejiang's list with more CA anchors for the police than are tried for one credential.
func cas(w *world, certificate []byte) {
	for i := range 200 {
		a := anchor(fmt.Sprintf("z%03d", i), harbour, certificate)
		a.Subjects = []string{police}
		w.lists[zhejiang].Anchors = append(w.lists[zhejiang].Anchors, a)
	}
}

// ministry is the code of a central body, which has no home province of its own.
const ministry = "11100000000000000G"

func twin(w *world) *list.Anchor {
	w.province(zhejiang).Authorities = []string{police}
	w.lists[zhejiang].Anchors = append(w.lists[zhejiang].Anchors, anchor("police", harbour, keys().police))
	return w.anchor(zhejiang, "police")
}

// double gives Shanghai's police certificate a second entry of the same list.
func double(w *world, id, authority string) *list.Anchor {
	w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, anchor(id, authority, keys().police))
	return w.anchor(shanghai, id)
}

var severalIssuersRows = []row{
	{"no province, two agree", func(w *world) {
		twin(w)
		w.c.Province = ""
		w.c.Authority = ""
	}, verdict.Valid, codes{verdict.SeveralIssuers}},
	{"no province, the same authority in both: that of its own province decides", func(w *world) {
		twin(w).Authority = police
		w.c.Province = ""
	}, verdict.Valid, nil},
	{"no province, another one withdraws the authority", func(w *world) {
		a := twin(w)
		a.Authority = police
		withdraw(a, issued)
		w.c.Province = ""
	}, verdict.Valid, nil},
	{"no province, its own one withdraws the authority", func(w *world) {
		twin(w).Authority = police
		withdraw(w.police(), issued)
		w.c.Province = ""
	},
		verdict.Invalid, codes{verdict.AnchorWithdrawn}},
	{"one list, two authorities agree", func(w *world) {
		double(w, "twice", cityHall)
		w.c.Anchor = ""
		w.c.Authority = ""
	}, verdict.Valid, codes{verdict.SeveralIssuers}},
	{"no province, another one lists the certificate as withdrawn", func(w *world) {
		withdraw(twin(w), issued)
		w.c.Province = ""
		w.c.Authority = ""
	}, verdict.Indeterminate, codes{verdict.IssuersDisagree}},
	{"no province, another one lists the certificate as suspended", func(w *world) {
		suspend(twin(w), issued)
		w.c.Province = ""
		w.c.Authority = ""
	}, verdict.Indeterminate, codes{verdict.IssuersDisagree}},
	{"no province, another one ended before", func(w *world) {
		twin(w)
		preferGoodStanding(w.province(zhejiang), national.Withdrawn, issued)
		w.c.Province = ""
		w.c.Authority = ""
	}, verdict.Indeterminate, codes{verdict.IssuersDisagree}},
	{"no province, both withdrew it", func(w *world) {
		withdraw(twin(w), issued)
		withdraw(w.police(), issued)
		w.c.Province = ""
		w.c.Authority = ""
	}, verdict.Invalid, codes{verdict.AnchorWithdrawn, verdict.SeveralIssuers}},
	{"no province, a ministry: the province to which the national list grants it decides", func(w *world) {
		w.police().Authority = ministry
		w.province(shanghai).Authorities = []string{ministry}
		twin(w).Authority = ministry
		w.province(zhejiang).Authorities = []string{police}
		withdraw(w.police(), issued)
		w.c.Province = ""
		w.c.Authority = ministry
	}, verdict.Invalid, codes{verdict.AnchorWithdrawn}},
	{"no province, a region for the authority: another province lists it so", func(w *world) {
		twin(w).Authority = "310100"
		withdraw(w.police(), issued)
		w.c.Province = ""
		w.c.Authority = "310100"
	}, verdict.Invalid, codes{verdict.AnchorWithdrawn, verdict.AuthorityNonStandard}},
	{"no province, another one grants the type", func(w *world) {
		twin(w).Authority = police
		w.police().CredentialTypes = []string{health}
		w.c.Province = ""
	}, verdict.Indeterminate, codes{verdict.TypeNotGranted}},
	{"no province, the list of the authority's own one counts no longer", func(w *world) {
		twin(w).Authority = police
		w.c.Province = ""
		w.adjust = func(v *registry.View) { v.Provinces[shanghai].ListKeysRevoked = true }
	}, verdict.Indeterminate, codes{verdict.TrustListUnavailable}},
	{"another province lists its own key as this authority's", func(w *world) {
		twin(w).Authority = police
		w.province(zhejiang).Authorities = nil
		w.c.Province = zhejiang
	}, verdict.Indeterminate, codes{verdict.AnchorRefused, verdict.IssuerInDoubt}},
	{"no province, the authority's own one has too many entries", func(w *world) {
		for i := range 128 {
			double(w, fmt.Sprintf("z%03d", i), police)
		}

		twin(w).Authority = police
		w.c.Province = ""
		w.c.Anchor = ""
	}, verdict.Indeterminate, codes{verdict.TooManyCandidates}},
	{"the signed province decides", func(w *world) { withdraw(twin(w), issued) }, verdict.Valid, nil},
	{"the signed authority decides", func(w *world) {
		withdraw(twin(w), issued)
		w.c.Province = ""
	}, verdict.Valid, nil},
	{"no province, both say no", func(w *world) {
		twin(w)
		w.c.Province = ""
		w.c.Authority = ""
		w.q.Now = w.c.ExpiresAt + 1
		w.newest = 0
		everFresh(w)
	},
		verdict.Invalid, codes{verdict.Expired, verdict.SeveralIssuers}},
	{"one list, the second entry grants another type", func(w *world) {
		double(w, "twice", police).CredentialTypes = []string{health}
		w.c.Anchor = ""
	}, verdict.Valid, nil},
	{"one list, the second entry has another role", func(w *world) {
		double(w, "twice", police).Roles = []list.Role{list.RoleTimestamp}
		w.c.Anchor = ""
	}, verdict.Valid, nil},
	{"one list, the second entry has another format", func(w *world) {
		double(w, "twice", police).Formats = []string{"OFD"}
		w.c.Anchor = ""
	}, verdict.Valid, nil},
	{"one list, one authority, two entries agree", func(w *world) {
		double(w, "twice", police)
		w.c.Anchor = ""
	}, verdict.Valid, nil},
	{"one list, a withdrawn and a granted entry", func(w *world) {
		withdraw(double(w, "twice", police), issued)
		w.c.Anchor = ""
	},
		verdict.Indeterminate, codes{verdict.IssuersDisagree}},
	{"one list, the withdrawn entry first", func(w *world) {
		withdraw(double(w, "a", police), issued)
		sortAnchors(w)
		w.c.Anchor = ""
	},
		verdict.Indeterminate, codes{verdict.IssuersDisagree}},
	{"one list, neither entry grants", func(w *world) {
		double(w, "twice", police).CredentialTypes = []string{health}
		w.police().CredentialTypes = []string{health}
		w.c.Anchor = ""
	}, verdict.Indeterminate, codes{verdict.TypeNotGranted}},
}

func sortAnchors(w *world) {
	a := w.lists[shanghai].Anchors
	for i := len(a) - 1; i > 0 && a[i-1].ID > a[i].ID; i-- {
		a[i-1], a[i] = a[i], a[i-1]
	}
}

// everFresh makes all lists and heads fresh at the time of the request.
func everFresh(w *world) {
	w.national.NextUpdate = w.q.Now + day
	for _, l := range w.lists {
		l.NextUpdate = w.q.Now + day
	}

	for _, h := range w.heads {
		h.Issued = w.q.Now
	}

	w.newest = w.q.Now
}

var chainRows = []row{
	{"listed subject under the CA", func(w *world) { w.carry(keys().leaf) }, verdict.Valid, nil},
	{
		"listed subject through a carried CA",
		func(w *world) { w.carry(keys().deepLeaf, keys().subCA.Raw) },
		verdict.Valid,
		nil,
	},
	{
		"three certificates carried, the anchor's own among them",
		func(w *world) { w.carry(keys().deepLeaf, keys().subCA.Raw, keys().ca.Raw) },
		verdict.Valid,
		nil,
	},
	{"listed by the digest of its name", func(w *world) {
		w.anchor(shanghai, "ca").Subjects = []string{must(certs.Parse(keys().unlisted)).SubjectDigest().String()}
		w.carry(keys().unlisted)
	}, verdict.Valid, nil},
	{"no anchor named", func(w *world) {
		w.carry(keys().leaf)
		w.c.Anchor = ""
	}, verdict.Valid, nil},
	{"no province named, hundreds of other CAs in another", func(w *world) {
		cas(w, keys().subCA.Raw)
		w.carry(keys().leaf)
		w.c.Province = ""
		w.c.Anchor = ""
	}, verdict.Valid, nil},
	{"no province named, the same CA hundreds of times in another", func(w *world) {
		cas(w, keys().ca.Raw)
		w.carry(keys().leaf)
		w.c.Province = ""
		w.c.Anchor = ""
	}, verdict.Valid, nil},
	{"the same CA hundreds of times in the province itself", func(w *world) {
		cas(w, keys().ca.Raw)
		w.lists[shanghai].Anchors = w.lists[zhejiang].Anchors
		w.province(shanghai).Authorities = []string{harbour}
		w.carry(keys().leaf)
		w.c.Anchor = ""
	},
		verdict.Indeterminate, codes{verdict.TooManyCandidates}},
	{"subject not listed", func(w *world) { w.carry(keys().unlisted) }, verdict.Indeterminate, inDoubt},
	{
		"subject not listed, list stale",
		func(w *world) {
			stale(w)
			w.carry(keys().unlisted)
		},
		verdict.Indeterminate,
		codes{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled, verdict.IssuerUnknownInOldList, verdict.StaleHead},
	},
	{"no subject listed: the CA speaks for nobody", func(w *world) {
		w.anchor(shanghai, "ca").Subjects = []string{}
		w.carry(keys().leaf)
	},
		verdict.Indeterminate, codes{verdict.IssuerNotEnrolled}},
	{
		"under another CA of the same subject",
		func(w *world) { w.carry(keys().foreignLeaf) },
		verdict.Indeterminate,
		inDoubt,
	},
	{
		"under another CA, which is carried too",
		func(w *world) { w.carry(keys().foreignLeaf, keys().foreignCA.Raw) },
		verdict.Indeterminate,
		inDoubt,
	},
	{
		"under another CA, list stale",
		func(w *world) {
			stale(w)
			w.carry(keys().foreignLeaf)
		},
		verdict.Indeterminate,
		codes{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled, verdict.IssuerUnknownInOldList, verdict.StaleHead},
	},
	{"carried CA missing", func(w *world) { w.carry(keys().deepLeaf) }, verdict.Indeterminate, inDoubt},
	{"the CA signs itself", func(w *world) {
		c := claims()
		c.Anchor = "ca"
		w.c = w.issue(c, keys().caKey)
	}, verdict.Indeterminate, codes{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled}},
	{"the CA signs itself and carries its certificate", func(w *world) {
		c := claims()
		c.Anchor = "ca"
		w.c = w.issue(c, keys().caKey, keys().ca.Raw)
	}, verdict.Indeterminate, codes{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled}},
	{"signature of another key than the carried one", func(w *world) {
		w.carry(keys().leaf)
		w.c.Signature[5] ^= 1
	}, verdict.Invalid, codes{verdict.SignatureInvalid}},
	{"signature of another key than the carried one, list stale", func(w *world) {
		stale(w)
		w.carry(keys().leaf)
		w.c.Signature[5] ^= 1
	},
		verdict.Invalid, codes{verdict.SignatureInvalid, verdict.StaleHead}},
	{"carried key of another algorithm", func(w *world) {
		w.carry(keys().leaf)
		w.c.Algorithm = "RS256"
	}, verdict.Invalid, codes{verdict.AlgorithmMismatch}},
	{"hint of another key than the carried one", func(w *world) {
		w.carry(keys().leaf)
		w.c.KID = []byte("12345678")
	}, verdict.Indeterminate, codes{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled}},
	{"carried certificate unreadable", func(w *world) {
		w.carry(keys().leaf)
		w.c.Chain[0] = w.c.Chain[0][1:]
	}, verdict.Indeterminate, codes{verdict.ChainUnreadable, verdict.IssuerInDoubt, verdict.IssuerNotEnrolled}},
	{"four certificates carried", func(w *world) {
		w.carry(keys().leaf)
		w.c.Chain = append(w.c.Chain, keys().ca.Raw, keys().ca.Raw, keys().ca.Raw)
	}, verdict.Indeterminate, codes{verdict.ChainUnreadable, verdict.IssuerInDoubt, verdict.IssuerNotEnrolled}},

	{"issued in the first second of the certificates", func(w *world) {
		w.c.IssuedAt = begin
		since(w.police(), begin)
	}, verdict.Valid, nil},
	{"issued a second before", func(w *world) {
		w.c.IssuedAt = begin - 1
		since(w.police(), begin-1)
	}, verdict.Invalid, codes{verdict.CertificateNotInForce}},
	{"carried certificate, issued in its last second", func(w *world) {
		w.carry(keys().shortLeaf)
		w.c.IssuedAt = issued + day
	}, verdict.Valid, nil},
	{"carried certificate, issued a second after its end", func(w *world) {
		w.carry(keys().shortLeaf)
		w.c.IssuedAt = issued + day + 1
	}, verdict.Invalid, codes{verdict.CertificateNotInForce}},
	{"carried certificate, issued a second before its begin", func(w *world) {
		w.carry(keys().shortLeaf)
		w.c.IssuedAt = issued - day - 1
	}, verdict.Invalid, codes{verdict.CertificateNotInForce}},
	{"certificates have ended since: no fault", func(w *world) {
		w.q.Now = end + 1
		w.c.ExpiresAt = end + day
		everFresh(w)
	}, verdict.Valid, nil},

	{"no time of issue: the begin of validity decides", func(w *world) {
		w.c.IssuedAt = 0
		w.c.NotBefore = begin - 1
	},
		verdict.Invalid, codes{verdict.CertificateNotInForce, verdict.AnchorNotYetGranted}},
	{"no time of issue, begin of validity inside", func(w *world) {
		w.c.IssuedAt = 0
		w.c.NotBefore = issued
	}, verdict.Valid, nil},
	{
		"no time at all: the requested time decides",
		func(w *world) { w.c.IssuedAt = 0 },
		verdict.Valid,
		codes{verdict.IssueTimeAbsent},
	},
	{"no time at all, asked about a day before the grant", func(w *world) {
		w.c.IssuedAt = 0
		w.q.ValidAt = grant - 1
	},
		verdict.Indeterminate, codes{verdict.AnchorNotYetGranted, verdict.StatusNotCovered, verdict.IssueTimeAbsent}},
	{
		"certificate for encryption only",
		func(w *world) { w.police().Certificate = forEncryption(keys().root, keys().rootKey) },
		verdict.Indeterminate,
		codes{verdict.CertificateMayNotSign},
	},
	{
		"single signer for encryption only",
		func(w *world) { w.singleUnder(forEncryption(keys().foreignCA, keys().foreignCAKey)) },
		verdict.Valid,
		codes{verdict.CertificateUsageUnusual},
	},
	{"single signer with a critical extension that nobody knows", func(w *world) {
		const (
			keyUsage = "\x06\x03\x55\x1d\x0f\x01\x01\xff"
			unknown  = "\x06\x03\x55\x1d\x63\x01\x01\xff"
		)
		w.singleUnder(bytes.Replace(keys().police, []byte(keyUsage), []byte(unknown), 1))
	}, verdict.Indeterminate, codes{verdict.AnchorRefused}},
}

// forEncryption returns a certificate of the police's key whose key usage forbids signing.
func forEncryption(by *certs.Certificate, byKey *sm2sig.PrivateKey) []byte {
	return certify("police", keys().policeKey, by, byKey, func(t *certs.Template) {
		t.KeyUsage = certs.KeyEncipherment
	}).Raw
}

// singleUnder makes the police a single signer with this certificate.
func (w *world) singleUnder(certificate []byte) {
	w.national.Roots = append(w.national.Roots, certificate)
	w.police().Certificate = certificate
}

func since(a *list.Anchor, t trust.Time) {
	a.Since = t
	a.StatusCoverage.Since = t
}

func withdraw(a *list.Anchor, t trust.Time) {
	a.History = append(a.History, list.Period{Status: a.Status, Since: a.Since})
	a.Status = list.Withdrawn
	a.Since = t
}

func suspend(a *list.Anchor, t trust.Time) {
	withdraw(a, t)
	a.Status = list.Suspended
}

func reinstate(a *list.Anchor, t trust.Time) {
	withdraw(a, t)
	a.Status = list.Granted
}

func preferGoodStanding(p *national.Province, s national.Status, t trust.Time) {
	p.History = append(p.History, national.Period{Status: p.Status, Since: p.Since})
	p.Status = s
	p.Since = t
	if s == national.Withdrawn {
		p.LastHead = &national.HeadRef{Epoch: 1, Sequence: 5, Digest: trust.Digest{1, 0}}
	}
}

var standingRows = []row{
	{"granted since the second of issue", func(w *world) { since(w.police(), issued) }, verdict.Valid, nil},
	{
		"granted a second later",
		func(w *world) { since(w.police(), issued+1) },
		verdict.Indeterminate,
		codes{verdict.AnchorNotYetGranted},
	},
	{
		"withdrawn a second after issue",
		func(w *world) { withdraw(w.police(), issued+1) },
		verdict.Valid,
		codes{verdict.AnchorWithdrawnLater},
	},
	{
		"withdrawn in the second of issue",
		func(w *world) { withdraw(w.police(), issued) },
		verdict.Invalid,
		codes{verdict.AnchorWithdrawn},
	},
	{
		"withdrawn a second before issue",
		func(w *world) { withdraw(w.police(), issued-1) },
		verdict.Invalid,
		codes{verdict.AnchorWithdrawn},
	},
	{"withdrawn before issue, asked about a day before the withdrawal", func(w *world) {
		withdraw(w.police(), issued-day)
		w.q.ValidAt = issued - 2*day
	},
		verdict.Invalid, codes{verdict.AnchorWithdrawn, verdict.NotYetValid}},
	{"withdrawn before issue, past grace: it stays failed", func(w *world) {
		withdraw(w.police(), issued)
		w.age(300 + 86400 + 1)
	},
		verdict.Invalid, codes{verdict.AnchorWithdrawn, verdict.PastGrace}},
	{"withdrawal that lies ahead", func(w *world) { withdraw(w.police(), now+1) }, verdict.Valid, nil},
	{
		"withdrawn this second",
		func(w *world) { withdraw(w.police(), now) },
		verdict.Valid,
		codes{verdict.AnchorWithdrawnLater},
	},
	{
		"suspended a second after issue",
		func(w *world) { suspend(w.police(), issued+1) },
		verdict.Valid,
		codes{verdict.AnchorSuspendedLater},
	},
	{
		"suspended in the second of issue",
		func(w *world) { suspend(w.police(), issued) },
		verdict.Indeterminate,
		codes{verdict.AnchorSuspended},
	},
	{"suspended before issue, past grace", func(w *world) {
		suspend(w.police(), issued)
		w.age(300 + 86400 + 1)
	},
		verdict.Indeterminate, codes{verdict.AnchorSuspended, verdict.PastGrace}},
	{"suspended at issue, reinstated since", func(w *world) {
		suspend(w.police(), issued-1)
		reinstate(w.police(), issued+1)
	},
		verdict.Indeterminate, codes{verdict.AnchorSuspended}},
	{"reinstated in the second of issue", func(w *world) {
		suspend(w.police(), issued-1)
		reinstate(w.police(), issued)
	}, verdict.Valid, nil},

	{
		"province withdrawn a second after issue",
		func(w *world) { preferGoodStanding(w.province(shanghai), national.Withdrawn, issued+1) },
		verdict.Indeterminate,
		codes{verdict.ProvinceWithdrawnLater},
	},
	{
		"province withdrawn in the second of issue",
		func(w *world) { preferGoodStanding(w.province(shanghai), national.Withdrawn, issued) },
		verdict.Invalid,
		codes{verdict.ProvinceWithdrawn},
	},
	{
		"province suspended a second after issue",
		func(w *world) { preferGoodStanding(w.province(shanghai), national.Suspended, issued+1) },
		verdict.Indeterminate,
		codes{verdict.ProvinceSuspendedLater},
	},
	{
		"province suspended in the second of issue",
		func(w *world) { preferGoodStanding(w.province(shanghai), national.Suspended, issued) },
		verdict.Indeterminate,
		codes{verdict.ProvinceSuspended},
	},
	{
		"another province suspended",
		func(w *world) { preferGoodStanding(w.province(zhejiang), national.Suspended, issued) },
		verdict.Valid,
		nil,
	},
	{
		"province suspended, and this clock is behind",
		func(w *world) { preferGoodStanding(w.province(shanghai), national.Suspended, now+1) },
		verdict.Indeterminate,
		codes{verdict.ProvinceSuspendedLater},
	},
	{"province suspended, stale data accepted", func(w *world) {
		preferGoodStanding(w.province(shanghai), national.Suspended, issued+1)
		w.q.AcceptStale = true
	}, verdict.Indeterminate, codes{verdict.ProvinceSuspendedLater}},
	{"province withdrawn, revocation known", func(w *world) {
		preferGoodStanding(w.province(shanghai), national.Withdrawn, issued+1)
		w.say(shanghai, w.police().Authority, 1, statuslog.Event{Status: statuslog.StatusRevoked, Effective: issued})
	}, verdict.Invalid, codes{verdict.CredentialRevoked, verdict.ProvinceWithdrawnLater}},
	{
		"issued before the province joined",
		func(w *world) { w.province(shanghai).Since = issued + 1 },
		verdict.Valid,
		nil,
	},
	{"both province and anchor: the worse decides", func(w *world) {
		preferGoodStanding(w.province(shanghai), national.Withdrawn, issued)
		suspend(w.police(), issued)
	}, verdict.Invalid, codes{verdict.ProvinceWithdrawn, verdict.AnchorSuspended}},
	{"withdrawn province: its last head does not age", func(w *world) {
		preferGoodStanding(w.province(shanghai), national.Withdrawn, issued+1)
		w.q.Now = now + 40*day
		w.national.NextUpdate = w.q.Now
	}, verdict.Indeterminate, codes{verdict.ProvinceWithdrawnLater}},
	{"withdrawn province: another head than the last ages", func(w *world) {
		preferGoodStanding(w.province(shanghai), national.Withdrawn, issued+1)
		w.province(shanghai).LastHead.Digest[5] = 1
		stale(w)
	}, verdict.Indeterminate, codes{verdict.ProvinceWithdrawnLater, verdict.StaleHead}},
	{"sealed while the province was suspended, stamped afterwards", func(w *world) {
		stampedAt(issued+60, plainStamp)(w)
		preferGoodStanding(w.province(shanghai), national.Suspended, issued-day)
		preferGoodStanding(w.province(shanghai), national.Admitted, issued+1)
	}, verdict.Indeterminate, codes{verdict.ProvinceSuspended, verdict.Timestamped, verdict.StatusNotPublished}},
}

// compromise marks the police key as compromised since t, with the log trusted up to and including
// position 4.
func compromise(w *world, t trust.Time) {
	four := uint64(4)
	w.police().CompromisedSince = t
	w.police().LastTrustedIndex = &four
}

// issuance returns the event that registers the credential's content at time t.
func (w *world) issuance(t trust.Time) statuslog.Event {
	subject := statuslog.IssuanceSubject(w.c.Message, w.c.Signature)
	return statuslog.Event{Kind: statuslog.KindIssuance, Subject: subject, Status: statuslog.StatusValid, Effective: t}
}

func proveAt(w *world, authority string, position uint64) {
	w.say(shanghai, authority, position, w.issuance(issued))
}

var compromiseRows = []row{
	{"issued at the compromise", func(w *world) {
		compromise(w, issued)
		proveAt(w, police, 4)
	}, verdict.Invalid, codes{verdict.KeyCompromised}},
	{"issued a second before, leaf at the last trusted position", func(w *world) {
		compromise(w, issued+1)
		proveAt(w, police, 4)
	},
		verdict.Valid, codes{verdict.KeyCompromisedLater}},
	{"issued a second before, a trusted position that was filled at the theft", func(w *world) {
		compromise(w, issued+1)
		w.say(shanghai, police, 4, w.issuance(issued+1))
	},
		verdict.Indeterminate, codes{verdict.KeyCompromisedUnproven}},
	{"issued a second before, leaf one position later", func(w *world) {
		compromise(w, issued+1)
		proveAt(w, police, 5)
	},
		verdict.Indeterminate, codes{verdict.KeyCompromisedUnproven}},
	{
		"issued before, no leaf",
		func(w *world) { compromise(w, issued+1) },
		verdict.Indeterminate,
		codes{verdict.KeyCompromisedUnproven},
	},
	{"issued before, another authority's leaf", func(w *world) {
		compromise(w, issued+1)
		proveAt(w, cityHall, 1)
	},
		verdict.Indeterminate, codes{verdict.KeyCompromisedUnproven}},
	{"issued before, credential without a handle", func(w *world) {
		compromise(w, issued+1)
		proveAt(w, police, 1)
		w.c.Handle = nil
	},
		verdict.Indeterminate, codes{verdict.StatusSubjectMissing, verdict.KeyCompromisedLater}},
	{"registered too often, after the theft", func(w *world) {
		compromise(w, issued+1)
		at := subjectOf{shanghai, statuslog.KindIssuance, w.issuance(now).Subject}
		w.log.entries[at] = statuslog.OverflowEntries(police, at.k, at.s, statuslog.EventRef{}, nil)
	}, verdict.Indeterminate, codes{verdict.KeyCompromisedUnproven}},
	{"other content under the handle of a registered credential", func(w *world) {
		compromise(w, issued+1)
		proveAt(w, police, 1)
		w.state(statuslog.StatusValid, issued)
		forged := claims()
		forged.ExpiresAt = 0
		w.c = w.issue(forged, keys().policeKey)
	}, verdict.Indeterminate, codes{verdict.KeyCompromisedUnproven}},
	{"compromised and withdrawn, issued between", func(w *world) {
		compromise(w, issued)
		withdraw(w.police(), issued+day)
		proveAt(w, police, 1)
	},
		verdict.Invalid, codes{verdict.KeyCompromised, verdict.AnchorWithdrawnLater}},
	{"compromised and withdrawn, proven older than both", func(w *world) {
		compromise(w, issued+1)
		withdraw(w.police(), issued+day)
		proveAt(w, police, 1)
	},
		verdict.Valid, codes{verdict.AnchorWithdrawnLater, verdict.KeyCompromisedLater}},
	{"log unreadable", func(w *world) {
		compromise(w, issued+1)
		proveAt(w, police, 1)
		w.breakLog(shanghai, statuslog.KindIssuance, w.issuance(issued).Subject)
	}, verdict.Indeterminate, codes{verdict.KeyCompromisedUnproven}},
	{"another anchor states an earlier theft", func(w *world) {
		compromise(w, issued+day)
		stolen(double(w, "twice", cityHall))
	}, verdict.Invalid, codes{verdict.KeyCompromised}},
}

var grantRows = []row{
	{
		"no role as an issuer",
		func(w *world) { w.police().Roles = []list.Role{list.RoleSealMaker} },
		verdict.Indeterminate,
		codes{verdict.RoleNotGranted},
	},
	{
		"another type",
		func(w *world) { w.c.Type = residence + "9" },
		verdict.Indeterminate,
		codes{verdict.TypeNotGranted},
	},
	{"no type", func(w *world) { w.c.Type = "" }, verdict.Indeterminate, codes{verdict.TypeNotGranted}},
	{
		"another format",
		func(w *world) { w.police().Formats = []string{"OFD"} },
		verdict.Indeterminate,
		codes{verdict.FormatNotGranted},
	},
	{"type and format", func(w *world) {
		w.police().Formats = []string{"OFD"}
		w.c.Type = "x"
	}, verdict.Indeterminate, codes{verdict.TypeNotGranted, verdict.FormatNotGranted}},
	{"algorithm that the province may not use", func(w *world) {
		w.adjust = func(v *registry.View) {
			entry := *v.Provinces[shanghai].Entry
			entry.Algorithms = []string{"RS256"}
			v.Provinces[shanghai].Entry = &entry
		}
	}, verdict.Indeterminate, codes{verdict.AlgorithmNotAccepted}},
	{"no authority named", func(w *world) { w.c.Authority = "" }, verdict.Valid, nil},
	{
		"another authority of the list",
		func(w *world) { w.c.Authority = cityHall },
		verdict.Invalid,
		codes{verdict.AuthorityMismatch},
	},
	{
		"an authority of nowhere, sound code",
		func(w *world) { w.c.Authority = stranger },
		verdict.Invalid,
		codes{verdict.AuthorityMismatch},
	},
	{"named as another type", func(w *world) {
		catalogued(w, healthEntry)
		titled(w, "健康证")
	}, verdict.Valid, codes{verdict.TypeNameMismatch}},
	{
		"region as the authority",
		func(w *world) { w.c.Authority = "310100" },
		verdict.Valid,
		codes{verdict.AuthorityNonStandard},
	},
	{"mistyped check character", func(w *world) {
		last := "0"
		if police[17:] == last {
			last = "1"
		}

		w.c.Authority = police[:17] + last
	}, verdict.Valid, codes{verdict.AuthorityNonStandard}},
	{"another authority's code of no standard form", func(w *world) {
		w.anchor(shanghai, "second").Authority = "310100"
		w.c.Authority = "310100"
	},
		verdict.Invalid, codes{verdict.AuthorityMismatch}},
	{"the identifier names another authority", func(w *world) {
		w.c.Identifier = identifierOf(cityHall)
		w.police().StatusCoverage = list.Coverage{Kind: list.CoverageNone}
	}, verdict.Invalid, codes{verdict.AuthorityMismatch, verdict.StatusNotPublished}},
}
