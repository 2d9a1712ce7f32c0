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

	c := changes{}
	c.value("sequence", old.Sequence, new.Sequence)
	c.value("issued", old.Issued, new.Issued)
	c.value("next update", old.NextUpdate, new.NextUpdate)
	c.value("coordinator", old.Operator, new.Operator)
	c.keys("coordinator key", old.Keys, new.Keys)
	c.value("threshold", ofKeys(old.Threshold, old.Keys), ofKeys(new.Threshold, new.Keys))
	c.roots(old.Roots, new.Roots)
	c.revoked(old.RevokedCertificates, new.RevokedCertificates)
	c.clocks(
		[...]string{"policy head interval (s)", "policy max head age (s)", "policy grace (s)"},
		&old.Policy.Clocks,
		&new.Policy.Clocks,
	)
	c.value("policy skew (s)", old.Policy.Skew, new.Policy.Skew)
	c.value("policy format version", old.Policy.FormatVersion, new.Policy.FormatVersion)
	c.add(phrase.DiffSets("code of a ministry", pattern.Lines(old.OutsideCodes), pattern.Lines(new.OutsideCodes))...)
	c.catalogue(old.Catalogue, new.Catalogue)
	c.add(phrase.DiffSets("extension", old.Extensions.Lines(), new.Extensions.Lines())...)
	c.provinces(old.Provinces, new.Provinces)
	return c.lines
}

type changes struct {
	province trust.Province // that the next lines are about, if any
	lines    []phrase.Text
}

func (c *changes) add(lines ...phrase.Text) {
	for _, line := range lines {
		if c.province != "" {
			line = phrase.New("%s %s", c.province, line)
		}

		c.lines = append(c.lines, line)
	}
}

// value reports a change if old and new print differently.
func (c *changes) value(name string, old, new any) {
	was := show(old)
	is := show(new)
	switch {
	case was == is:
	case was == "":
		c.add(phrase.New("%s: %v", phrase.Word(name), new))
	case is == "":
		c.add(phrase.New("%s: %v → none", phrase.Word(name), old))
	default:
		c.add(phrase.New("%s: %v → %v", phrase.Word(name), old, new))
	}
}

// show formats a value. It returns "" for a zero value.
func show(v any) string {
	if reflect.ValueOf(v).IsZero() {
		return ""
	}

	return fmt.Sprint(v)
}

func ofKeys(threshold int, keys []Key) phrase.Text {
	if len(keys) == 0 {
		return phrase.Text{}
	}

	return phrase.New("%d of %d", threshold, len(keys))
}

func (c *changes) keys(name string, old, new []Key) {
	ids := func(keys []Key) (ids []string) {
		for _, k := range keys {
			if k.Key != nil {
				ids = append(ids, k.Key.ID().String())
			}
		}

		return ids
	}

	c.add(phrase.DiffSets(name, ids(old), ids(new))...)
}

// clocks compares each clock under its name.
func (c *changes) clocks(names [3]string, old, new *Clocks) {
	old = cmp.Or(old, &Clocks{})
	new = cmp.Or(new, &Clocks{})
	c.value(names[0], old.HeadInterval, new.HeadInterval)
	c.value(names[1], old.MaxHeadAge, new.MaxHeadAge)
	c.value(names[2], old.Grace, new.Grace)
}

func (c *changes) provinces(old, new []Province) {
	byCode := make(map[trust.Province]*Province, len(old))
	for i := range old {
		byCode[old[i].Code] = &old[i]
	}

	for i := range new {
		p := &new[i]
		c.province = p.Code
		was, ok := byCode[p.Code]
		if !ok {
			was = &Province{}
			c.add(phrase.New("joins"))
		}

		delete(byCode, p.Code)
		c.entry(was, p)
	}

	for i := range old {
		if _, gone := byCode[old[i].Code]; gone {
			c.province = old[i].Code
			c.add(phrase.New("is removed, which no node will accept"))
		}
	}

	c.province = ""
}

func (c *changes) entry(old, new *Province) {
	c.value("name", strings.TrimSpace(old.NameZH+" "+old.NameEN), strings.TrimSpace(new.NameZH+" "+new.NameEN))
	c.value("status", statusLine(old), statusLine(new))
	c.add(phrase.DiffSets("ended status", endedLines(old), endedLines(new))...)
	c.value("last head", headLine(old.LastHead), headLine(new.LastHead))
	c.value("last that counts after a compromise", compromiseLine(old.Compromised), compromiseLine(new.Compromised))
	c.keys("list key", old.ListKeys, new.ListKeys)
	c.value("list threshold", ofKeys(old.ListThreshold, old.ListKeys), ofKeys(new.ListThreshold, new.ListKeys))
	c.keys("head key", old.HeadKeys, new.HeadKeys)
	c.add(phrase.DiffSets("retired head key", retiredLines(old), retiredLines(new))...)
	c.keys("CA key for its nodes", []Key{{Key: old.CAKey}}, []Key{{Key: new.CAKey}})
	c.value("CA certificate", fingerprint(old.CACertificate), fingerprint(new.CACertificate))
	c.value("epoch", old.Epoch, new.Epoch)
	c.value("log state", logLine(old.LogState), logLine(new.LogState))
	c.peers(old.Peers, new.Peers)
	c.add(phrase.DiffSets("HTTP API", old.API.lines(), new.API.lines())...)
	c.value("algorithms", strings.Join(old.Algorithms, " "), strings.Join(new.Algorithms, " "))
	c.add(phrase.DiffSets("type", old.Types, new.Types)...)
	c.add(phrase.DiffSets("authority from elsewhere", old.Authorities, new.Authorities)...)
	c.add(phrase.DiffSets("grant of", pattern.Lines(old.CodeStarts), pattern.Lines(new.CodeStarts))...)
	c.clocks([...]string{"own head interval (s)", "own max head age (s)", "own grace (s)"}, old.Clocks, new.Clocks)
}

func (c *changes) peers(old, new []Peer) {
	lines := func(peers []Peer) (lines []string) {
		for _, p := range peers {
			lines = append(lines, strings.TrimSpace(p.ID+" "+strings.Join(p.Addrs, " ")))
		}

		return lines
	}

	c.add(phrase.DiffSets("peer", lines(old), lines(new))...)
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

// endedLines returns a line for each past status. These permanently determine the verdicts on
// credentials issued at that time.
func endedLines(p *Province) (lines []phrase.Text) {
	periods := p.periods()
	for i, ended := range p.History {
		lines = append(
			lines,
			phrase.New(
				"%s from %s to %s",
				phrase.Word(ended.Status), ended.Since, periods[i+1].Since,
			).WithNote(ended.Reason),
		)
	}

	return lines
}

func retiredLines(p *Province) (lines []phrase.Text) {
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

func logLine(s *LogState) phrase.Text {
	if s == nil {
		return phrase.Text{}
	}

	return phrase.New("size %d, root %s", s.Size, s.Root)
}

func (c *changes) roots(old, new [][]byte) {
	lines := func(roots [][]byte) (lines []phrase.Text) {
		for _, der := range roots {
			var name any = phrase.New("(no certificate)")
			if root, err := certs.Parse(der); err == nil {
				name = root.SubjectText
			}

			lines = append(lines, phrase.New("%s %s", sm3.Sum(der), name))
		}

		return lines
	}

	c.add(phrase.DiffSets("root", lines(old), lines(new))...)
}
