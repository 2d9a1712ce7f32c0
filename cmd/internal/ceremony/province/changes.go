package province

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// Diff describes the changes between two trust lists, one per line.
func Diff(old, new *list.List) []phrase.Text {
	var lines []phrase.Text
	add := func(format string, args ...any) { lines = append(lines, phrase.New(format, args...)) }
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
	lines = append(lines, phrase.SetChanges("operator status key", keyIDs(old.OperatorStatusKeys), keyIDs(new.OperatorStatusKeys))...)
	lines = append(lines, subjectKeyChanges(old, new)...)
	lines = append(lines, phrase.SetChanges("encryption key", encryptionKeyIDs(old), encryptionKeyIDs(new))...)
	lines = append(lines, phrase.SetChanges("supply point", old.SupplyPoints, new.SupplyPoints)...)
	if old.ApprovalAbove != new.ApprovalAbove {
		add("%s", ApprovalRule(new.ApprovalAbove))
	}
	peers := func(l *list.List) (ids []string) {
		for _, p := range l.Peers {
			ids = append(ids, p.ID+" "+strings.Join(p.Addrs, " "))
		}
		return ids
	}
	return append(lines, phrase.SetChanges("peer", peers(old), peers(new))...)
}

// ApprovalRule describes a value of list.List.ApprovalAbove.
func ApprovalRule(above uint32) phrase.Text {
	if above == 0 {
		return phrase.New("no status change needs a second officer")
	}
	return phrase.New("final changes, certificates and more than %d changes a day need a second officer", above)
}

// grants describes the permissions of a new anchor.
func grants(a *list.Anchor) phrase.Text {
	if len(a.CredentialTypes) == 0 {
		return phrase.New("issues nothing itself")
	}
	if a.HasRole(list.RoleCopyMaker) {
		return phrase.New("only copies of %s", strings.Join(a.CredentialTypes, " "))
	}
	return phrase.New("%s in %s, statuses signed by %s, coverage %s",
		strings.Join(a.CredentialTypes, " "), strings.Join(a.Formats, " "), a.StatusSigner, a.StatusCoverage.Kind)
}

func anchorChanges(old, new *list.Anchor) []phrase.Text {
	var lines []phrase.Text
	add := func(format string, args ...any) {
		lines = append(lines, phrase.New("anchor %s %s", new.ID, phrase.New(format, args...)))
	}
	if old.Status != new.Status || !old.Since.IsZero() && old.Since != new.Since {
		add("%s", phrase.New("status: %s → %s since %s", phrase.Word(old.Status), phrase.Word(new.Status), new.Since).Note(new.Reason))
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
	for _, set := range [][]phrase.Text{
		phrase.SetChanges("type", old.CredentialTypes, new.CredentialTypes), phrase.SetChanges("format", old.Formats, new.Formats),
		phrase.SetChanges("subject", old.Subjects, new.Subjects), phrase.SetChanges("status key", keyIDs(old.StatusKeys), keyIDs(new.StatusKeys)),
		phrase.SetChanges("status list", listNames(old.StatusLists), listNames(new.StatusLists)),
		phrase.SetChanges("CRL address", old.CRLs, new.CRLs),
	} {
		for _, line := range set {
			if english := line.String(); strings.HasPrefix(english, "− type ") || strings.HasPrefix(english, "− format ") {
				line = phrase.New("%s: such credentials that it has already issued become invalid everywhere; to stop only new credentials, suspend or withdraw the anchor instead", line)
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

// keyIDs describes keys with their spans, so that closing a span appears as a change.
func keyIDs(keys []list.StatusKey) []phrase.Text {
	ids := make([]phrase.Text, len(keys))
	for i, k := range keys {
		ids[i] = phrase.New("%s from %d", k.Key.ID().Short(), k.From)
		if k.Until != nil {
			ids[i] = phrase.New("%s from %d until %d", k.Key.ID().Short(), k.From, *k.Until)
		}
	}
	return ids
}

func subjectKeyChanges(old, new *list.List) []phrase.Text {
	short := func(l *list.List) (digests []string) {
		for _, d := range l.SubjectKeys() {
			digests = append(digests, d.Short())
		}
		return digests
	}
	lines := phrase.SetChanges("subject key", short(old), short(new))
	if len(lines) > 0 && len(new.SubjectKeys()) > 1 {
		lines = append(lines, phrase.New("subject key %s becomes an earlier key", old.SubjectKeyDigest.Short()))
	}
	return lines
}

// listNames describes status lists with their signers, so that a new key appears as a change.
func listNames(lists []list.StatusList) []phrase.Text {
	names := make([]phrase.Text, len(lists))
	for i, l := range lists {
		names[i] = phrase.New("%s", l.URI)
		for _, key := range l.Keys {
			names[i] = phrase.New("%s signed by %s", names[i], trust.KeyID(sm3.Sum(key)).Short())
		}
	}
	return names
}
