package certs

import (
	"errors"
	"fmt"
	"hash/maphash"
	"iter"
	"maps"
	"slices"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust"
)

// A Reason is a CRLReason code (RFC 5280, section 5.3.1).
type Reason uint8

// Revocation reasons.
const (
	Unspecified          Reason = 0 // also used if the CA gives no reason
	KeyCompromise        Reason = 1
	CACompromise         Reason = 2
	AffiliationChanged   Reason = 3
	Superseded           Reason = 4
	CessationOfOperation Reason = 5
	CertificateHold      Reason = 6 // may be lifted
	RemoveFromCRL        Reason = 8 // lifts a hold
	PrivilegeWithdrawn   Reason = 9
	AACompromise         Reason = 10
)

var reasonNames = map[Reason]string{
	Unspecified:          "unspecified",
	KeyCompromise:        "keyCompromise",
	CACompromise:         "cACompromise",
	AffiliationChanged:   "affiliationChanged",
	Superseded:           "superseded",
	CessationOfOperation: "cessationOfOperation",
	CertificateHold:      "certificateHold",
	RemoveFromCRL:        "removeFromCRL",
	PrivilegeWithdrawn:   "privilegeWithdrawn",
	AACompromise:         "aACompromise",
}

// String returns the standard's name.
func (r Reason) String() string {
	if name, ok := reasonNames[r]; ok {
		return name
	}

	return fmt.Sprintf("reason %d", uint8(r))
}

// A RevokedEntry is one entry of a CRL.
type RevokedEntry struct {
	SerialDER      []byte     // normalized like Certificate.SerialDER; read-only
	RevokedAt      trust.Time // revocationDate
	Reason         Reason
	InvalidityDate trust.Time // when the key may have been compromised; zero if absent
}

// Entries iterates over the entries in order, parsing one at a time. Duplicates of a serial number
// are merged into the most severe entry, which appears at the position of the first.
func (c *CRL) Entries() iter.Seq[RevokedEntry] {
	return func(yield func(RevokedEntry) bool) {
		yieldedSerials := map[string]bool{}
		for e := range c.unmergedEntries() {
			if merged := c.mergedEntries[string(e.SerialDER)]; merged != nil {
				if yieldedSerials[string(e.SerialDER)] {
					continue
				}

				yieldedSerials[string(e.SerialDER)] = true
				e = *merged
			}

			if !yield(e) {
				return
			}
		}
	}
}

// unmergedEntries iterates over the entries without merging duplicates.
func (c *CRL) unmergedEntries() iter.Seq[RevokedEntry] {
	return func(yield func(RevokedEntry) bool) {
		rest := c.encodedEntries
		for !rest.Empty() {
			e, _, err := readRevokedEntry(&rest)
			if err != nil { // cannot happen: ParseCRL checked every entry
				return
			}

			if !yield(e) {
				return
			}
		}
	}
}

// entryDefects is a bit set of an entry's defects.
type entryDefects uint8

const (
	defectSerialNotShortest entryDefects = 1 << iota
	defectSerialNegative
	defectUnknownReason
	defectRemoveInCompleteCRL
)

var entryDefectTexts = []string{
	"serial number is not in its shortest form", "serial number is negative or zero",
	"unknown reason code, read as unspecified", "removeFromCRL in a complete CRL",
}

// validateAndMergeEntries validates and counts the entries and merges duplicates.
func (c *CRL) validateAndMergeEntries() error {
	seed := maphash.MakeSeed()
	var serialHashes []uint64
	defectCounts := make([]int, len(entryDefectTexts))
	postdatedCount := 0
	rest := c.encodedEntries
	for !rest.Empty() {
		entry, defects, err := readRevokedEntry(&rest)
		if err != nil {
			return fmt.Errorf("entry %d: %w", len(serialHashes), err)
		}

		if c.IsDelta {
			defects &^= defectRemoveInCompleteCRL
		}

		for i := range defectCounts {
			defectCounts[i] += int(defects >> i & 1)
		}

		if entry.RevokedAt > c.ThisUpdate {
			postdatedCount++
		}

		serialHashes = append(serialHashes, maphash.Bytes(seed, entry.SerialDER))
	}

	c.EntryCount = len(serialHashes)
	for i, n := range defectCounts {
		if n > 0 {
			c.Defects = append(c.Defects, fmt.Sprintf("%d entries: %s", n, entryDefectTexts[i]))
		}
	}

	if postdatedCount > 0 {
		c.Defects = append(c.Defects, fmt.Sprintf("%d entries: revocation date after thisUpdate", postdatedCount))
	}

	return c.mergeDuplicates(seed, serialHashes)
}

// MarshalText returns the standard's name.
func (r Reason) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText accepts only the standard's names.
func (r *Reason) UnmarshalText(text []byte) error {
	for reason := range AACompromise + 1 {
		if name, ok := reasonNames[reason]; ok && name == string(text) {
			*r = reason
			return nil
		}
	}

	return fmt.Errorf("%.30q is not a revocation reason defined in RFC 5280", text)
}

// MayBeCompromise reports whether the reason is final and does not rule out a compromised key.
func (r Reason) MayBeCompromise() bool { return r.Severity() >= Unspecified.Severity() }

// maxDuplicateSerials limits the duplicate serial numbers in a CRL. Some CAs add an entry for each
// status change, but such changes are rare.
const maxDuplicateSerials = 1000

// mergeDuplicates merges entries with the same serial number. It compares only entries whose hashes
// collide.
func (c *CRL) mergeDuplicates(seed maphash.Seed, serialHashes []uint64) error {
	slices.Sort(serialHashes)
	collidingHashes := map[uint64]bool{}
	for i := 1; i < len(serialHashes); i++ {
		if serialHashes[i] == serialHashes[i-1] {
			collidingHashes[serialHashes[i]] = true
		}
	}

	switch {
	case len(collidingHashes) == 0:
		return nil
	case len(collidingHashes) > maxDuplicateSerials:
		return fmt.Errorf("%d serial numbers appear twice, which exceeds the limit of %d",
			len(collidingHashes), maxDuplicateSerials)
	}

	entriesBySerial := map[string]*RevokedEntry{}
	c.mergedEntries = map[string]*RevokedEntry{}
	for entry := range c.unmergedEntries() {
		if !collidingHashes[maphash.Bytes(seed, entry.SerialDER)] {
			continue
		}

		serial := string(entry.SerialDER)
		if firstEntry := entriesBySerial[serial]; firstEntry != nil {
			firstEntry.merge(&entry)
			c.mergedEntries[serial] = firstEntry
			c.EntryCount--
			continue
		}

		entriesBySerial[serial] = &entry
	}

	if len(c.mergedEntries) > 0 {
		c.Defects = append(
			c.Defects,
			fmt.Sprintf("%d serial numbers appear twice: the most severe entry applies", len(c.mergedEntries)),
		)
	}

	return nil
}

// merge combines two entries for one certificate, keeping the earlier dates and the more severe reason.
func (e *RevokedEntry) merge(other *RevokedEntry) {
	e.RevokedAt = min(e.RevokedAt, other.RevokedAt)
	if e.InvalidityDate.IsZero() || (!other.InvalidityDate.IsZero() && other.InvalidityDate < e.InvalidityDate) {
		e.InvalidityDate = other.InvalidityDate
	}

	if other.Reason.Severity() > e.Reason.Severity() {
		e.Reason = other.Reason
	}
}

// Severity ranks reasons by their risk to a relying party.
func (r Reason) Severity() int {
	switch r {
	case RemoveFromCRL:
		return 0
	case CertificateHold:
		return 1
	case AffiliationChanged, Superseded, CessationOfOperation, PrivilegeWithdrawn:
		return 2
	case Unspecified: // could be any reason
		return 3
	}

	return 4
}

func readRevokedEntry(rest *cryptobyte.String) (e RevokedEntry, defects entryDefects, err error) {
	var entry, serial cryptobyte.String
	if !rest.ReadASN1(&entry, asn1.SEQUENCE) || !entry.ReadASN1Element(&serial, asn1.INTEGER) {
		return e, 0, errors.New("malformed serial number")
	}

	if e.SerialDER, defects, err = readEntrySerial(serial); err != nil {
		return e, 0, err
	}

	if e.RevokedAt, err = readTime(&entry); err != nil {
		return e, 0, fmt.Errorf("reading revocationDate: %w", err)
	}

	if entry.Empty() {
		return e, defects, nil
	}

	var list cryptobyte.String
	if !entry.ReadASN1(&list, asn1.SEQUENCE) || !entry.Empty() {
		return e, 0, errors.New("malformed extensions")
	}

	err = forEachExtension(list, maxEntryExtensions, e.readExtension)
	switch _, isKnownReason := reasonNames[e.Reason]; {
	case !isKnownReason:
		e.Reason = Unspecified
		defects = defects | defectUnknownReason
	case e.Reason == RemoveFromCRL:
		defects |= defectRemoveInCompleteCRL
	}

	return e, defects, err
}

func (e *RevokedEntry) readExtension(oid string, critical bool, value cryptobyte.String) error {
	switch oid {
	case oidReasonCode:
		var code int
		if !value.ReadASN1Enum(&code) || !value.Empty() || code < 0 || code > 0xff {
			return errors.New("malformed reasonCode")
		}

		e.Reason = Reason(code)
	case oidInvalidityDate:
		var err error
		if e.InvalidityDate, err = readTime(&value); err != nil || !value.Empty() {
			return errors.New("malformed invalidityDate")
		}
	case oidCertificateIssuer:
		return errors.New("unexpected certificateIssuer, which only an indirect CRL has")
	default:
		if critical {
			return fmt.Errorf("unsupported critical extension %s", oid)
		}
	}

	return nil
}

// readEntrySerial normalizes an INTEGER element to its minimal encoding. It copies only if the
// encoding changes.
func readEntrySerial(element cryptobyte.String) (der []byte, defects entryDefects, err error) {
	original := []byte(element)
	var serial cryptobyte.String
	if !element.ReadASN1(&serial, asn1.INTEGER) || len(serial) == 0 || len(serial) > maxSerialSize {
		return nil, 0, fmt.Errorf("serial number has %d bytes, must have 1 to %d", len(serial), maxSerialSize)
	}

	shortest := shortestInteger(serial)
	if shortest[0] >= 0x80 || (len(shortest) == 1 && shortest[0] == 0) {
		defects |= defectSerialNegative
	}

	if len(shortest) == len(serial) {
		return original, defects, nil
	}

	return append([]byte{byte(asn1.INTEGER), byte(len(shortest))}, shortest...), defects | defectSerialNotShortest, nil
}

// shortestInteger strips redundant leading bytes from the content of an INTEGER.
func shortestInteger(content []byte) []byte {
	for len(content) > 1 && ((content[0] == 0 && content[1] < 0x80) || (content[0] == 0xff && content[1] >= 0x80)) {
		content = content[1:]
	}

	return content
}

// IsReasonName reports whether name is the String of a Reason that RFC 5280 defines.
func IsReasonName(name string) bool {
	return slices.Contains(slices.Collect(maps.Values(reasonNames)), name)
}
