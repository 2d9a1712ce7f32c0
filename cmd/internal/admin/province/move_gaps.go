package province

import (
	"slices"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// A Gap is something that a pilot's national list has, and that of its new federation does not.
type Gap struct {
	Problem phrase.Text `json:"problem"`
	// Command is what the new coordinator runs to close the gap. Words in capitals are placeholders.
	Command string `json:"command"`
}

// Gaps returns the roots, grants, revocations and sensitive types of the pilot that are missing from
// newList, which must include the province.
func (m *MoveRequest) Gaps(newList *national.Document) []Gap {
	newEntry, _ := newList.Province(m.Request.Code)
	return slices.Concat(
		m.rootGaps(newList),
		m.singleSignerGaps(newList, newEntry),
		grantGaps(m.PilotEntry, newEntry),
		revocationGaps(m.PilotList, newList, slices.Concat(newList.Roots, m.UsedRoots)),
		sensitiveTypeGaps(m.PilotList, newList),
	)
}

// formatGaps returns a gap if newList has a lower format version, under which the pilot's data might
// not be valid.
func formatGaps(oldList, newList *national.Document) []Gap {
	version := oldList.Policy.FormatVersion
	if version <= newList.Policy.FormatVersion {
		return nil
	}

	problem := phrase.New("the pilot has format version %d, but the new federation still has version %d",
		version, newList.Policy.FormatVersion)
	return []Gap{{problem, "hutong national set format " + strconv.Itoa(version)}}
}

// missingRoots returns the used roots that newList does not have, except for single signers that one of
// its roots has certified.
func (m *MoveRequest) missingRoots(newList *national.Document) []*certs.Certificate {
	pool := certs.NewPool(newList.Roots, nil)
	return slices.DeleteFunc(slices.Clone(m.UsedRoots), func(root *certs.Certificate) bool {
		if !root.IsCA {
			return hasPath(pool, root)
		}

		isSameCert := func(c *certs.Certificate) bool { return c.Digest() == root.Digest() }
		return slices.ContainsFunc(newList.Roots, isSameCert)
	})
}

func (m *MoveRequest) rootGaps(newList *national.Document) (gaps []Gap) {
	for _, root := range m.missingRoots(newList) {
		command := "hutong national root add FILE"
		if !root.IsCA {
			if newList.Policy.FormatVersion >= national.SingleSignersVersion {
				continue // one grant covers all of them; see singleSignerGaps
			}

			command += " --single"
		}

		problem := phrase.New("the root %s is missing; its SM3 fingerprint is %s", root.SubjectText, root.Digest())
		gaps = append(gaps, Gap{problem, command})
	}

	return gaps
}

// singleSignerGaps returns a gap if the pilot's single signers need a grant that newEntry does not
// have. That includes those among the pilot's roots, which the move marks; see MarkForMove.
func (m *MoveRequest) singleSignerGaps(newList *national.Document, newEntry *national.Province) []Gap {
	canGrant := newList.Policy.FormatVersion >= national.SingleSignersVersion
	losesSigner := slices.ContainsFunc(m.missingRoots(newList), func(c *certs.Certificate) bool { return !c.IsCA })
	needsGrant := m.UsesSingleSigners || (losesSigner && canGrant)
	if !needsGrant || newEntry.SingleSigners {
		return nil
	}

	problem := phrase.New("the pilot has single signers, which no CA vouches for, and may not list them here")
	return []Gap{{problem, "hutong national admit " + MoveFile + " --single-signers"}}
}

func grantGaps(oldEntry, newEntry *national.Province) (gaps []Gap) {
	var flags string
	if oldEntry.MayUseAlgorithm(certs.RS256) && !newEntry.MayUseAlgorithm(certs.RS256) {
		flags += " --rsa"
	}

	flags += flagsToGrant("--authority", oldEntry.Authorities, newEntry.Authorities, newEntry.HasAuthorityGrant)
	flags += flagsToGrant("--type", oldEntry.Types, newEntry.Types, newEntry.MayGrantType)
	if flags != "" {
		problem := phrase.New("the pilot has wider grants, which its anchors may need")
		gaps = append(gaps, Gap{problem, "hutong national admit " + MoveFile + flags})
	}

	for _, grant := range oldEntry.CodeStarts {
		if !slices.ContainsFunc(newEntry.CodeStarts, func(g pattern.Grant) bool { return g.Start == grant.Start }) {
			problem := phrase.New("the codes that start with %q are not granted", grant.Start)
			command := "hutong national set code " + string(newEntry.Code) + " --start START --kind KIND"
			gaps = append(gaps, Gap{problem, command})
		}
	}

	return gaps
}

// flagsToGrant returns the flags that extend granted by wanted, or "" if nothing is missing.
func flagsToGrant(flag string, wanted, granted []string, isGranted func(string) bool) string {
	missing := slices.DeleteFunc(slices.Clone(wanted), func(p string) bool {
		return slices.Contains(granted, p) || isGranted(p)
	})
	if len(missing) == 0 {
		return ""
	}

	var flags strings.Builder
	for _, value := range slices.Concat(granted, missing) {
		flags.WriteString(" " + flag + " " + quoteForShell(value))
	}

	return flags.String()
}

// quoteForShell quotes a value from the pilot, because the coordinator will paste it into a shell.
func quoteForShell(value string) string { return "'" + strings.ReplaceAll(value, "'", `'\''`) + "'" }

// revocationGaps returns a gap for each CRL of oldList with an entry that newList omits or weakens.
// It skips CRLs that concern none of trustedRoots, because nobody can import those.
func revocationGaps(oldList, newList *national.Document, trustedRoots []*certs.Certificate) (gaps []Gap) {
	for _, crl := range oldList.RevokedCertificates {
		issuer := certs.CanonicalName(crl.Issuer)
		rootIndex := slices.IndexFunc(trustedRoots, func(r *certs.Certificate) bool { return r.Issuer() == issuer })
		if rootIndex < 0 {
			continue
		}

		for _, revocation := range crl.Entries {
			if !keepsRevocation(newList, crl, revocation) {
				problem := phrase.New("the certificate %s, which %s has revoked, would be trusted again",
					revocation.Serial, trustedRoots[rootIndex].SubjectText)
				gaps = append(gaps, Gap{problem, "hutong national root crl FILE"})
				break
			}
		}
	}

	return gaps
}

// keepsRevocation reports whether newList is at least as strict as an entry of oldCRL, or has a
// later CRL that lifts the entry's hold.
func keepsRevocation(newList *national.Document, oldCRL national.RootCRL, old national.Revocation) bool {
	for _, crl := range newList.RevokedCertificates {
		if certs.CanonicalName(crl.Issuer) != certs.CanonicalName(oldCRL.Issuer) {
			continue
		}

		isLaterCRL := crl.Series == oldCRL.Series && crl.ThisUpdate > oldCRL.ThisUpdate
		if isLaterCRL && old.Reason == certs.CertificateHold {
			return true
		}

		for _, r := range crl.Entries {
			if r.Serial == old.Serial && r.Merge(old) == r {
				return true
			}
		}
	}

	return false
}

func sensitiveTypeGaps(oldList, newList *national.Document) (gaps []Gap) {
	for _, oldType := range oldList.Catalogue {
		if newType, _ := newList.Catalogue.Find(oldType.Code); oldType.Sensitive && !newType.Sensitive {
			problem := phrase.New("the type %s would no longer be sensitive", oldList.Catalogue.Label(oldType.Code))
			command := "hutong national types add " + quoteForShell(oldType.Code) + " --sensitive" +
				" --name " + quoteForShell(oldType.NameZH) + " --defined-by " + quoteForShell(oldType.DefinedBy)
			gaps = append(gaps, Gap{problem, command})
		}
	}

	return gaps
}

// CheckKeepsRestrictions returns a WrongSuccession refusal, with the remedy, if a move from oldList
// to newList would lower the format version, revive a revoked certificate or open a sensitive type.
func CheckKeepsRestrictions(oldList, newList *national.Document) error {
	gaps := slices.Concat(
		formatGaps(oldList, newList),
		revocationGaps(oldList, newList, newList.Roots),
		sensitiveTypeGaps(oldList, newList),
	)
	if len(gaps) == 0 {
		return nil
	}

	return trust.Refuse(trust.WrongSuccession,
		"%s; ask the coordinator to run `%s` and sign again, and pass the new list to `hutong province move`",
		gaps[0].Problem, gaps[0].Command)
}

// checkKeepsAnchors refuses newList if it rejects an anchor that counts in the pilot. Withdrawn
// anchors matter too, because their old credentials and their status events still count.
func checkKeepsAnchors(inPilot *list.Evaluated, pilotList, newList *national.Document) error {
	wasRefused := map[string]bool{}
	for _, a := range inPilot.RefusedAnchors {
		wasRefused[a.ID] = true
	}

	movedList := *inPilot.Document
	movedList.Anchors, _ = MarkForMove(movedList.Anchors, movedList.Province, pilotList, newList)
	entry, _ := newList.Province(movedList.Province)
	isRefused := map[string]bool{}
	for _, a := range list.Evaluate(&movedList, entry, newList.Roots).RefusedAnchors {
		isRefused[a.ID] = true
		if wasRefused[a.ID] {
			continue
		}

		isSingleSigner := a.Entry.Single || isNationalSingleSigner(pilotList, a.Entry.Certificate)
		if isSingleSigner && !entry.SingleSigners {
			return trust.Refuse(a.Code,
				"the new federation would reject anchor %s, because it does not let this province list single signers; ask the coordinator to close the gaps that `hutong national admit move.json` lists, and to sign again",
				a.ID)
		}

		return trust.Refuse(a.Code,
			"the new federation would reject anchor %s; ask the coordinator to add the roots and grants that `hutong national admit move.json` lists, and to sign again",
			a.ID)
	}

	// The pilot's coordinator may have removed a root or a grant in order to distrust an anchor.
	for _, a := range inPilot.RefusedAnchors {
		if !isRefused[a.ID] && a.Entry.Status == list.Granted {
			return trust.Refuse(trust.WrongSuccession,
				"the pilot rejects anchor %s, but the new federation would trust it again; withdraw the anchor and publish, or ask the coordinator to remove its root or grant",
				a.ID)
		}
	}

	return nil
}

// AuthoritiesOfOtherMembers returns the sorted credit codes of the authorities in trustList whose home
// is another member of newList. If that member lists them too, its status log takes precedence.
func AuthoritiesOfOtherMembers(trustList *list.Document, newList *national.Document) (codes []string) {
	for _, anchor := range trustList.Anchors {
		home, _ := identifier.HomeProvince(string(anchor.Authority))
		if _, isMember := newList.Province(home); isMember && home != trustList.Province {
			codes = append(codes, string(anchor.Authority))
		}
	}

	slices.Sort(codes)
	return slices.Compact(codes)
}
