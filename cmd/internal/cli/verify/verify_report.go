package verify

import (
	"fmt"
	"io"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/trust/verdict"
)

func printVerdict(w io.Writer, v *verdict.Verdict) {
	fmt.Fprintln(w, cli.ResultWords[v.Result])
	for _, r := range v.Reasons {
		cli.Indented(w, 2, fmt.Sprintf("%s: %s", r.Code, r.ZH))
		cli.Indented(cli.Verbatim(w), 4, r.EN)
		if r.Detail != "" {
			cli.Indented(w, 4, r.Detail)
		}
		if r.Outcome != verdict.Passed {
			cli.Indented(w, 4, "→ "+r.Advice.ZH)
			cli.Indented(cli.Verbatim(w), 4, "→ "+r.Advice.EN)
		}
	}
	if since := v.DisputedSince; !since.IsZero() {
		cli.Indented(w, 2, fmt.Sprintf("自 %s 起有异议，不影响核验结果", since))
		cli.Indented(cli.Verbatim(w), 2, fmt.Sprintf("Disputed since %s. This does not change the result.", since))
	}
	var about cli.Table
	if c := v.Credential; c != nil {
		kind := c.Format
		if c.Presentation {
			kind += ", presentation code"
		}
		about.Row("credential", kind)
		if c.Type != "" {
			about.Row("  type", c.Type)
		}
		about.Row("  validity", validity(c))
		for _, claim := range c.Face {
			about.Data("  "+claim.Name, claim.Value)
		}
		for _, d := range c.Defects {
			about.Row("  note", d.Code+": "+d.Detail)
		}
	}
	if i := v.Issuer; i != nil {
		about.Data(cli.Localize(w, "issuer"), issuerName(i))
		about.Row("  authority", fmt.Sprintf("%s, anchor %s of %s, %s", i.Authority, i.Anchor, i.Province, i.Status))
	}
	if s := v.Successor; s != nil {
		about.Row("successor", fmt.Sprintf("in %s, subject %s", s.Province, s.Subject))
	}
	about.Row("asked for", v.ValidAt.String())
	about.Row("evidence", evidence(v))
	about.Print(w)
	var steps cli.Table
	for _, c := range v.Checks {
		steps.Data(fmt.Sprintf("  %d %s", c.Step, c.Name), stepWords[c.Step], string(c.Outcome), outcomeWords[c.Outcome], string(c.Code))
	}
	steps.Print(w)
}

// issuerName puts the province first, because the issuer's own name may suggest another province.
func issuerName(i *verdict.Issuer) string {
	if i.ProvinceZH == "" { // older nodes omit it
		return string(i.Province) + ": " + i.Name
	}
	return i.ProvinceZH + " " + i.ProvinceEN + ": " + i.Name
}

// stepWords and outcomeWords are the Chinese labels of the report.
var stepWords = map[verdict.Step]string{
	verdict.StepStructure: "结构", verdict.StepSignature: "签名", verdict.StepChain: "证书链", verdict.StepStanding: "机构状态",
	verdict.StepGrant: "签发权限", verdict.StepFormat: "格式规则", verdict.StepDates: "有效期", verdict.StepStatus: "证照状态",
	verdict.StepFreshness: "数据时效",
}

var outcomeWords = map[verdict.Outcome]string{
	verdict.Passed: "通过", verdict.Failed: "不通过", verdict.Unknown: "无法判定", verdict.Unread: "没有读到", verdict.Skipped: "无此项",
}

func validity(c *verdict.Credential) string {
	text := ""
	if !c.Issued.IsZero() {
		text = "issued " + c.Issued.String()
	}
	if !c.NotBefore.IsZero() {
		text += ", from " + c.NotBefore.String()
	}
	if c.Expires.IsZero() {
		return text + ", 长期"
	}
	return text + ", until " + c.Expires.String()
}

func evidence(v *verdict.Verdict) string {
	e := v.Evidence
	if e.NationalList == 0 {
		return "none was needed or available"
	}
	text := fmt.Sprintf("national list %d", e.NationalList)
	if e.TrustList != nil {
		text += fmt.Sprintf(", trust list %d", e.TrustList.Version)
	}
	if e.Head != nil {
		text += fmt.Sprintf(", head %d (%d s old)", e.Head.Sequence, e.Head.AgeSeconds)
	}
	if e.Log != nil {
		text += fmt.Sprintf(", log of %d", e.Log.Size)
		if e.Log.Position != nil {
			text += fmt.Sprintf(", position %d", *e.Log.Position)
		}
	}
	return text
}
