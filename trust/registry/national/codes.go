package national

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// MembersWithOverlappingStart returns the other members that have a code start which overlaps start
// (see pattern.StartsOverlap). Entries of OutsideCodes are reported as pattern.Ministries.
func (l *List) MembersWithOverlappingStart(member trust.Province, start string) (members []trust.Province) {
	if slices.ContainsFunc(l.OutsideCodes, func(o pattern.OutsideCode) bool {
		return pattern.StartsOverlap(o.Pattern.Start, start)
	}) {
		members = append(members, pattern.Ministries)
	}

	for i := range l.Provinces {
		p := &l.Provinces[i]
		if slices.ContainsFunc(
			p.CodeStarts,
			func(g pattern.Grant) bool { return pattern.StartsOverlap(g.Start, start) },
		) {
			members = append(members, p.Code)
		}
	}

	return slices.DeleteFunc(slices.Compact(members), func(province trust.Province) bool { return province == member })
}

// dangerousCodeChanges describes the changes that send live codes somewhere else: a new grant that
// can attract them, and the removal of a claim that kept them from another member.
func dangerousCodeChanges(old, new *Document) (lines []phrase.Text) {
	reportDroppedClaim := func(member trust.Province, start string) {
		for _, otherMember := range new.MembersWithOverlappingStart(member, start) {
			lines = append(
				lines,
				phrase.New("DANGEROUS: %s no longer claims %s, so %s may receive them",
					member, pattern.DescribeStart(start), otherMember),
			)
		}
	}

	for i := range new.Provinces {
		entry := &new.Provinces[i]
		var oldGrants []pattern.Grant
		if oldEntry, ok := old.Province(entry.Code); ok {
			oldGrants = oldEntry.CodeStarts
		}

		for _, grant := range entry.CodeStarts {
			if slices.Contains(oldGrants, grant) {
				continue
			}

			if grant.Kind == pattern.Live || grant.Start == "" {
				lines = append(
					lines,
					phrase.New("DANGEROUS: %s will receive %s from every counter. Anyone who has a live code can impersonate its holder",
						entry.Code, pattern.DescribeStart(grant.Start)),
				)
			}

			for _, otherMember := range new.MembersWithOverlappingStart(entry.Code, grant.Start) {
				lines = append(
					lines,
					phrase.New("DANGEROUS: %s competes with %s for %s. The longer start wins; if the starts are equal, the clerk chooses",
						entry.Code, otherMember, pattern.DescribeStart(grant.Start)),
				)
			}
		}

		for _, oldGrant := range oldGrants {
			if !slices.ContainsFunc(
				entry.CodeStarts,
				func(newGrant pattern.Grant) bool { return newGrant.Start == oldGrant.Start },
			) {
				reportDroppedClaim(entry.Code, oldGrant.Start)
			}
		}
	}

	for _, o := range old.OutsideCodes {
		if !slices.Contains(new.OutsideCodes, o) {
			reportDroppedClaim(pattern.Ministries, o.Pattern.Start)
		}
	}

	return lines
}
