package verify

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/verdict"
)

// printResult prints the headline, and each reason with its advice.
func printResult(w i18n.Printer, v *verdict.Verdict) {
	w.Printf("%s\n", cli.VerdictLabel(v.Result))
	for _, r := range v.Reasons {
		printReason(w, r)
	}
}

func printReason(w i18n.Printer, r verdict.Reason) {
	cli.PrintIndented(w, 2, "%s", cli.ReasonText(w.Language, r))
	if r.Detail != "" {
		cli.PrintIndented(w, 4, "%s", printableDetail(r.Detail))
	}

	if r.Outcome != verdict.Passed || r.Finding == verdict.ExpiryNotStated {
		cli.PrintIndented(w, 4, "→ %s", w.Pick(r.Advice.ZH, r.Advice.EN))
	}
}

func printVerdict(w i18n.Printer, v *verdict.Verdict) {
	printResult(w, v)
	if disputedAt := v.DisputedSince; !disputedAt.IsZero() {
		cli.PrintIndented(w, 2, "Disputed since %s. This does not change the result.", disputedAt)
	}

	if v.NotFresh && v.Result != verdict.Invalid {
		cli.PrintIndented(w, 2,
			"The server that responded does not have fresh data and may have missed a recent revocation. Check with another server too.")
	}

	var table cli.Table
	cred := v.Credential
	isFile := cred != nil && (cred.Format == pdf.Format || cred.Format == ofd.Format)
	if isFile && cred.Type == "" && cred.Copy == nil {
		addSealedFileRows(&table, v)
		addFieldRows(&table, cred)
	} else if cred != nil {
		kind := phrase.New("%s", cred.Format)
		if cred.Presentation {
			kind = phrase.Join(kind, phrase.New("presentation code"))
		}

		table.AddField("credential", kind)
		if cred.Type != "" {
			table.AddField("  type", typeName(w, cred.Type, cred.TypeName, cred.TypeNameEN))
		}

		table.AddField("  validity", validityText(v))
		addFieldRows(&table, cred)
		for _, d := range cred.Defects {
			table.AddField("  note", phrase.New("%s: %s", d.Code, printableDetail(d.Detail)))
		}
	}

	if v.Home != nil {
		addHomeResponseRows(w, &table, v.Home)
	}

	if issuer := v.Issuer; issuer != nil {
		table.AddField("issuer", issuerName(w.Language, issuer))
		table.AddField(
			"  authority",
			phrase.New("%s, anchor %s of %s, %s",
				issuer.Authority, issuer.Anchor, issuer.Province, phrase.Word(issuer.Status)),
		)
	}

	if v.Claimed != nil {
		addClaimedIssuerRows(&table, v)
	}

	if a := v.Evidence.Authority; a != nil {
		table.AddField("  status data", issuerHeartbeatText(a))
	}

	if s := v.Successor; s != nil {
		table.AddField("successor", phrase.New("in %s, subject %s", s.Province, s.Subject))
	}

	table.AddField("as of", v.ValidAt)
	table.AddField("evidence", evidenceText(v))
	table.Print(w)
	var stepTable cli.Table
	for _, check := range v.Checks {
		outcome := string(check.Outcome)
		stepTable.AddRow(
			fmt.Sprintf("  %d %s", check.Step, w.Pick(cmp.Or(stepLabelsZH[check.Step], check.Name), check.Name)),
			w.Pick(cmp.Or(outcomeLabelsZH[check.Outcome], outcome), outcome),
			check.Code,
		)
	}

	stepTable.Print(w)
}

// printableDetail sanitises a message that may quote text from the file, such as the name of one of
// its parts.
func printableDetail(text string) phrase.Message { return phrase.Message(i18n.Printable(text)) }

// addFieldRows lists all signed fields after a disclosure, and otherwise those that are shown
// immediately at a service counter. Without a node anybody may have signed them, so control
// characters are replaced.
func addFieldRows(table *cli.Table, cred *verdict.Credential) {
	fields := cred.CounterFields
	if cred.Fields != nil {
		fields = cred.Fields
	}

	for _, claim := range slices.Concat(fields, cred.Tags) {
		table.AddRow("  "+i18n.Printable(claim.Name), i18n.Printable(claim.Value))
	}
}

// addClaimedIssuerRows adds what the credential claims about its issuer. It quotes the names,
// because the signer chose them.
func addClaimedIssuerRows(table *cli.Table, v *verdict.Verdict) {
	claim := v.Claimed
	table.AddField("claims to be from",
		phrase.New("%q; nobody vouches for this", cmp.Or(claim.Name, claim.Authority, "?")))
	if claim.Name != "" && claim.Authority != "" {
		table.AddField("  authority", claim.Authority)
	}

	if claim.Seal != "" {
		table.AddField("  seal", phrase.New("%q", claim.Seal))
	}

	switch {
	case claim.ChainsToRoot:
		table.AddField("  certificate", phrase.New("from %q; it chains to a national root", claim.CertifiedBy))
	case claim.Name != "":
		table.AddField("  certificate", phrase.New("from %q; it does not chain to a national root", claim.CertifiedBy))
	}

	if claim.LastSigner != "" {
		table.AddField("  last signed by", phrase.New("%q", claim.LastSigner))
	}

	switch {
	case v.SignedPartMatchesSignature() && !v.HasCode(verdict.ChangedAfterSealing.Reason().Code):
		table.AddField("  signature", phrase.New("intact under that certificate; the content is unchanged"))
	case claim.Signed && v.Result != verdict.Invalid && v.HasFinding(verdict.AlgorithmWeak):
		table.AddField("  signature", phrase.New("made under that certificate, but too weak to rule out a forgery"))
	case claim.Signed:
		table.AddField("  signature",
			phrase.New("made under that certificate, but it does not confirm the current content"))
	default:
		table.AddField("  signature", phrase.New("could not be checked"))
	}
}

// addSealedFileRows describes a sealed file. It shows no type or lifetime that the authority has
// not stated, because the file may be just a letter.
func addSealedFileRows(table *cli.Table, v *verdict.Verdict) {
	cred := v.Credential
	table.AddField("file", phrase.New("sealed %s; read it to see what it is", cred.Format))
	if !cred.Issued.IsZero() {
		table.AddField("  sealed", cred.Issued)
	}

	if !cred.Expires.IsZero() || cred.Permanent || v.HasFinding(verdict.ExpiryNotStated) {
		table.AddField("  validity", expiryText(cred))
	}

	if cred.SealedBytes != 0 {
		table.AddField("  sealed version", phrase.New("head -c %d FILE > sealed.pdf", cred.SealedBytes))
	}

	for _, d := range cred.Defects {
		table.AddField("  note", phrase.New("%s: %s", d.Code, printableDetail(d.Detail)))
	}
}

// issuerName puts the province first, because the issuer's own name may suggest another province.
func issuerName(l i18n.Language, i *verdict.Issuer) string {
	return l.Pick(i.ProvinceZH, cmp.Or(i.ProvinceEN, i.ProvinceZH)) + ": " + i.Name
}

// stepLabelsZH and outcomeLabelsZH are the Chinese labels of the report. A step or outcome without
// a label is shown as the node named it.
var stepLabelsZH = map[verdict.Step]string{
	verdict.StepStructure: "结构",
	verdict.StepSignature: "签名",
	verdict.StepChain:     "证书链",
	verdict.StepStanding:  "签发机关资格",
	verdict.StepGrant:     "签发权限",
	verdict.StepFormat:    "格式规则",
	verdict.StepDates:     "有效期",
	verdict.StepStatus:    "证照状态",
	verdict.StepFreshness: "数据时效",
}

var outcomeLabelsZH = map[verdict.Outcome]string{
	verdict.Passed:  "通过",
	verdict.Failed:  "不通过",
	verdict.Unknown: "无法判定",
	verdict.Unread:  "未识别到",
	verdict.Skipped: "未检查",
}

func validityText(v *verdict.Verdict) phrase.Text {
	cred := v.Credential
	var parts []phrase.Text
	switch {
	case cred.Issued.IsZero():
	case cred.Format == ofd.Format || cred.Format == pdf.Format: // a store may seal a file long after the issue
		parts = append(parts, phrase.New("sealed %s", cred.Issued))
	default:
		parts = append(parts, phrase.New("issued %s", cred.Issued))
	}

	if !cred.NotBefore.IsZero() {
		parts = append(parts, phrase.New("from %s", cred.NotBefore))
	}

	return phrase.Join(append(parts, expiryText(cred))...)
}

func expiryText(cred *verdict.Credential) phrase.Text {
	switch {
	case !cred.Expires.IsZero():
		return phrase.New("until %s", cred.Expires)
	case cred.Permanent:
		return phrase.New("permanent (declared by the issuer)")
	}

	return phrase.New("expiry date not known; check the date on the document")
}

func issuerHeartbeatText(a *verdict.AuthorityData) phrase.Text {
	interval := phrase.New("heartbeat interval %d s", a.IntervalSeconds)
	switch {
	case a.AsOf.IsZero():
		return phrase.Join(phrase.New("no issuer heartbeat"), interval)
	case a.AgeSeconds == nil:
		return phrase.Join(phrase.New("as of %s", a.AsOf), interval)
	}

	return phrase.Join(phrase.New("as of %s or later (at most %d s old)", a.AsOf, *a.AgeSeconds), interval)
}

func evidenceText(v *verdict.Verdict) phrase.Text {
	evidence := v.Evidence
	if evidence.NationalList == 0 {
		return phrase.New("none was needed or available")
	}

	parts := []phrase.Text{phrase.New("national list %d", evidence.NationalList)}
	if evidence.TrustList != nil {
		parts = append(parts, phrase.New("trust list %d", evidence.TrustList.Version))
	}

	if evidence.Head != nil {
		parts = append(parts, phrase.New("head %d (%d s old)", evidence.Head.Sequence, evidence.Head.AgeSeconds))
	}

	if evidence.Log != nil {
		parts = append(parts, phrase.New("log size %d", evidence.Log.Size))
		if evidence.Log.Position != nil {
			parts = append(parts, phrase.New("position %d", *evidence.Log.Position))
		}
	}

	return phrase.Join(parts...)
}

// typeName returns the name of a credential type, or else its code. An English reader gets both
// names, because the credential shows the Chinese one.
func typeName(w i18n.Printer, code, zh, en string) string {
	return phrase.New("%s", i18n.Printable(cmp.Or(zh, code))).WithNote(w.Pick("", en)).String()
}
