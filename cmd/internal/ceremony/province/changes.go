package province

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// Diff describes the changes between two trust lists, one per line.
func Diff(old, new *list.List) []string {
	var lines []string
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	was := map[string]*list.Anchor{}
	for i := range old.Anchors {
		was[old.Anchors[i].ID] = &old.Anchors[i]
	}
	for i := range new.Anchors {
		a := &new.Anchors[i]
		before, known := was[a.ID]
		delete(was, a.ID)
		if !known {
			add("+ anchor %s: %s (%s), %s", a.ID, a.Name, a.Authority, grants(a))
			before = &list.Anchor{Name: a.Name, Status: list.Granted, StatusSigner: a.StatusSigner, CredentialTypes: a.CredentialTypes, Formats: a.Formats, Subjects: a.Subjects, StatusKeys: a.StatusKeys}
		}
		lines = append(lines, anchorChanges(before, a)...)
	}
	for _, a := range old.Anchors {
		if was[a.ID] != nil {
			add("− anchor %s, which no node will accept", a.ID)
		}
	}
	lines = append(lines, setChanges("operator status key", keyIDs(old.OperatorStatusKeys), keyIDs(new.OperatorStatusKeys))...)
	lines = append(lines, subjectKeyChanges(old, new)...)
	lines = append(lines, setChanges("encryption key", encryptionKeyIDs(old), encryptionKeyIDs(new))...)
	lines = append(lines, setChanges("supply point", old.SupplyPoints, new.SupplyPoints)...)
	if old.ApprovalAbove != new.ApprovalAbove {
		add("%s", ApprovalRule(new.ApprovalAbove))
	}
	peers := func(l *list.List) (ids []string) {
		for _, p := range l.Peers {
			ids = append(ids, p.ID+" "+strings.Join(p.Addrs, " "))
		}
		return ids
	}
	return append(lines, setChanges("peer", peers(old), peers(new))...)
}

// ApprovalRule describes a value of list.List.ApprovalAbove.
func ApprovalRule(above uint32) string {
	if above == 0 {
		return "no status change needs a second officer"
	}
	return fmt.Sprintf("final changes, certificates and more than %d changes a day need a second officer", above)
}

// grants describes the permissions of a new anchor.
func grants(a *list.Anchor) string {
	if len(a.CredentialTypes) == 0 {
		return "issues nothing itself"
	}
	if a.HasRole(list.RoleCopyMaker) {
		return fmt.Sprintf("only copies of %s", strings.Join(a.CredentialTypes, " "))
	}
	return fmt.Sprintf("%s in %s, statuses signed by %s, coverage %s",
		strings.Join(a.CredentialTypes, " "), strings.Join(a.Formats, " "), a.StatusSigner, a.StatusCoverage.Kind)
}

func anchorChanges(old, new *list.Anchor) []string {
	var lines []string
	add := func(format string, args ...any) {
		lines = append(lines, "anchor "+new.ID+" "+fmt.Sprintf(format, args...))
	}
	if old.Status != new.Status || !old.Since.IsZero() && old.Since != new.Since {
		line := fmt.Sprintf("status: %s → %s since %s", old.Status, new.Status, new.Since)
		if new.Reason != "" {
			line += fmt.Sprintf(" (%s)", new.Reason)
		}
		add("%s", line)
	}
	if new.CompromisedSince != old.CompromisedSince && new.LastTrustedIndex != nil {
		add("key compromised since %s, last trusted log position %d", new.CompromisedSince, *new.LastTrustedIndex)
	}
	if old.StatusSigner != new.StatusSigner {
		add("status signer: %s → %s", old.StatusSigner, new.StatusSigner)
	}
	if old.StatusCoverage.Kind != "" && old.StatusCoverage != new.StatusCoverage {
		add("status coverage: %s → %s", old.StatusCoverage.Kind, new.StatusCoverage.Kind)
	}
	if old.Name != new.Name {
		add("name: %s → %s", old.Name, new.Name)
	}
	for _, set := range [][]string{
		setChanges("type", old.CredentialTypes, new.CredentialTypes), setChanges("format", old.Formats, new.Formats),
		setChanges("subject", old.Subjects, new.Subjects), setChanges("status key", keyIDs(old.StatusKeys), keyIDs(new.StatusKeys)),
		setChanges("status list", listNames(old.StatusLists), listNames(new.StatusLists)),
	} {
		for _, line := range set {
			if strings.HasPrefix(line, "− type ") || strings.HasPrefix(line, "− format ") {
				line += ": such credentials that it has already issued become invalid everywhere; to stop only new credentials, suspend or withdraw the anchor instead"
			}
			add("%s", line)
		}
	}
	for _, l := range old.StatusLists {
		if !slices.ContainsFunc(new.StatusLists, func(n list.StatusList) bool { return n.URI == l.URI }) {
			if new.StatusCoverage.Kind == list.CoverageLog {
				add("credentials that name %s are judged by the status log alone from now on, everywhere", l.URI)
			} else {
				add("credentials that name %s are indeterminate from now on, everywhere", l.URI)
			}
		}
	}
	return lines
}

func setChanges(name string, old, new []string) []string {
	var lines []string
	for _, s := range new {
		if !slices.Contains(old, s) {
			lines = append(lines, "+ "+name+" "+s)
		}
	}
	for _, s := range old {
		if !slices.Contains(new, s) {
			lines = append(lines, "− "+name+" "+s)
		}
	}
	return lines
}

// keyIDs describes keys with their spans, so that closing a span appears as a change.
func keyIDs(keys []list.StatusKey) []string {
	ids := make([]string, len(keys))
	for i, k := range keys {
		ids[i] = fmt.Sprintf("%s from %d", k.Key.ID().Short(), k.From)
		if k.Until != nil {
			ids[i] += fmt.Sprintf(" until %d", *k.Until)
		}
	}
	return ids
}

func subjectKeyChanges(old, new *list.List) []string {
	short := func(l *list.List) (digests []string) {
		for _, d := range l.SubjectKeys() {
			digests = append(digests, d.Short())
		}
		return digests
	}
	lines := setChanges("subject key", short(old), short(new))
	if len(lines) > 0 && len(new.SubjectKeys()) > 1 {
		lines = append(lines, "subject key "+old.SubjectKeyDigest.Short()+" becomes an earlier key")
	}
	return lines
}

// listNames describes status lists with their signers, so that a new key appears as a change.
func listNames(lists []list.StatusList) []string {
	names := make([]string, len(lists))
	for i, l := range lists {
		names[i] = l.URI
		for _, key := range l.Keys {
			names[i] += " signed by " + trust.KeyID(sm3.Sum(key)).Short()
		}
	}
	return names
}
