package national

import (
	"cmp"
	"fmt"
	"reflect"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// Diff describes the changes from old to new, one per line, for review before signing. old may be
// nil, and either list may be invalid. Lines about a province start with its code.
func Diff(old, new *List) []phrase.Text {
	if old == nil {
		old = &List{Provinces: []Province{}}
	}

	diff := diffBuilder{}
	diff.diffValue("sequence", old.Sequence, new.Sequence)
	diff.diffValue("issued", old.Issued, new.Issued)
	diff.diffValue("next update", old.NextUpdate, new.NextUpdate)
	diff.diffValue("coordinator", old.Operator, new.Operator)
	diff.diffKeys("coordinator key", old.Keys, new.Keys)
	diff.diffValue("threshold", thresholdText(old.Threshold, old.Keys), thresholdText(new.Threshold, new.Keys))
	diff.diffRoots(old.Roots, new.Roots)
	diff.diffRevocations(old.RevokedCertificates, new.RevokedCertificates)
	diff.diffClocks(
		[...]string{"policy head interval (s)", "policy max head age (s)", "policy grace (s)"},
		&old.Policy.Clocks,
		&new.Policy.Clocks,
	)
	diff.diffValue("policy skew (s)", old.Policy.Skew, new.Policy.Skew)
	diff.diffValue("policy format version", old.Policy.FormatVersion, new.Policy.FormatVersion)
	diff.add(
		phrase.DiffSets("code of a ministry",
			pattern.DescribeAll(old.OutsideCodes), pattern.DescribeAll(new.OutsideCodes))...)
	diff.diffCatalogue(old.Catalogue, new.Catalogue)
	diff.add(phrase.DiffSets("extension", old.Extensions.ReviewLines(), new.Extensions.ReviewLines())...)
	diff.diffProvinces(old.Provinces, new.Provinces)
	return diff.lines
}

type diffBuilder struct {
	province trust.Province // the province that the next lines refer to, if any
	lines    []phrase.Text
}

func (b *diffBuilder) add(lines ...phrase.Text) {
	for _, line := range lines {
		if b.province != "" {
			line = phrase.New("%s %s", b.province, line)
		}

		b.lines = append(b.lines, line)
	}
}

// diffValue reports a change if old and new print differently.
func (b *diffBuilder) diffValue(name string, old, new any) {
	oldText := formatValue(old)
	newText := formatValue(new)
	switch {
	case oldText == newText:
	case oldText == "":
		b.add(phrase.New("%s: %v", phrase.Word(name), new))
	case newText == "":
		b.add(phrase.New("%s: %v → none", phrase.Word(name), old))
	default:
		b.add(phrase.New("%s: %v → %v", phrase.Word(name), old, new))
	}
}

// formatValue formats a value. It returns "" for a zero value.
func formatValue(v any) string {
	if reflect.ValueOf(v).IsZero() {
		return ""
	}

	return fmt.Sprint(v)
}

func thresholdText(threshold int, keys []Key) phrase.Text {
	if len(keys) == 0 {
		return phrase.Text{}
	}

	return phrase.New("%d of %d", threshold, len(keys))
}

func (b *diffBuilder) diffKeys(name string, old, new []Key) {
	ids := func(keys []Key) (ids []string) {
		for _, k := range keys {
			if k.Key != nil {
				ids = append(ids, k.Key.ID().String())
			}
		}

		return ids
	}

	b.add(phrase.DiffSets(name, ids(old), ids(new))...)
}

// diffClocks compares the three durations and labels each with the corresponding element of names.
func (b *diffBuilder) diffClocks(names [3]string, old, new *Clocks) {
	old = cmp.Or(old, &Clocks{})
	new = cmp.Or(new, &Clocks{})
	b.diffValue(names[0], old.HeadInterval, new.HeadInterval)
	b.diffValue(names[1], old.MaxHeadAge, new.MaxHeadAge)
	b.diffValue(names[2], old.Grace, new.Grace)
}

func (b *diffBuilder) diffProvinces(old, new []Province) {
	oldByCode := make(map[trust.Province]*Province, len(old))
	for i := range old {
		oldByCode[old[i].Code] = &old[i]
	}

	for i := range new {
		p := &new[i]
		b.province = p.Code
		oldEntry, ok := oldByCode[p.Code]
		if !ok {
			oldEntry = &Province{}
			b.add(phrase.New("joins"))
		}

		delete(oldByCode, p.Code)
		b.diffProvince(oldEntry, p)
	}

	for i := range old {
		if _, isRemoved := oldByCode[old[i].Code]; isRemoved {
			b.province = old[i].Code
			b.add(phrase.New("is removed, which no node will accept"))
		}
	}

	b.province = ""
}

func (b *diffBuilder) diffProvince(old, new *Province) {
	b.diffValue("name", strings.TrimSpace(old.NameZH+" "+old.NameEN), strings.TrimSpace(new.NameZH+" "+new.NameEN))
	b.diffValue("status", statusLine(old), statusLine(new))
	b.add(phrase.DiffSets("past status", pastStatusLines(old), pastStatusLines(new))...)
	b.diffValue("last head", headLine(old.LastHead), headLine(new.LastHead))
	b.diffValue("last trusted data after a compromise",
		compromiseLine(old.Compromised), compromiseLine(new.Compromised))
	b.diffKeys("list key", old.ListKeys, new.ListKeys)
	b.diffValue("list threshold",
		thresholdText(old.ListThreshold, old.ListKeys), thresholdText(new.ListThreshold, new.ListKeys))
	b.diffKeys("head key", old.HeadKeys, new.HeadKeys)
	b.add(phrase.DiffSets("retired head key", retiredKeyLines(old), retiredKeyLines(new))...)
	b.diffKeys("CA key for its nodes", []Key{{Key: old.CAKey}}, []Key{{Key: new.CAKey}})
	b.diffValue("CA certificate", fingerprint(old.CACertificate), fingerprint(new.CACertificate))
	b.diffValue("epoch", old.Epoch, new.Epoch)
	b.diffValue("log state", logStateLine(old.LogState), logStateLine(new.LogState))
	b.diffPeers(old.Peers, new.Peers)
	b.add(phrase.DiffSets("HTTP API", old.API.diffLines(), new.API.diffLines())...)
	b.diffValue("algorithms", strings.Join(old.Algorithms, " "), strings.Join(new.Algorithms, " "))
	b.add(phrase.DiffSets("permission", permissionLines(old), permissionLines(new))...)
	b.add(phrase.DiffSets("type", old.Types, new.Types)...)
	b.add(phrase.DiffSets("external authority", old.Authorities, new.Authorities)...)
	b.add(phrase.DiffSets("grant of", pattern.DescribeAll(old.CodeStarts), pattern.DescribeAll(new.CodeStarts))...)
	b.diffClocks([...]string{"own head interval (s)", "own max head age (s)", "own grace (s)"}, old.Clocks, new.Clocks)
}

func permissionLines(p *Province) []phrase.Text {
	if !p.SingleSigners {
		return nil
	}

	return []phrase.Text{phrase.New("to list its own single signers")}
}

func (b *diffBuilder) diffPeers(old, new []Peer) {
	lines := func(peers []Peer) (lines []string) {
		for _, p := range peers {
			lines = append(lines, strings.TrimSpace(p.ID+" "+strings.Join(p.Addrs, " ")))
		}

		return lines
	}

	b.add(phrase.DiffSets("peer", lines(old), lines(new))...)
}

func fingerprint(der []byte) string {
	if len(der) == 0 {
		return ""
	}

	return fmt.Sprint(sm3.Sum(der))
}

func statusLine(p *Province) phrase.Text {
	if p.Status == "" {
		return phrase.Text{}
	}

	return phrase.New("%s since %s", phrase.Word(p.Status), p.Since).WithNote(p.Reason)
}

// pastStatusLines returns a line for each past status. These permanently determine the verdicts on
// credentials issued at that time.
func pastStatusLines(p *Province) (lines []phrase.Text) {
	periods := p.statusPeriods()
	for i, period := range p.History {
		lines = append(
			lines,
			phrase.New("%s from %s to %s",
				phrase.Word(period.Status), period.Since, periods[i+1].Since).WithNote(period.Reason),
		)
	}

	return lines
}

func retiredKeyLines(p *Province) (lines []phrase.Text) {
	for _, k := range p.RetiredHeadKeys {
		if k.Key != nil {
			lines = append(lines, phrase.New("%s, for receipts until %s", k.Key.ID(), k.Until))
		}
	}

	return lines
}

func headLine(h *HeadRef) phrase.Text {
	if h == nil {
		return phrase.Text{}
	}

	return phrase.New("%d of epoch %d, %s", h.Sequence, h.Epoch, h.Digest)
}

func compromiseLine(c *Compromise) phrase.Text {
	if c == nil {
		return phrase.Text{}
	}

	return phrase.New("head %d of epoch %d (%s), trust list %s, %d leaves",
		c.Head.Sequence, c.Head.Epoch, c.Head.Digest, c.TrustList, c.Log.Size)
}

func logStateLine(s *LogState) phrase.Text {
	if s == nil {
		return phrase.Text{}
	}

	return phrase.New("size %d, root %s", s.Size, s.Root)
}

func (b *diffBuilder) diffRoots(old, new [][]byte) {
	lines := func(roots [][]byte) (lines []phrase.Text) {
		for _, der := range roots {
			var name any = phrase.New("(not a certificate)")
			if root, err := certs.Parse(der); err == nil {
				name = root.SubjectText
			}

			lines = append(lines, phrase.New("%s %s", sm3.Sum(der), name))
		}

		return lines
	}

	b.add(phrase.DiffSets("root", lines(old), lines(new))...)
}
