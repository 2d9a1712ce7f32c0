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

// makeHeadStale makes Shanghai's data just stale.
func makeHeadStale(w *world) { w.setHeadAge(301) }

func removeKeyHints(w *world) {
	w.cred.KID = nil
	w.cred.Anchor = ""
}

var signatureRows = []verdictCase{
	{"good", nil, verdict.Valid, nil},
	{
		"message altered",
		func(w *world) { w.cred.Message[40] ^= 1 },
		verdict.Invalid,
		findingList{verdict.SignatureInvalid},
	},
	{
		"signature altered",
		func(w *world) { w.cred.Signature[63] ^= 1 },
		verdict.Invalid,
		findingList{verdict.SignatureInvalid},
	},
	{"signature altered, list stale: the anchor's key is known all the same", func(w *world) {
		makeHeadStale(w)
		w.cred.Signature[3] ^= 1
	},
		verdict.Invalid, findingList{verdict.SignatureInvalid, verdict.StaleHead}},
	{"signature altered, no hint but an anchor, list stale", func(w *world) {
		makeHeadStale(w)
		w.cred.KID = nil
		w.cred.Signature[3] ^= 1
	}, verdict.Invalid, findingList{verdict.SignatureInvalid, verdict.StaleHead}},
	{"signature altered, a hint but no anchor, list stale", func(w *world) {
		makeHeadStale(w)
		w.cred.Anchor = ""
		w.cred.Signature[3] ^= 1
	}, verdict.Invalid, findingList{verdict.SignatureInvalid, verdict.StaleHead}},
	{"signed by another anchor's key", func(w *world) {
		other := w.issueCode(defaultClaims(), keys().secondKey)
		other.KID = w.cred.KID
		w.cred = other
	}, verdict.Invalid, findingList{verdict.SignatureInvalid}},
	{
		"token claims another algorithm",
		func(w *world) { w.cred.Algorithm = "RS256" },
		verdict.Invalid,
		findingList{verdict.AlgorithmMismatch},
	},
	{"token claims another algorithm, list stale", func(w *world) {
		makeHeadStale(w)
		w.cred.Algorithm = "RS256"
	},
		verdict.Invalid, findingList{verdict.AlgorithmMismatch, verdict.StaleHead}},
	{"a hint but no anchor", func(w *world) { w.cred.Anchor = "" }, verdict.Valid, nil},
	{"no anchor, another kid", func(w *world) {
		w.cred.Anchor = ""
		w.cred.KID = []byte("12345678")
	}, verdict.Indeterminate, findingList{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled}},
	{
		"kid of another key",
		func(w *world) { w.cred.KID = []byte("12345678") },
		verdict.Invalid,
		findingList{verdict.IssuerImpersonated},
	},
	{"kid right but for its last byte beyond the index", func(w *world) {
		id := must(certs.Parse(keys().police)).KeyID()
		w.cred.KID = append(append([]byte{}, id[:8]...), ^id[8])
	}, verdict.Invalid, findingList{verdict.IssuerImpersonated}},
	{
		"kid shorter than any hint",
		func(w *world) { w.cred.KID = w.cred.KID[:7] },
		verdict.Invalid,
		findingList{verdict.IssuerImpersonated},
	},

	{
		"unlisted anchor",
		func(w *world) { w.cred.Anchor = "nobody" },
		verdict.Indeterminate,
		findingList{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled},
	},
	{"unlisted anchor, head at its greatest age", func(w *world) {
		w.setHeadAge(300)
		w.cred.Anchor = "nobody"
	}, verdict.Indeterminate, findingList{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled}},
	{
		"unlisted anchor, head a second older",
		func(w *world) {
			makeHeadStale(w)
			w.cred.Anchor = "nobody"
		},
		verdict.Indeterminate,
		findingList{
			verdict.IssuerInDoubt,
			verdict.IssuerNotEnrolled,
			verdict.IssuerUnknownInOldList,
			verdict.StaleHead,
		},
	},
	{
		"unlisted anchor, stale list accepted: absence still proves nothing",
		func(w *world) {
			makeHeadStale(w)
			w.input.AcceptStale = true
			w.cred.Anchor = "nobody"
		},
		verdict.Indeterminate,
		findingList{
			verdict.IssuerInDoubt,
			verdict.IssuerNotEnrolled,
			verdict.IssuerUnknownInOldList,
			verdict.StaleAccepted,
		},
	},
	{
		"unlisted anchor, clock in doubt",
		func(w *world) {
			w.input.ClockInDoubt = true
			w.cred.Anchor = "nobody"
		},
		verdict.Indeterminate,
		findingList{
			verdict.IssuerInDoubt,
			verdict.IssuerNotEnrolled,
			verdict.IssuerUnknownInOldList,
			verdict.ClockInDoubt,
		},
	},
	{
		"refused anchor",
		func(w *world) { w.province(shanghai).Types = []string{"other*"} },
		verdict.Indeterminate,
		findingList{verdict.AnchorRefused},
	},
	{"refused anchor of a credential that names its key alone", func(w *world) {
		w.cred.Anchor = ""
		w.province(shanghai).Types = []string{"other*"}
	},
		verdict.Indeterminate, findingList{verdict.AnchorRefused}},
	{"refused anchor of such a credential, signed by somebody else", func(w *world) {
		w.cred.Anchor = ""
		w.province(shanghai).Types = []string{"other*"}
		w.cred.Message[40] ^= 1
	}, verdict.Indeterminate, findingList{verdict.IssuerNotEnrolled}},
	{"refused anchor, list stale", func(w *world) {
		makeHeadStale(w)
		w.province(shanghai).Types = []string{"other*"}
	},
		verdict.Indeterminate, findingList{verdict.AnchorRefused, verdict.StaleHead}},
	{"issuer of another province", func(w *world) {
		c := defaultClaims()
		c.Province = zhejiang
		w.cred = w.issueCode(c, keys().policeKey)
	}, verdict.Indeterminate, findingList{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled}},
	{"another province's anchor named", func(w *world) {
		c := defaultClaims()
		c.Province = zhejiang
		c.Anchor = "harbour"
		w.cred = w.issueCode(c, keys().policeKey)
	}, verdict.Invalid, findingList{verdict.IssuerImpersonated}},

	{
		"the nodes of the cluster disagree",
		func(w *world) { w.splitReason = "n1 | n2" },
		verdict.Indeterminate,
		findingList{verdict.ClusterDisagrees, verdict.EvidenceUnavailable},
	},
	{
		"no national list",
		func(w *world) { w.noNationalList = true },
		verdict.Indeterminate,
		findingList{verdict.NotConfigured},
	},
	{
		"province not in the national list",
		func(w *world) { w.cred.Province = "440000" },
		verdict.Indeterminate,
		findingList{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled},
	},
	{
		"list never had",
		func(w *world) { delete(w.lists, shanghai) },
		verdict.Indeterminate,
		findingList{verdict.TrustListUnavailable, verdict.EvidenceUnavailable},
	},
	{
		"head never had: the list does not count",
		func(w *world) { delete(w.heads, shanghai) },
		verdict.Indeterminate,
		findingList{verdict.TrustListUnavailable, verdict.EvidenceUnavailable},
	},
	{
		"list keys dropped: the list counts no longer",
		func(w *world) { w.adjustView = func(v *registry.View) { v.Provinces[shanghai].ListKeysRevoked = true } },
		verdict.Indeterminate,
		findingList{verdict.TrustListUnavailable, verdict.EvidenceUnavailable},
	},
	{"list keys dropped, stale evidence accepted", func(w *world) {
		w.input.AcceptStale = true
		w.adjustView = func(v *registry.View) { v.Provinces[shanghai].ListKeysRevoked = true }
	}, verdict.Indeterminate, findingList{verdict.TrustListUnavailable, verdict.EvidenceUnavailable}},
	{
		"list keys of another province dropped",
		func(w *world) { w.adjustView = func(v *registry.View) { v.Provinces[zhejiang].ListKeysRevoked = true } },
		verdict.Valid,
		nil,
	},
	{
		"province known, nothing held of it",
		func(w *world) { w.adjustView = func(v *registry.View) { delete(v.Provinces, shanghai) } },
		verdict.Indeterminate,
		findingList{verdict.TrustListUnavailable},
	},

	{"no hint: all anchors are tried", removeKeyHints, verdict.Valid, nil},
	{"no hint, none fits, list current", func(w *world) {
		removeKeyHints(w)
		w.cred.Message[40] ^= 1
	}, verdict.Indeterminate, findingList{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled}},
	{
		"no hint, none fits, list stale: a newer one may have the key",
		func(w *world) {
			removeKeyHints(w)
			makeHeadStale(w)
			w.cred.Message[40] ^= 1
		},
		verdict.Indeterminate,
		findingList{
			verdict.IssuerInDoubt,
			verdict.IssuerNotEnrolled,
			verdict.IssuerUnknownInOldList,
			verdict.StaleHead,
		},
	},
	{"no hint, no anchor with the algorithm", func(w *world) {
		removeKeyHints(w)
		w.cred.Algorithm = "EdDSA"
	}, verdict.Indeterminate, findingList{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled}},
	{
		"no hint, no anchor with the algorithm, list stale",
		func(w *world) {
			removeKeyHints(w)
			makeHeadStale(w)
			w.cred.Algorithm = "EdDSA"
		},
		verdict.Indeterminate,
		findingList{
			verdict.IssuerInDoubt,
			verdict.IssuerNotEnrolled,
			verdict.IssuerUnknownInOldList,
			verdict.StaleHead,
		},
	},
	{"no hint, as many anchors as are tried", func(w *world) {
		removeKeyHints(w)
		addUnrelatedAnchors(w, 126)
	}, verdict.Valid, nil},
	{"no hint, one anchor more", func(w *world) {
		removeKeyHints(w)
		addUnrelatedAnchors(w, 127)
	}, verdict.Indeterminate, findingList{verdict.TooManyCandidates}},

	{"no province, unlisted", func(w *world) {
		w.cred.Province = ""
		w.cred.Anchor = "nobody"
	}, verdict.Indeterminate, findingList{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled}},
	{"no province, unlisted, one province's list stale", func(w *world) {
		w.heads[hainan].Issued = now - 301
		w.cred.Province = ""
		w.cred.Anchor = "nobody"
	},
		verdict.Indeterminate, findingList{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled}},
	{"no province, unlisted, one province's list never had", func(w *world) {
		delete(w.lists, hainan)
		w.cred.Province = ""
		w.cred.Anchor = "nobody"
	},
		verdict.Indeterminate, findingList{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled}},
}

// addUnrelatedAnchors fills Shanghai's list with n more anchors of another key.
func addUnrelatedAnchors(w *world, n int) {
	anchors := w.lists[shanghai].Anchors
	for i := range n {
		anchors = append(anchors, newAnchor(fmt.Sprintf("z%03d", i), cityHall, keys().harbour))
	}

	w.lists[shanghai].Anchors = anchors
}

// addManyCAsToZhejiang fills Zhejiang's list with more CA anchors for the police than are tried for
// one credential.
func addManyCAsToZhejiang(w *world, certificate []byte) {
	for i := range 200 {
		a := newAnchor(fmt.Sprintf("z%03d", i), harbour, certificate)
		a.Subjects = []string{police}
		w.lists[zhejiang].Anchors = append(w.lists[zhejiang].Anchors, a)
	}
}

// ministry is the code of a central body, which has no home province of its own.
const ministry = "11100000000000000G"

func listPoliceCertInZhejiang(w *world) *list.Anchor {
	w.province(zhejiang).Authorities = []string{police}
	w.lists[zhejiang].Anchors = append(w.lists[zhejiang].Anchors, newAnchor("police", harbour, keys().police))
	return w.anchor(zhejiang, "police")
}

// listPoliceCertAgain gives Shanghai's police certificate a second entry of the same list.
func listPoliceCertAgain(w *world, id, authority string) *list.Anchor {
	w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, newAnchor(id, authority, keys().police))
	return w.anchor(shanghai, id)
}

var severalIssuersRows = []verdictCase{
	{"no province, two agree", func(w *world) {
		listPoliceCertInZhejiang(w)
		w.cred.Province = ""
		w.cred.Authority = ""
	}, verdict.Valid, findingList{verdict.SeveralIssuers}},
	{"no province, the same authority in both: that of its own province decides", func(w *world) {
		listPoliceCertInZhejiang(w).Authority = police
		w.cred.Province = ""
	}, verdict.Valid, nil},
	{"no province, another one withdraws the authority", func(w *world) {
		a := listPoliceCertInZhejiang(w)
		a.Authority = police
		withdraw(a, issuedAt)
		w.cred.Province = ""
	}, verdict.Valid, nil},
	{"no province, its own one withdraws the authority", func(w *world) {
		listPoliceCertInZhejiang(w).Authority = police
		withdraw(w.policeAnchor(), issuedAt)
		w.cred.Province = ""
	},
		verdict.Invalid, findingList{verdict.AnchorWithdrawn}},
	{"one list, two authorities agree", func(w *world) {
		listPoliceCertAgain(w, "twice", cityHall)
		w.cred.Anchor = ""
		w.cred.Authority = ""
	}, verdict.Valid, findingList{verdict.SeveralIssuers}},
	{"no province, another one lists the certificate as withdrawn", func(w *world) {
		withdraw(listPoliceCertInZhejiang(w), issuedAt)
		w.cred.Province = ""
		w.cred.Authority = ""
	}, verdict.Indeterminate, findingList{verdict.IssuersDisagree}},
	{"no province, another one lists the certificate as suspended", func(w *world) {
		suspend(listPoliceCertInZhejiang(w), issuedAt)
		w.cred.Province = ""
		w.cred.Authority = ""
	}, verdict.Indeterminate, findingList{verdict.IssuersDisagree}},
	{"no province, another one ended before", func(w *world) {
		listPoliceCertInZhejiang(w)
		setProvinceStatus(w.province(zhejiang), national.Withdrawn, issuedAt)
		w.cred.Province = ""
		w.cred.Authority = ""
	}, verdict.Indeterminate, findingList{verdict.IssuersDisagree}},
	{"no province, both withdrew it", func(w *world) {
		withdraw(listPoliceCertInZhejiang(w), issuedAt)
		withdraw(w.policeAnchor(), issuedAt)
		w.cred.Province = ""
		w.cred.Authority = ""
	}, verdict.Invalid, findingList{verdict.AnchorWithdrawn, verdict.SeveralIssuers}},
	{"no province, a ministry: the province to which the national list grants it decides", func(w *world) {
		w.policeAnchor().Authority = ministry
		w.province(shanghai).Authorities = []string{ministry}
		listPoliceCertInZhejiang(w).Authority = ministry
		w.province(zhejiang).Authorities = []string{police}
		withdraw(w.policeAnchor(), issuedAt)
		w.cred.Province = ""
		w.cred.Authority = ministry
	}, verdict.Invalid, findingList{verdict.AnchorWithdrawn}},
	{"no province, a region for the authority: another province lists it so", func(w *world) {
		listPoliceCertInZhejiang(w).Authority = "310100"
		withdraw(w.policeAnchor(), issuedAt)
		w.cred.Province = ""
		w.cred.Authority = "310100"
	}, verdict.Invalid, findingList{verdict.AnchorWithdrawn, verdict.AuthorityNonStandard}},
	{"no province, another one grants the type", func(w *world) {
		listPoliceCertInZhejiang(w).Authority = police
		w.policeAnchor().CredentialTypes = []string{health}
		w.cred.Province = ""
	}, verdict.Indeterminate, findingList{verdict.TypeNotGranted}},
	{"no province, the list of the authority's own one counts no longer", func(w *world) {
		listPoliceCertInZhejiang(w).Authority = police
		w.cred.Province = ""
		w.adjustView = func(v *registry.View) { v.Provinces[shanghai].ListKeysRevoked = true }
	}, verdict.Indeterminate, findingList{verdict.TrustListUnavailable}},
	{"another province lists its own key as this authority's", func(w *world) {
		listPoliceCertInZhejiang(w).Authority = police
		w.province(zhejiang).Authorities = nil
		w.cred.Province = zhejiang
	}, verdict.Indeterminate, findingList{verdict.AnchorRefused, verdict.IssuerInDoubt}},
	{"no province, the authority's own one has too many entries", func(w *world) {
		for i := range 128 {
			listPoliceCertAgain(w, fmt.Sprintf("z%03d", i), police)
		}

		listPoliceCertInZhejiang(w).Authority = police
		w.cred.Province = ""
		w.cred.Anchor = ""
	}, verdict.Indeterminate, findingList{verdict.TooManyCandidates}},
	{
		"the signed province decides",
		func(w *world) { withdraw(listPoliceCertInZhejiang(w), issuedAt) },
		verdict.Valid,
		nil,
	},
	{"the signed authority decides", func(w *world) {
		withdraw(listPoliceCertInZhejiang(w), issuedAt)
		w.cred.Province = ""
	}, verdict.Valid, nil},
	{"no province, both say no", func(w *world) {
		listPoliceCertInZhejiang(w)
		w.cred.Province = ""
		w.cred.Authority = ""
		w.input.Now = w.cred.ExpiresAt + 1
		w.latestCommandAt = 0
		refreshListsAndHeads(w)
	},
		verdict.Invalid, findingList{verdict.Expired, verdict.SeveralIssuers}},
	{"one list, the second entry grants another type", func(w *world) {
		listPoliceCertAgain(w, "twice", police).CredentialTypes = []string{health}
		w.cred.Anchor = ""
	}, verdict.Valid, nil},
	{"one list, the second entry has another role", func(w *world) {
		listPoliceCertAgain(w, "twice", police).Roles = []list.Role{list.RoleTimestamp}
		w.cred.Anchor = ""
	}, verdict.Valid, nil},
	{"one list, the second entry has another format", func(w *world) {
		listPoliceCertAgain(w, "twice", police).Formats = []string{"OFD"}
		w.cred.Anchor = ""
	}, verdict.Valid, nil},
	{"one list, one authority, two entries agree", func(w *world) {
		listPoliceCertAgain(w, "twice", police)
		w.cred.Anchor = ""
	}, verdict.Valid, nil},
	{"one list, a withdrawn and a granted entry", func(w *world) {
		withdraw(listPoliceCertAgain(w, "twice", police), issuedAt)
		w.cred.Anchor = ""
	},
		verdict.Indeterminate, findingList{verdict.IssuersDisagree}},
	{"one list, the withdrawn entry first", func(w *world) {
		withdraw(listPoliceCertAgain(w, "a", police), issuedAt)
		sortAnchors(w)
		w.cred.Anchor = ""
	},
		verdict.Indeterminate, findingList{verdict.IssuersDisagree}},
	{"one list, neither entry grants", func(w *world) {
		listPoliceCertAgain(w, "twice", police).CredentialTypes = []string{health}
		w.policeAnchor().CredentialTypes = []string{health}
		w.cred.Anchor = ""
	}, verdict.Indeterminate, findingList{verdict.TypeNotGranted}},
}

func sortAnchors(w *world) {
	a := w.lists[shanghai].Anchors
	for i := len(a) - 1; i > 0 && a[i-1].ID > a[i].ID; i-- {
		a[i-1], a[i] = a[i], a[i-1]
	}
}

// refreshListsAndHeads makes all lists and heads fresh at the time of the request.
func refreshListsAndHeads(w *world) {
	w.national.NextUpdate = w.input.Now + day
	for _, l := range w.lists {
		l.NextUpdate = w.input.Now + day
	}

	for _, h := range w.heads {
		h.Issued = w.input.Now
	}

	w.latestCommandAt = w.input.Now
}

var chainRows = []verdictCase{
	{"listed subject under the CA", func(w *world) { w.useCodeWithChain(keys().leaf) }, verdict.Valid, nil},
	{
		"listed subject through a carried CA",
		func(w *world) { w.useCodeWithChain(keys().deepLeaf, keys().subCA.Raw) },
		verdict.Valid,
		nil,
	},
	{
		"three certificates carried, the anchor's own among them",
		func(w *world) { w.useCodeWithChain(keys().deepLeaf, keys().subCA.Raw, keys().ca.Raw) },
		verdict.Valid,
		nil,
	},
	{"listed by the digest of its name", func(w *world) {
		w.anchor(shanghai, "ca").Subjects = []string{must(certs.Parse(keys().unlisted)).SubjectDigest().String()}
		w.useCodeWithChain(keys().unlisted)
	}, verdict.Valid, nil},
	{"no anchor named", func(w *world) {
		w.useCodeWithChain(keys().leaf)
		w.cred.Anchor = ""
	}, verdict.Valid, nil},
	{"no province named, hundreds of other CAs in another", func(w *world) {
		addManyCAsToZhejiang(w, keys().subCA.Raw)
		w.useCodeWithChain(keys().leaf)
		w.cred.Province = ""
		w.cred.Anchor = ""
	}, verdict.Valid, nil},
	{"no province named, the same CA hundreds of times in another", func(w *world) {
		addManyCAsToZhejiang(w, keys().ca.Raw)
		w.useCodeWithChain(keys().leaf)
		w.cred.Province = ""
		w.cred.Anchor = ""
	}, verdict.Valid, nil},
	{"the same CA hundreds of times in the province itself", func(w *world) {
		addManyCAsToZhejiang(w, keys().ca.Raw)
		w.lists[shanghai].Anchors = w.lists[zhejiang].Anchors
		w.province(shanghai).Authorities = []string{harbour}
		w.useCodeWithChain(keys().leaf)
		w.cred.Anchor = ""
	},
		verdict.Indeterminate, findingList{verdict.TooManyCandidates}},
	{"subject not listed", func(w *world) { w.useCodeWithChain(keys().unlisted) }, verdict.Indeterminate, inDoubt},
	{
		"subject not listed, list stale",
		func(w *world) {
			makeHeadStale(w)
			w.useCodeWithChain(keys().unlisted)
		},
		verdict.Indeterminate,
		findingList{
			verdict.IssuerInDoubt,
			verdict.IssuerNotEnrolled,
			verdict.IssuerUnknownInOldList,
			verdict.StaleHead,
		},
	},
	{"no subject listed: the CA speaks for nobody", func(w *world) {
		w.anchor(shanghai, "ca").Subjects = []string{}
		w.useCodeWithChain(keys().leaf)
	},
		verdict.Indeterminate, findingList{verdict.IssuerNotEnrolled}},
	{
		"under another CA of the same subject",
		func(w *world) { w.useCodeWithChain(keys().foreignLeaf) },
		verdict.Indeterminate,
		inDoubt,
	},
	{
		"under another CA, which is carried too",
		func(w *world) { w.useCodeWithChain(keys().foreignLeaf, keys().foreignCA.Raw) },
		verdict.Indeterminate,
		inDoubt,
	},
	{
		"under another CA, list stale",
		func(w *world) {
			makeHeadStale(w)
			w.useCodeWithChain(keys().foreignLeaf)
		},
		verdict.Indeterminate,
		findingList{
			verdict.IssuerInDoubt,
			verdict.IssuerNotEnrolled,
			verdict.IssuerUnknownInOldList,
			verdict.StaleHead,
		},
	},
	{"carried CA missing", func(w *world) { w.useCodeWithChain(keys().deepLeaf) }, verdict.Indeterminate, inDoubt},
	{"the CA signs itself", func(w *world) {
		c := defaultClaims()
		c.Anchor = "ca"
		w.cred = w.issueCode(c, keys().caKey)
	}, verdict.Indeterminate, findingList{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled}},
	{"the CA signs itself and carries its certificate", func(w *world) {
		c := defaultClaims()
		c.Anchor = "ca"
		w.cred = w.issueCode(c, keys().caKey, keys().ca.Raw)
	}, verdict.Indeterminate, findingList{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled}},
	{"signature of another key than the carried one", func(w *world) {
		w.useCodeWithChain(keys().leaf)
		w.cred.Signature[5] ^= 1
	}, verdict.Invalid, findingList{verdict.SignatureInvalid}},
	{"signature of another key than the carried one, list stale", func(w *world) {
		makeHeadStale(w)
		w.useCodeWithChain(keys().leaf)
		w.cred.Signature[5] ^= 1
	},
		verdict.Invalid, findingList{verdict.SignatureInvalid, verdict.StaleHead}},
	{"carried key of another algorithm", func(w *world) {
		w.useCodeWithChain(keys().leaf)
		w.cred.Algorithm = "RS256"
	}, verdict.Invalid, findingList{verdict.AlgorithmMismatch}},
	{"hint of another key than the carried one", func(w *world) {
		w.useCodeWithChain(keys().leaf)
		w.cred.KID = []byte("12345678")
	}, verdict.Indeterminate, findingList{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled}},
	{"carried certificate unreadable", func(w *world) {
		w.useCodeWithChain(keys().leaf)
		w.cred.Chain[0] = w.cred.Chain[0][1:]
	}, verdict.Indeterminate, findingList{verdict.ChainUnreadable, verdict.IssuerInDoubt, verdict.IssuerNotEnrolled}},
	{"four certificates carried", func(w *world) {
		w.useCodeWithChain(keys().leaf)
		w.cred.Chain = append(w.cred.Chain, keys().ca.Raw, keys().ca.Raw, keys().ca.Raw)
	}, verdict.Indeterminate, findingList{verdict.ChainUnreadable, verdict.IssuerInDoubt, verdict.IssuerNotEnrolled}},

	{"issued in the first second of the certificates", func(w *world) {
		w.cred.IssuedAt = certStart
		setGrantTime(w.policeAnchor(), certStart)
	}, verdict.Valid, nil},
	{"issued a second before", func(w *world) {
		w.cred.IssuedAt = certStart - 1
		setGrantTime(w.policeAnchor(), certStart-1)
	}, verdict.Invalid, findingList{verdict.CertificateNotInForce}},
	{"carried certificate, issued in its last second", func(w *world) {
		w.useCodeWithChain(keys().shortLeaf)
		w.cred.IssuedAt = issuedAt + day
	}, verdict.Valid, nil},
	{"carried certificate, issued a second after its end", func(w *world) {
		w.useCodeWithChain(keys().shortLeaf)
		w.cred.IssuedAt = issuedAt + day + 1
	}, verdict.Invalid, findingList{verdict.CertificateNotInForce}},
	{"carried certificate, issued a second before its begin", func(w *world) {
		w.useCodeWithChain(keys().shortLeaf)
		w.cred.IssuedAt = issuedAt - day - 1
	}, verdict.Invalid, findingList{verdict.CertificateNotInForce}},
	{"certificates have ended since: no fault", func(w *world) {
		w.input.Now = certEnd + 1
		w.cred.ExpiresAt = certEnd + day
		refreshListsAndHeads(w)
	}, verdict.Valid, nil},

	{"no time of issue: the begin of validity decides", func(w *world) {
		w.cred.IssuedAt = 0
		w.cred.NotBefore = certStart - 1
	},
		verdict.Invalid, findingList{verdict.CertificateNotInForce, verdict.AnchorNotYetGranted}},
	{"no time of issue, begin of validity inside", func(w *world) {
		w.cred.IssuedAt = 0
		w.cred.NotBefore = issuedAt
	}, verdict.Valid, nil},
	{
		"no time at all: the requested time decides",
		func(w *world) { w.cred.IssuedAt = 0 },
		verdict.Valid,
		findingList{verdict.IssueTimeAbsent},
	},
	{"no time at all, asked about a day before the grant", func(w *world) {
		w.cred.IssuedAt = 0
		w.input.ValidAt = grantedAt - 1
	},
		verdict.Indeterminate,
		findingList{verdict.AnchorNotYetGranted, verdict.StatusNotCovered, verdict.IssueTimeAbsent}},
	{
		"certificate for encryption only",
		func(w *world) { w.policeAnchor().Certificate = newEncryptionCert(keys().root, keys().rootKey) },
		verdict.Indeterminate,
		findingList{verdict.CertificateMayNotSign},
	},
	{
		"single signer for encryption only",
		func(w *world) { w.makePoliceSingleSigner(newEncryptionCert(keys().foreignCA, keys().foreignCAKey)) },
		verdict.Valid,
		findingList{verdict.CertificateUsageUnusual},
	},
	{"single signer with a critical extension that nobody knows", func(w *world) {
		const (
			keyUsage = "\x06\x03\x55\x1d\x0f\x01\x01\xff"
			unknown  = "\x06\x03\x55\x1d\x63\x01\x01\xff"
		)
		w.makePoliceSingleSigner(bytes.Replace(keys().police, []byte(keyUsage), []byte(unknown), 1))
	}, verdict.Indeterminate, findingList{verdict.AnchorRefused}},
}

// newEncryptionCert returns a certificate of the police's key whose key usage forbids signing.
func newEncryptionCert(by *certs.Certificate, byKey *sm2sig.PrivateKey) []byte {
	return issueCert("police", keys().policeKey, by, byKey, func(t *certs.Template) {
		t.KeyUsage = certs.KeyEncipherment
	}).Raw
}

// makePoliceSingleSigner makes the police a single signer with this certificate.
func (w *world) makePoliceSingleSigner(certificate []byte) {
	w.national.Roots = append(w.national.Roots, certificate)
	w.policeAnchor().Certificate = certificate
}

func setGrantTime(a *list.Anchor, t trust.Time) {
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

func setProvinceStatus(p *national.Province, s national.Status, t trust.Time) {
	p.History = append(p.History, national.Period{Status: p.Status, Since: p.Since})
	p.Status = s
	p.Since = t
	if s == national.Withdrawn {
		p.LastHead = &national.HeadRef{Epoch: 1, Sequence: 5, Digest: trust.Digest{1, 0}}
	}
}

var standingRows = []verdictCase{
	{
		"granted since the second of issue",
		func(w *world) { setGrantTime(w.policeAnchor(), issuedAt) },
		verdict.Valid,
		nil,
	},
	{
		"granted a second later",
		func(w *world) { setGrantTime(w.policeAnchor(), issuedAt+1) },
		verdict.Indeterminate,
		findingList{verdict.AnchorNotYetGranted},
	},
	{
		"withdrawn a second after issue",
		func(w *world) { withdraw(w.policeAnchor(), issuedAt+1) },
		verdict.Valid,
		findingList{verdict.AnchorWithdrawnLater},
	},
	{
		"withdrawn in the second of issue",
		func(w *world) { withdraw(w.policeAnchor(), issuedAt) },
		verdict.Invalid,
		findingList{verdict.AnchorWithdrawn},
	},
	{
		"withdrawn a second before issue",
		func(w *world) { withdraw(w.policeAnchor(), issuedAt-1) },
		verdict.Invalid,
		findingList{verdict.AnchorWithdrawn},
	},
	{"withdrawn before issue, asked about a day before the withdrawal", func(w *world) {
		withdraw(w.policeAnchor(), issuedAt-day)
		w.input.ValidAt = issuedAt - 2*day
	},
		verdict.Invalid, findingList{verdict.AnchorWithdrawn, verdict.NotYetValid}},
	{"withdrawn before issue, past grace: it stays failed", func(w *world) {
		withdraw(w.policeAnchor(), issuedAt)
		w.setHeadAge(300 + 86400 + 1)
	},
		verdict.Invalid, findingList{verdict.AnchorWithdrawn, verdict.PastGrace}},
	{"withdrawal that lies ahead", func(w *world) { withdraw(w.policeAnchor(), now+1) }, verdict.Valid, nil},
	{
		"withdrawn this second",
		func(w *world) { withdraw(w.policeAnchor(), now) },
		verdict.Valid,
		findingList{verdict.AnchorWithdrawnLater},
	},
	{
		"suspended a second after issue",
		func(w *world) { suspend(w.policeAnchor(), issuedAt+1) },
		verdict.Valid,
		findingList{verdict.AnchorSuspendedLater},
	},
	{
		"suspended in the second of issue",
		func(w *world) { suspend(w.policeAnchor(), issuedAt) },
		verdict.Indeterminate,
		findingList{verdict.AnchorSuspended},
	},
	{"suspended before issue, past grace", func(w *world) {
		suspend(w.policeAnchor(), issuedAt)
		w.setHeadAge(300 + 86400 + 1)
	},
		verdict.Indeterminate, findingList{verdict.AnchorSuspended, verdict.PastGrace}},
	{"suspended at issue, reinstated since", func(w *world) {
		suspend(w.policeAnchor(), issuedAt-1)
		reinstate(w.policeAnchor(), issuedAt+1)
	},
		verdict.Indeterminate, findingList{verdict.AnchorSuspended}},
	{"reinstated in the second of issue", func(w *world) {
		suspend(w.policeAnchor(), issuedAt-1)
		reinstate(w.policeAnchor(), issuedAt)
	}, verdict.Valid, nil},

	{
		"province withdrawn a second after issue",
		func(w *world) { setProvinceStatus(w.province(shanghai), national.Withdrawn, issuedAt+1) },
		verdict.Indeterminate,
		findingList{verdict.ProvinceWithdrawnLater},
	},
	{
		"province withdrawn in the second of issue",
		func(w *world) { setProvinceStatus(w.province(shanghai), national.Withdrawn, issuedAt) },
		verdict.Invalid,
		findingList{verdict.ProvinceWithdrawn},
	},
	{
		"province suspended a second after issue",
		func(w *world) { setProvinceStatus(w.province(shanghai), national.Suspended, issuedAt+1) },
		verdict.Indeterminate,
		findingList{verdict.ProvinceSuspendedLater},
	},
	{
		"province suspended in the second of issue",
		func(w *world) { setProvinceStatus(w.province(shanghai), national.Suspended, issuedAt) },
		verdict.Indeterminate,
		findingList{verdict.ProvinceSuspended},
	},
	{
		"another province suspended",
		func(w *world) { setProvinceStatus(w.province(zhejiang), national.Suspended, issuedAt) },
		verdict.Valid,
		nil,
	},
	{
		"province suspended, and this clock is behind",
		func(w *world) { setProvinceStatus(w.province(shanghai), national.Suspended, now+1) },
		verdict.Indeterminate,
		findingList{verdict.ProvinceSuspendedLater},
	},
	{"province suspended, stale data accepted", func(w *world) {
		setProvinceStatus(w.province(shanghai), national.Suspended, issuedAt+1)
		w.input.AcceptStale = true
	}, verdict.Indeterminate, findingList{verdict.ProvinceSuspendedLater}},
	{"province withdrawn, revocation known", func(w *world) {
		setProvinceStatus(w.province(shanghai), national.Withdrawn, issuedAt+1)
		w.logEvent(shanghai, w.policeAnchor().Authority, 1, statuslog.Event{
			Status:    statuslog.StatusRevoked,
			Effective: issuedAt,
		})
	}, verdict.Invalid, findingList{verdict.CredentialRevoked, verdict.ProvinceWithdrawnLater}},
	{
		"issued before the province joined",
		func(w *world) { w.province(shanghai).Since = issuedAt + 1 },
		verdict.Valid,
		nil,
	},
	{"both province and anchor: the worse decides", func(w *world) {
		setProvinceStatus(w.province(shanghai), national.Withdrawn, issuedAt)
		suspend(w.policeAnchor(), issuedAt)
	}, verdict.Invalid, findingList{verdict.ProvinceWithdrawn, verdict.AnchorSuspended}},
	{"withdrawn province: its last head does not age", func(w *world) {
		setProvinceStatus(w.province(shanghai), national.Withdrawn, issuedAt+1)
		w.input.Now = now + 40*day
		w.national.NextUpdate = w.input.Now
	}, verdict.Indeterminate, findingList{verdict.ProvinceWithdrawnLater}},
	{"withdrawn province: another head than the last ages", func(w *world) {
		setProvinceStatus(w.province(shanghai), national.Withdrawn, issuedAt+1)
		w.province(shanghai).LastHead.Digest[5] = 1
		makeHeadStale(w)
	}, verdict.Indeterminate, findingList{verdict.ProvinceWithdrawnLater, verdict.StaleHead}},
	{"sealed while the province was suspended, stamped afterwards", func(w *world) {
		withTimestampedOFD(issuedAt+60, defaultStamp)(w)
		setProvinceStatus(w.province(shanghai), national.Suspended, issuedAt-day)
		setProvinceStatus(w.province(shanghai), national.Admitted, issuedAt+1)
	}, verdict.Indeterminate, findingList{verdict.ProvinceSuspended, verdict.Timestamped, verdict.StatusNotPublished}},
}

// compromisePoliceKey marks the police key as compromised since t, with the log trusted up to and
// including position 4.
func compromisePoliceKey(w *world, t trust.Time) {
	lastTrusted := uint64(4)
	w.policeAnchor().CompromisedSince = t
	w.policeAnchor().LastTrustedIndex = &lastTrusted
}

// issuanceEvent returns the event that registers the credential's content at time t.
func (w *world) issuanceEvent(t trust.Time) statuslog.Event {
	subject := statuslog.IssuanceSubject(w.cred.Message, w.cred.Signature)
	return statuslog.Event{Kind: statuslog.KindIssuance, Subject: subject, Status: statuslog.StatusValid, Effective: t}
}

func logIssuance(w *world, authority string, position uint64) {
	w.logEvent(shanghai, authority, position, w.issuanceEvent(issuedAt))
}

var compromiseRows = []verdictCase{
	{"issued at the compromise", func(w *world) {
		compromisePoliceKey(w, issuedAt)
		logIssuance(w, police, 4)
	}, verdict.Invalid, findingList{verdict.KeyCompromised}},
	{"issued a second before, leaf at the last trusted position", func(w *world) {
		compromisePoliceKey(w, issuedAt+1)
		logIssuance(w, police, 4)
	},
		verdict.Valid, findingList{verdict.KeyCompromisedLater}},
	{"issued a second before, a trusted position that was filled at the theft", func(w *world) {
		compromisePoliceKey(w, issuedAt+1)
		w.logEvent(shanghai, police, 4, w.issuanceEvent(issuedAt+1))
	},
		verdict.Indeterminate, findingList{verdict.KeyCompromisedUnproven}},
	{"issued a second before, leaf one position later", func(w *world) {
		compromisePoliceKey(w, issuedAt+1)
		logIssuance(w, police, 5)
	},
		verdict.Indeterminate, findingList{verdict.KeyCompromisedUnproven}},
	{
		"issued before, no leaf",
		func(w *world) { compromisePoliceKey(w, issuedAt+1) },
		verdict.Indeterminate,
		findingList{verdict.KeyCompromisedUnproven},
	},
	{"issued before, another authority's leaf", func(w *world) {
		compromisePoliceKey(w, issuedAt+1)
		logIssuance(w, cityHall, 1)
	},
		verdict.Indeterminate, findingList{verdict.KeyCompromisedUnproven}},
	{"issued before, credential without a handle", func(w *world) {
		compromisePoliceKey(w, issuedAt+1)
		logIssuance(w, police, 1)
		w.cred.Handle = nil
	},
		verdict.Indeterminate, findingList{verdict.StatusSubjectMissing, verdict.KeyCompromisedLater}},
	{"registered too often, after the theft", func(w *world) {
		compromisePoliceKey(w, issuedAt+1)
		at := logKey{shanghai, statuslog.KindIssuance, w.issuanceEvent(now).Subject}
		w.log.entries[at] = statuslog.OverflowEntries(police, at.kind, at.subject, statuslog.EventRef{}, nil)
	}, verdict.Indeterminate, findingList{verdict.KeyCompromisedUnproven}},
	{"other content under the handle of a registered credential", func(w *world) {
		compromisePoliceKey(w, issuedAt+1)
		logIssuance(w, police, 1)
		w.logStatus(statuslog.StatusValid, issuedAt)
		forged := defaultClaims()
		forged.ExpiresAt = 0
		w.cred = w.issueCode(forged, keys().policeKey)
	}, verdict.Indeterminate, findingList{verdict.KeyCompromisedUnproven}},
	{"compromised and withdrawn, issued between", func(w *world) {
		compromisePoliceKey(w, issuedAt)
		withdraw(w.policeAnchor(), issuedAt+day)
		logIssuance(w, police, 1)
	},
		verdict.Invalid, findingList{verdict.KeyCompromised, verdict.AnchorWithdrawnLater}},
	{"compromised and withdrawn, proven older than both", func(w *world) {
		compromisePoliceKey(w, issuedAt+1)
		withdraw(w.policeAnchor(), issuedAt+day)
		logIssuance(w, police, 1)
	},
		verdict.Valid, findingList{verdict.AnchorWithdrawnLater, verdict.KeyCompromisedLater}},
	{"log unreadable", func(w *world) {
		compromisePoliceKey(w, issuedAt+1)
		logIssuance(w, police, 1)
		w.failLogReads(shanghai, statuslog.KindIssuance, w.issuanceEvent(issuedAt).Subject)
	}, verdict.Indeterminate, findingList{verdict.KeyCompromisedUnproven}},
	{"another anchor states an earlier theft", func(w *world) {
		compromisePoliceKey(w, issuedAt+day)
		markKeyStolen(listPoliceCertAgain(w, "twice", cityHall))
	}, verdict.Invalid, findingList{verdict.KeyCompromised}},
}

var grantRows = []verdictCase{
	{
		"no role as an issuer",
		func(w *world) { w.policeAnchor().Roles = []list.Role{list.RoleSealMaker} },
		verdict.Indeterminate,
		findingList{verdict.RoleNotGranted},
	},
	{
		"another type",
		func(w *world) { w.cred.Type = residence + "9" },
		verdict.Indeterminate,
		findingList{verdict.TypeNotGranted},
	},
	{"no type", func(w *world) { w.cred.Type = "" }, verdict.Indeterminate, findingList{verdict.TypeNotGranted}},
	{
		"another format",
		func(w *world) { w.policeAnchor().Formats = []string{"OFD"} },
		verdict.Indeterminate,
		findingList{verdict.FormatNotGranted},
	},
	{"type and format", func(w *world) {
		w.policeAnchor().Formats = []string{"OFD"}
		w.cred.Type = "x"
	}, verdict.Indeterminate, findingList{verdict.TypeNotGranted, verdict.FormatNotGranted}},
	{"algorithm that the province may not use", func(w *world) {
		w.adjustView = func(v *registry.View) {
			entry := *v.Provinces[shanghai].Entry
			entry.Algorithms = []string{"RS256"}
			v.Provinces[shanghai].Entry = &entry
		}
	}, verdict.Indeterminate, findingList{verdict.AlgorithmNotAccepted}},
	{"no authority named", func(w *world) { w.cred.Authority = "" }, verdict.Valid, nil},
	{
		"another authority of the list",
		func(w *world) { w.cred.Authority = cityHall },
		verdict.Invalid,
		findingList{verdict.AuthorityMismatch},
	},
	{
		"an authority of nowhere, sound code",
		func(w *world) { w.cred.Authority = stranger },
		verdict.Invalid,
		findingList{verdict.AuthorityMismatch},
	},
	{"named as another type", func(w *world) {
		setCatalogue(w, healthEntry)
		addTypeNameField(w, "健康证")
	}, verdict.Valid, findingList{verdict.TypeNameMismatch}},
	{
		"region as the authority",
		func(w *world) { w.cred.Authority = "310100" },
		verdict.Valid,
		findingList{verdict.AuthorityNonStandard},
	},
	{"mistyped check character", func(w *world) {
		last := "0"
		if police[17:] == last {
			last = "1"
		}

		w.cred.Authority = police[:17] + last
	}, verdict.Valid, findingList{verdict.AuthorityNonStandard}},
	{"another authority's code of no standard form", func(w *world) {
		w.anchor(shanghai, "second").Authority = "310100"
		w.cred.Authority = "310100"
	},
		verdict.Invalid, findingList{verdict.AuthorityMismatch}},
	{"the identifier names another authority", func(w *world) {
		w.cred.Identifier = licenceIDOf(cityHall)
		w.policeAnchor().StatusCoverage = list.Coverage{Kind: list.CoverageNone}
	}, verdict.Invalid, findingList{verdict.AuthorityMismatch, verdict.StatusNotPublished}},
}
