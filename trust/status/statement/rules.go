// Package statement derives the log events that one statement of an authority, such as "this
// licence is revoked", implies.
//
// A licence can be presented under several names: each version of its identifier (证照标识), its
// local name (the number that the authority gave it), and the signed bytes of each of its files.
// The log stores only digests of names, and a verifier cannot derive one from another. A revocation
// under one name would leave the licence valid under the others, so every writer states a status
// under all the names that it knows, and links them.
//
// Expand applies the rules to a request. The connector, which compares an authority's database with
// the log name by name, calls the single rules. See "One status under all names" in
// docs/formats/writers.md.
package statement

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/fields"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Version returns the version of a 证照标识, and 0 for any other name.
func Version(name string) int {
	licence, _, _ := identifier.ParseLicence(identifier.Canonical(name))
	return licence.Version
}

// laterVersion matches a 证照标识 with a version above 001, also one that breaks the standard.
var laterVersion = regexp.MustCompile(`1\.2\.156\.3005\.2\..*\.(00[2-9]|0[1-9]\d|[1-9]\d\d)\.?.$`)

// HidesLower reports whether name has a version above 001 and breaks the standard, so that Lower
// cannot derive the others.
func HidesLower(name string) bool {
	return strings.Contains(name, identifier.Root) && Version(name) == 0 && laterVersion.MatchString(name)
}

// Lower returns the identifiers of the versions below that of name, the highest first.
func Lower(name string) (lower []string) {
	licence, _, _ := identifier.ParseLicence(identifier.Canonical(name))
	for version := licence.Version - 1; version > 0; version-- {
		if l, err := identifier.NewLicence(licence.Type, licence.Issuer, licence.Serial, version); err == nil {
			lower = append(lower, l.Text())
		}
	}

	return lower
}

// Replaces reports whether a version with a status and a start, which may be zero, has taken the place
// of the lower ones. Until then it supersedes none of them, and leaves their local name alone.
func Replaces(status statuslog.Status, start, now trust.Time) bool {
	return status != statuslog.StatusNotActive && start <= now
}

// LocalName returns the local name of an authority's licence with a 证照标识 and a local number.
// The error quotes neither.
func LocalName(id, authority, number string) (string, error) {
	licence, _, err := identifier.ParseLicence(identifier.Canonical(id))
	if err != nil {
		return "", trust.Refuse(
			trust.Malformed,
			"a local number needs a 证照标识 beside it; alone it is written LOCAL:TYPE:ISSUER:NUMBER",
		)
	}

	name := identifier.LocalName(licence.Type, authority, number)
	return name, identifier.Check(name)
}

// LocalNumber returns the 证照编号 that claims show beside a 证照标识, or "" if it cannot be part
// of a local name.
func LocalNumber(id, authority string, face []credential.Claim) string {
	number, _ := credential.ValueIn(face, fields.Number)
	if _, err := LocalName(id, authority, number); err != nil {
		return ""
	}

	return number
}

// The source codes of implied events. They tell a later writer where a status came from.
const (
	fromVersion = "of-version:"
	fromFile    = "of-file"
)

// SourceCode returns the source code of the event that a version implies for its local name. A
// writer may put a prefix before it.
func SourceCode(version int) string { return fmt.Sprintf("%s%03d", fromVersion, version) }

// OfVersion reports whether e is the copy, under a local name, of an event about a 证照标识.
func OfVersion(e statuslog.Entry) bool { return strings.Contains(e.SourceCode, fromVersion) }

// versionOf returns the version that gave a local name its state, or 0 if none did or a file passed
// the state on.
func versionOf(local statuslog.State) (version int) {
	if local.Entry != nil {
		_, digits, _ := strings.Cut(local.Entry.SourceCode, fromVersion)
		version, _ = strconv.Atoi(digits)
	}

	return version
}

// AppliesToLocalName reports whether a new event about a version also belongs under its local name.
// own and local are the states under both names.
//
// Versions may share a local name, which then follows the highest. If it has a final status from a
// lower version, or from this one and e is a correction that ends its final status, the event under
// the local name must reverse that status, and corrects names it.
func AppliesToLocalName(
	e statuslog.Event,
	version int,
	own, local statuslog.State,
) (reaches bool, corrects *statuslog.EventRef) {
	switch earlier := versionOf(local); {
	case e.Status == statuslog.StatusSuperseded, own.Status == statuslog.StatusSuperseded && e.Corrects == nil,
		earlier > version:
		return false, nil
	case local.Final &&
		OfVersion(*local.Entry) &&
		((e.Corrects != nil && !staysFinal(own, e)) || (earlier < version && !own.Final && !e.Status.Final())):
		return true, new(local.Entry.Ref)
	}

	return true, nil
}

// staysFinal reports whether a subject in state s has a final status that e does not reverse.
func staysFinal(s statuslog.State, e statuslog.Event) bool {
	return s.Final && (s.Several || e.Corrects == nil || *e.Corrects != s.Entry.Ref)
}

// Pin returns the event that a name in state s needs before a file is linked to it, or nil. local,
// which may be nil, is the local name beside a 证照标识.
//
// The reader of a file finds only the subjects that the links name, and writers keep the subject
// key of earlier events. With a first event, a new key therefore cannot move the licence's events
// elsewhere. No event is earlier than a pin, so it lifts nothing.
func Pin(name trust.Subject, s statuslog.State, local *trust.Subject) *statuslog.Event {
	if s.Entry != nil && (local == nil || (s.Licence != nil && *s.Licence == *local && s.VoidLink == nil)) {
		return nil
	}

	return &statuslog.Event{
		Kind:       statuslog.KindCredential,
		Subject:    name,
		Status:     statuslog.StatusValid,
		Effective:  statuslog.FirstEffective,
		SourceCode: fromFile,
		Licence:    local,
	}
}

// IsPin reports whether e is the result of Pin, and so says nothing about the licence.
func IsPin(e *statuslog.Entry) bool {
	return e.Effective == statuslog.FirstEffective && e.SourceCode == fromFile
}

// KeepsLinks reports whether the files of a licence with a status must stay linked to it. A link to
// another licence would lift the status.
func KeepsLinks(status statuslog.Status) bool {
	return adverse(status) && status != statuslog.StatusSuperseded && status != statuslog.StatusOther
}

// KeepsLocalLink is KeepsLinks for the state of the local name to which a 证照标识 is linked. The
// copy of an event about some 证照标识 binds nothing, because the files do not have that status.
func KeepsLocalLink(local statuslog.State) bool {
	return KeepsLinks(local.Status) && !OfVersion(*local.Entry)
}

func adverse(s statuslog.Status) bool { return s != 0 && s != statuslog.StatusValid }

// The warnings of Expand. They say where a statement has no effect.
const (
	LocalOnly   = "a status under a local name alone does not reach credentials that show only a 证照标识, nor files that were affirmed with it alone; if the licence has one, give it together with the local number"
	LowerStay   = "the 证照标识 breaks the standard, so those of its lower versions cannot be derived; supersede each yourself"
	LocalStays  = "the licence's local name keeps its status, and so do the credentials that show that number; lift it under the local name"
	FileStays   = "the status was stated for a file of the licence, and that file keeps it; reinstate the file too"
	LinkedStays = "the file's licence keeps its status, and so does the file; lift it under the licence's identifier"
)

// IsLocal reports whether name is a local name.
func IsLocal(name string) bool {
	parsed, _ := identifier.ParseName(identifier.Canonical(name))
	return parsed.LocalNumber() != ""
}
