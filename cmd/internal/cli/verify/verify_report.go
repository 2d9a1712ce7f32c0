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
	w.Printf("%s\n", cli.ResultWord(v.Result))
	for _, r := range v.Reasons {
		printReason(w, r)
	}
}

func printReason(w i18n.Printer, r verdict.Reason) {
	cli.PrintIndented(w, 2, "%s", cli.ReasonText(w.Language, r))
	if r.Detail != "" {
		cli.PrintIndented(w, 4, "%s", detail(r.Detail))
	}

	if r.Outcome != verdict.Passed || r.Finding == verdict.ExpiryNotStated {
		cli.PrintIndented(w, 4, "→ %s", w.Pick(r.Advice.ZH, r.Advice.EN))
	}
}

func printVerdict(w i18n.Printer, v *verdict.Verdict) {
	printResult(w, v)
	if since := v.DisputedSince; !since.IsZero() {
		cli.PrintIndented(w, 2, "Disputed since %s. This does not change the result.", since)
	}

	if v.NotFresh && v.Result != verdict.Invalid {
		cli.PrintIndented(
			w,
			2,
			"The address that answered is not fresh, and may have missed a recent revocation. Ask another address too.",
		)
	}

	var about cli.Table
	c := v.Credential
	if c != nil && (c.Format == pdf.Format || c.Format == ofd.Format) && c.Type == "" && c.Copy == nil {
		describeFile(&about, c)
		describeFields(&about, c)
	} else if c != nil {
		kind := phrase.New("%s", c.Format)
		if c.Presentation {
			kind = phrase.Join(kind, phrase.New("presentation code"))
		}

		about.AddField("credential", kind)
		if c.Type != "" {
			about.AddField("  type", typeName(w, c.Type, c.TypeName, c.TypeNameEN))
		}

		about.AddField("  validity", validity(v))
		describeFields(&about, c)
		for _, d := range c.Defects {
			about.AddField("  note", phrase.New("%s: %s", d.Code, detail(d.Detail)))
		}
	}

	if v.Home != nil {
		describeHome(w, &about, v.Home)
	}

	if i := v.Issuer; i != nil {
		about.AddField("issuer", issuerName(w.Language, i))
		about.AddField(
			"  authority",
			phrase.New("%s, anchor %s of %s, %s", i.Authority, i.Anchor, i.Province, phrase.Word(i.Status)),
		)
	}

	if v.Claimed != nil {
		describeClaimed(&about, v)
	}

	if a := v.Evidence.Authority; a != nil {
		about.AddField("  status data", authorityData(a))
	}

	if s := v.Successor; s != nil {
		about.AddField("successor", phrase.New("in %s, subject %s", s.Province, s.Subject))
	}

	about.AddField("asked for", v.ValidAt)
	about.AddField("evidence", evidence(v))
	about.Print(w)
	var steps cli.Table
	for _, c := range v.Checks {
		outcome := string(c.Outcome)
		steps.AddRow(
			fmt.Sprintf("  %d %s", c.Step, w.Pick(cmp.Or(stepWords[c.Step], c.Name), c.Name)),
			w.Pick(cmp.Or(outcomeWords[c.Outcome], outcome), outcome),
			c.Code,
		)
	}

	steps.Print(w)
}

// detail prepares a message that may repeat text of the file, such as the name of one of its parts.
func detail(text string) phrase.Message { return phrase.Message(i18n.Printable(text)) }

// describeFields lists all signed fields after a disclosure, and otherwise those that a counter
// sees at once. Without a node anybody may have signed them, so control characters are replaced.
func describeFields(about *cli.Table, c *verdict.Credential) {
	fields := c.CounterFields
	if c.Fields != nil {
		fields = c.Fields
	}

	for _, claim := range slices.Concat(fields, c.Tags) {
		about.AddRow("  "+i18n.Printable(claim.Name), i18n.Printable(claim.Value))
	}
}

// describeClaimed quotes the names, because the signer chose them.
func describeClaimed(about *cli.Table, v *verdict.Verdict) {
	c := v.Claimed
	about.AddField("claims to be from", phrase.New("%q; nobody vouches for this", cmp.Or(c.Name, c.Authority, "?")))
	if c.Name != "" && c.Authority != "" {
		about.AddField("  authority", c.Authority)
	}

	if c.Seal != "" {
		about.AddField("  seal", phrase.New("%q", c.Seal))
	}

	switch {
	case c.ChainsToRoot:
		about.AddField("  certificate", phrase.New("from %q; it chains to a national root", c.CertifiedBy))
	case c.Name != "":
		about.AddField("  certificate", phrase.New("from %q; it chains to no national root", c.CertifiedBy))
	}

	if c.LastSigner != "" {
		about.AddField("  signed last by", phrase.New("%q", c.LastSigner))
	}

	switch {
	case v.MatchesOwnSignature() && !v.HasCode(verdict.ChangedAfterSealing.Reason().Code):
		about.AddField("  signature", phrase.New("intact under that certificate; the content is unchanged"))
	case c.Signed:
		about.AddField(
			"  signature",
			phrase.New("made under that certificate, but it does not confirm the present content"),
		)
	default:
		about.AddField("  signature", phrase.New("could not be checked"))
	}
}

// describeFile names no type and no lifetime that the authority has not stated: the file may be a
// letter.
func describeFile(about *cli.Table, c *verdict.Credential) {
	about.AddField("file", phrase.New("sealed %s; read it to see what it is", c.Format))
	if !c.Issued.IsZero() {
		about.AddField("  sealed", c.Issued)
	}

	if !c.Expires.IsZero() {
		about.AddField("  validity", phrase.New("until %s", c.Expires))
	}

	if c.SealedBytes != 0 {
		about.AddField("  sealed version", phrase.New("head -c %d FILE > sealed.pdf", c.SealedBytes))
	}

	for _, d := range c.Defects {
		about.AddField("  note", phrase.New("%s: %s", d.Code, detail(d.Detail)))
	}
}

// issuerName puts the province first, because the issuer's own name may suggest another province.
func issuerName(l i18n.Language, i *verdict.Issuer) string {
	if i.ProvinceZH == "" { // older nodes omit it
		return string(i.Province) + ": " + i.Name
	}

	return l.Pick(i.ProvinceZH, cmp.Or(i.ProvinceEN, i.ProvinceZH)) + ": " + i.Name
}

// stepWords and outcomeWords are the Chinese labels of the report. What they lack is shown as the
// node named it.
var stepWords = map[verdict.Step]string{
	verdict.StepStructure: "结构",
	verdict.StepSignature: "签名",
	verdict.StepChain:     "证书链",
	verdict.StepStanding:  "机构状态",
	verdict.StepGrant:     "签发权限",
	verdict.StepFormat:    "格式规则",
	verdict.StepDates:     "有效期",
	verdict.StepStatus:    "证照状态",
	verdict.StepFreshness: "数据时效",
}

var outcomeWords = map[verdict.Outcome]string{
	verdict.Passed:  "通过",
	verdict.Failed:  "不通过",
	verdict.Unknown: "无法判定",
	verdict.Unread:  "没有读到",
	verdict.Skipped: "无此项",
}

func validity(v *verdict.Verdict) phrase.Text {
	c := v.Credential
	var parts []phrase.Text
	if !c.Issued.IsZero() {
		parts = append(parts, phrase.New("issued %s", c.Issued))
	}

	if !c.NotBefore.IsZero() {
		parts = append(parts, phrase.New("from %s", c.NotBefore))
	}

	if v.HasFinding(verdict.ExpiryNotStated) {
		return phrase.Join(parts...)
	}

	if c.Expires.IsZero() {
		return phrase.Join(append(parts, phrase.New("no expiry"))...)
	}

	return phrase.Join(append(parts, phrase.New("until %s", c.Expires))...)
}

func authorityData(a *verdict.AuthorityData) phrase.Text {
	interval := phrase.New("heartbeat interval %d s", a.IntervalSeconds)
	switch {
	case a.AsOf.IsZero():
		return phrase.Join(phrase.New("no issuer heartbeat"), interval)
	case a.AgeSeconds == nil:
		return phrase.Join(phrase.New("as of %s", a.AsOf), interval)
	}

	return phrase.Join(phrase.New("as of %s (%d s old)", a.AsOf, *a.AgeSeconds), interval)
}

func evidence(v *verdict.Verdict) phrase.Text {
	e := v.Evidence
	if e.NationalList == 0 {
		return phrase.New("none was needed or available")
	}

	parts := []phrase.Text{phrase.New("national list %d", e.NationalList)}
	if e.TrustList != nil {
		parts = append(parts, phrase.New("trust list %d", e.TrustList.Version))
	}

	if e.Head != nil {
		parts = append(parts, phrase.New("head %d (%d s old)", e.Head.Sequence, e.Head.AgeSeconds))
	}

	if e.Log != nil {
		parts = append(parts, phrase.New("log of %d", e.Log.Size))
		if e.Log.Position != nil {
			parts = append(parts, phrase.New("position %d", *e.Log.Position))
		}
	}

	return phrase.Join(parts...)
}

// typeName returns the name of a credential type, or else its code. An English reader gets both
// names, because the credential shows the Chinese one.
func typeName(w i18n.Printer, code, zh, en string) string {
	return phrase.New("%s", i18n.Printable(cmp.Or(zh, code))).WithNote(w.Pick("", en)).String()
}
