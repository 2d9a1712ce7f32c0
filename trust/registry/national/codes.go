package national

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// Overlapping returns the other members that have a start which overlaps this one (see
// pattern.Overlap). pattern.Ministries stands for OutsideCodes too.
func (l *List) Overlapping(member trust.Province, start string) (rivals []trust.Province) {
	if slices.ContainsFunc(l.OutsideCodes, func(o pattern.Outside) bool {
		return pattern.Overlap(o.Pattern.Start, start)
	}) {
		rivals = append(rivals, pattern.Ministries)
	}

	for i := range l.Provinces {
		p := &l.Provinces[i]
		if slices.ContainsFunc(p.CodeStarts, func(g pattern.Grant) bool { return pattern.Overlap(g.Start, start) }) {
			rivals = append(rivals, p.Code)
		}
	}

	return slices.DeleteFunc(slices.Compact(rivals), func(code trust.Province) bool { return code == member })
}

// codeDangers describes the changes that send live codes somewhere else: a new grant that can
// attract them, and the end of a claim that kept them from another member.
func codeDangers(old, new *Document) (lines []phrase.Text) {
	passes := func(member trust.Province, start string) {
		for _, rival := range new.Overlapping(member, start) {
			lines = append(
				lines,
				phrase.New("DANGEROUS: %s no longer claims %s, so %s may be sent them",
					member, pattern.DescribeStart(start), rival),
			)
		}
	}

	for i := range new.Provinces {
		p := &new.Provinces[i]
		var had []pattern.Grant
		if was, ok := old.Province(p.Code); ok {
			had = was.CodeStarts
		}

		for _, g := range p.CodeStarts {
			if slices.Contains(had, g) {
				continue
			}

			if g.Kind == pattern.Live || g.Start == "" {
				lines = append(
					lines,
					phrase.New(
						"DANGEROUS: %s will be sent %s from every counter. Whoever has a live code can pass for its holder",
						p.Code,
						pattern.DescribeStart(g.Start),
					),
				)
			}

			for _, rival := range new.Overlapping(p.Code, g.Start) {
				lines = append(
					lines,
					phrase.New(
						"DANGEROUS: %s competes with %s for %s. The longer start wins; between equal ones the clerk chooses",
						p.Code,
						rival,
						pattern.DescribeStart(g.Start),
					),
				)
			}
		}

		for _, g := range had {
			if !slices.ContainsFunc(p.CodeStarts, func(is pattern.Grant) bool { return is.Start == g.Start }) {
				passes(p.Code, g.Start)
			}
		}
	}

	for _, o := range old.OutsideCodes {
		if !slices.Contains(new.OutsideCodes, o) {
			passes(pattern.Ministries, o.Pattern.Start)
		}
	}

	return lines
}
