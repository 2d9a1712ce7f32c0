package verify

import (
	"encoding/hex"
	"strconv"
	"unicode/utf8"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/verdict"
)

// marshalVerdict returns the same bytes as strictjson.Marshal in less than half the time. Encoding
// is the second largest cost of a verdict over HTTP, after the signature. A verdict with strings
// that need escaping falls back to strictjson.
func marshalVerdict(v *verdict.Verdict) ([]byte, error) {
	return appendVerdict(make([]byte, 0, 1536), v)
}

// appendVerdict is marshalVerdict for a reused buffer. After an error it returns dst unchanged.
func appendVerdict(dst []byte, v *verdict.Verdict) ([]byte, error) {
	// The writer omits Home and Candidates, so such a verdict falls back too. Beside a query to the
	// home, encoding costs nothing.
	w := writer{b: dst, needsEscaping: v.Home != nil || v.Candidates != nil}
	w.verdict(v)
	if !w.needsEscaping {
		return w.b, nil
	}

	text, err := strictjson.Marshal(v)
	return append(dst, text...), err
}

// A writer appends JSON. If needsEscaping is set, the output is invalid and must be discarded.
type writer struct {
	b             []byte
	needsEscaping bool
}

func (w *writer) raw(s string) { w.b = append(w.b, s...) }

// text writes name verbatim, followed by s in quotes.
func (w *writer) text(name, s string) {
	w.raw(name)
	w.b = append(w.b, '"')
	ascii := true
	for i := range len(s) {
		c := s[i]
		if c < 0x20 || c == '"' || c == '\\' {
			w.needsEscaping = true
		}

		ascii = ascii && c < utf8.RuneSelf
	}

	if !ascii && !utf8.ValidString(s) {
		w.needsEscaping = true
	}

	w.raw(s)
	w.b = append(w.b, '"')
}

func (w *writer) textUnlessEmpty(name, s string) {
	if s != "" {
		w.text(name, s)
	}
}

func (w *writer) time(name string, t trust.Time) {
	w.raw(name)
	w.b = append(w.b, '"')
	w.b = t.AppendTo(w.b)
	w.b = append(w.b, '"')
}

func (w *writer) timeUnlessZero(name string, t trust.Time) {
	if !t.IsZero() {
		w.time(name, t)
	}
}

func (w *writer) hash(name string, h [trust.HashSize]byte) {
	w.raw(name)
	w.b = append(w.b, '"')
	w.b = hex.AppendEncode(w.b, h[:])
	w.b = append(w.b, '"')
}

func (w *writer) number(name string, n uint64) {
	w.raw(name)
	w.b = strconv.AppendUint(w.b, n, 10)
}

func (w *writer) comma(i int) {
	if i > 0 {
		w.b = append(w.b, ',')
	}
}

func (w *writer) verdict(v *verdict.Verdict) {
	w.text(`{"result":`, string(v.Result))
	w.raw(`,"reasons":[`)
	for i := range v.Reasons {
		w.comma(i)
		w.reason(&v.Reasons[i])
	}

	w.raw(`],"checks":[`)
	for i := range v.Checks {
		w.comma(i)
		w.check(&v.Checks[i])
	}

	w.raw(`]`)
	w.textUnlessEmpty(`,"basis":`, string(v.Basis))
	if v.Credential != nil {
		w.credential(v.Credential)
	}

	if is := v.Issuer; is != nil {
		w.text(`,"issuer":{"province":`, string(is.Province))
		w.text(`,"provinceZh":`, is.ProvinceZH)
		w.text(`,"provinceEn":`, is.ProvinceEN)
		w.text(`,"anchor":`, is.Anchor)
		w.text(`,"name":`, is.Name)
		w.text(`,"authority":`, is.Authority)
		w.text(`,"status":`, is.Status)
		w.raw(`}`)
	}

	if c := v.Claimed; c != nil {
		w.raw(
			`,"claimed":{"signed":` + strconv.FormatBool(c.Signed) + `,"chainsToRoot":` +
				strconv.FormatBool(c.ChainsToRoot),
		)
		w.textUnlessEmpty(`,"name":`, c.Name)
		w.textUnlessEmpty(`,"authority":`, c.Authority)
		w.textUnlessEmpty(`,"seal":`, c.Seal)
		w.textUnlessEmpty(`,"certifiedBy":`, c.CertifiedBy)
		w.textUnlessEmpty(`,"lastSigner":`, c.LastSigner)
		w.raw(`}`)
	}

	if s := v.Successor; s != nil {
		w.text(`,"successor":{"province":`, string(s.Province))
		w.hash(`,"subject":`, s.Subject)
		w.raw(`}`)
	}

	w.timeUnlessZero(`,"statusSince":`, v.StatusSince)
	w.timeUnlessZero(`,"disputedSince":`, v.DisputedSince)
	w.time(`,"evaluatedAt":`, v.EvaluatedAt)
	w.time(`,"validAt":`, v.ValidAt)
	w.evidence(&v.Evidence)
	if v.NotFresh {
		w.raw(`,"notFresh":true`)
	}

	w.raw(`}`)
}

func (w *writer) reason(r *verdict.Reason) {
	w.text(`{"code":`, string(r.Code))
	w.textUnlessEmpty(`,"finding":`, string(r.Finding))
	w.raw(`,"step":`)
	w.b = strconv.AppendInt(w.b, int64(r.Step), 10)
	w.text(`,"outcome":`, string(r.Outcome))
	w.text(`,"zh":`, r.ZH)
	w.text(`,"en":`, r.EN)
	w.textUnlessEmpty(`,"detail":`, r.Detail)
	w.text(`,"advice":{"zh":`, r.Advice.ZH)
	w.text(`,"en":`, r.Advice.EN)
	w.raw(`}}`)
}

func (w *writer) check(c *verdict.Check) {
	w.raw(`{"step":`)
	w.b = strconv.AppendInt(w.b, int64(c.Step), 10)
	w.text(`,"name":`, c.Name)
	w.text(`,"outcome":`, string(c.Outcome))
	w.textUnlessEmpty(`,"code":`, string(c.Code))
	w.textUnlessEmpty(`,"detail":`, c.Detail)
	w.raw(`}`)
}

func (w *writer) credential(c *verdict.Credential) {
	w.text(`,"credential":{"format":`, c.Format)
	w.textUnlessEmpty(`,"type":`, c.Type)
	w.textUnlessEmpty(`,"typeName":`, c.TypeName)
	w.textUnlessEmpty(`,"typeNameEn":`, c.TypeNameEN)
	if c.Identified {
		w.raw(`,"identified":true`)
	}

	w.textUnlessEmpty(`,"identifier":`, c.Identifier)
	w.textUnlessEmpty(`,"province":`, string(c.Province))
	w.hash(`,"digest":`, c.Digest)
	w.timeUnlessZero(`,"issued":`, c.Issued)
	w.timeUnlessZero(`,"notBefore":`, c.NotBefore)
	w.timeUnlessZero(`,"expires":`, c.Expires)
	w.raw(`,"presentation":`)
	w.b = strconv.AppendBool(w.b, c.Presentation)
	if marks := c.Copy; marks != nil {
		w.raw(`,"copy":{`)
		first := len(w.b)
		w.timeUnlessZero(`"until":`, marks.Until)
		if marks.Cause != "" {
			w.comma(len(w.b) - first)
			w.text(`"cause":`, marks.Cause)
		}

		w.raw(`}`)
	}

	if c.SealedBytes != 0 {
		w.number(`,"sealedBytes":`, c.SealedBytes)
	}

	if c.Defects != nil {
		w.raw(`,"defects":[`)
		for i, d := range c.Defects {
			w.comma(i)
			w.text(`{"code":`, d.Code)
			w.text(`,"detail":`, d.Detail)
			w.raw(`}`)
		}

		w.raw(`]`)
	}

	if c.Intact {
		w.raw(`,"intact":true`)
	}

	w.claims(`,"counter":[`, c.Counter)
	if c.Disclosed {
		w.raw(`,"disclosed":true`)
	}

	w.claims(`,"face":[`, c.Face)
	w.raw(`}`)
}

func (w *writer) claims(opening string, claims []verdict.Claim) {
	if claims == nil {
		return
	}

	w.raw(opening)
	for i, f := range claims {
		w.comma(i)
		w.text(`{"name":`, f.Name)
		w.text(`,"value":`, f.Value)
		w.raw(`}`)
	}

	w.raw(`]`)
}

func (w *writer) evidence(e *verdict.Evidence) {
	w.raw(`,"evidence":{`)
	first := len(w.b)
	commaUnlessFirst := func() { w.comma(len(w.b) - first) }
	if e.NationalList != 0 {
		w.number(`"nationalList":`, e.NationalList)
	}

	if l := e.TrustList; l != nil {
		commaUnlessFirst()
		w.number(`"trustList":{"epoch":`, l.Epoch)
		w.number(`,"version":`, l.Version)
		w.raw(`}`)
	}

	if h := e.Head; h != nil {
		commaUnlessFirst()
		w.number(`"head":{"sequence":`, h.Sequence)
		w.raw(`,"ageSeconds":`)
		w.b = strconv.AppendInt(w.b, h.AgeSeconds, 10)
		w.raw(`}`)
	}

	if l := e.Log; l != nil {
		commaUnlessFirst()
		w.number(`"log":{"size":`, l.Size)
		if l.Position != nil {
			w.number(`,"position":`, *l.Position)
		}

		w.raw(`}`)
	}

	if a := e.Authority; a != nil {
		commaUnlessFirst()
		w.number(`"authority":{"intervalSeconds":`, uint64(a.IntervalSeconds))
		w.timeUnlessZero(`,"asOf":`, a.AsOf)
		if a.AgeSeconds != nil {
			w.raw(`,"ageSeconds":`)
			w.b = strconv.AppendInt(w.b, *a.AgeSeconds, 10)
		}

		w.raw(`}`)
	}

	w.raw(`}`)
}
