package statement

import (
	"errors"
	"slices"
	"strings"
	"unicode"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// RangePrefix marks the digest of a signed range in text that people copy. Without the prefix, the
// digest looks like a checksum of the whole file, under which a status would have no effect.
const RangePrefix = "range:"

// FormatRange returns the digest of a signed range with its RangePrefix.
func FormatRange(digest trust.Digest) string { return RangePrefix + digest.String() }

var errInvalidRange = errors.New("invalid digest of a signed range; expected range: and 64 hexadecimal digits, as `hutong issuer affirm` prints it")

// ParseRanges parses one or more results of FormatRange, separated by white space, commas or
// semicolons. It ignores letter case, keeps the order and drops repeated digests.
func ParseRanges(text string) ([]trust.Digest, error) {
	isSeparator := func(r rune) bool { return unicode.IsSpace(r) || r == ',' || r == ';' }

	var digests []trust.Digest
	for field := range strings.FieldsFuncSeq(strings.ToLower(text), isSeparator) {
		digits, hasPrefix := strings.CutPrefix(field, RangePrefix)
		digest, err := trust.ParseDigest(digits)
		if err != nil || !hasPrefix {
			return nil, errInvalidRange
		}

		if !slices.Contains(digests, digest) {
			digests = append(digests, digest)
		}
	}

	if len(digests) == 0 {
		return nil, errInvalidRange
	}

	return digests, nil
}

// HasHistory reports whether the authority has affirmed the range or stated a status for it.
func (r Range) HasHistory() bool { return r.FileState.Entry != nil || r.AffirmedTerms != nil }

// ErrUnknownRange is returned by CheckRangesKnown.
var ErrUnknownRange = trust.Refuse(trust.Contradiction,
	"unknown digest: this authority has stated nothing about it. It must be the SM3 digest of a signed range, not of the whole file. Use the file itself or, if the digest is correct, set neverAffirmed (--never-affirmed)")

// CheckRangesKnown returns ErrUnknownRange unless at least one of a file's ranges has a history. It
// is for a writer that has only digests and has not read the file: a status under a wrong digest
// would get a receipt and leave the file valid.
func CheckRangesKnown(ranges []Range) error {
	if !slices.ContainsFunc(ranges, Range.HasHistory) {
		return ErrUnknownRange
	}

	return nil
}

// OtherCopiesWarnings returns a warning, in English, if an adverse status for the file with these
// ranges does not affect other copies of its licence, or if EndsOtherCopies is true. A superseded
// file gets no warning, because that status is meant for one copy only.
func OtherCopiesWarnings(ranges []Range, status statuslog.Status) []string {
	switch {
	case len(ranges) == 0 || !isAdverse(status) || status == statuslog.StatusSuperseded:
		return nil
	case !slices.ContainsFunc(ranges, func(r Range) bool { return r.AffirmedTerms != nil }):
		return []string{WarnNeverAffirmed}
	case !slices.ContainsFunc(ranges, func(r Range) bool { return r.linkedLicence() != nil }):
		return []string{WarnOnlyThisFile}
	case EndsOtherCopies(ranges, status):
		return []string{WarnAllCopies}
	}

	return nil
}

// EndsOtherCopies reports whether a status that is commonly given to a returned copy would pass from
// the file with these ranges to its licence, and so to a renewed copy. The log has no index from a
// licence to its files, so the writer cannot tell whether there is such a copy.
func EndsOtherCopies(ranges []Range, status statuslog.Status) bool {
	return (status == statuslog.StatusCancelled || status == statuslog.StatusLapsed) &&
		slices.ContainsFunc(ranges, func(r Range) bool { return r.linkedLicence() != nil })
}

// WarnOnlyLinkedFiles is the warning of IdentifierWarnings.
const WarnOnlyLinkedFiles = "a change by identifier affects a PDF or other file without an identifier only if the two are linked; verify the file, and if it is still valid, change the status of the file itself"

// IsAdverseByIdentifier reports whether s gives an adverse status to a licence that it names by its
// identifier.
func (s Statement) IsAdverseByIdentifier() bool {
	return s.Kind == statuslog.KindCredential && s.Identifier != "" && isAdverse(s.Status)
}

// IdentifierWarnings returns a warning, in English, for an adverse status by identifier if one of
// the authority's anchors is granted only files without an identifier. The log has no index from a
// licence to its files, so the writer cannot tell whether the status reaches any file.
func IdentifierWarnings(anchors []list.Anchor, authority string) []string {
	for i := range anchors {
		anchor := &anchors[i]
		sealsOnlyBareFiles := len(anchor.CredentialTypes) == 0 || slices.Equal(anchor.Formats, []string{"PDF"})
		if anchor.Authority == authority && anchor.HasRole(list.RoleIssuer) && sealsOnlyBareFiles {
			return []string{WarnOnlyLinkedFiles}
		}
	}

	return nil
}
