package parse

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/status/signedranges"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// sealedFile is what a row of the source says about a sealed file.
type sealedFile struct {
	signedranges.File
	identifier string         // the identifier in the file; if it is set, File is zero
	name       string         // for the report
	seenRanges []trust.Digest // all ranges that were ever read at its path
	// The file is not there as it was issued; File is what remains, or what was there before.
	isMissingOrAltered bool
	// flaw says why File has no ranges: ProblemBadDigest, ProblemFileIsURL or
	// ProblemUnreadableFile. Otherwise it is 0.
	flaw rules.Problem
	// unlistedSigner is set if the file at the path is intact and has no identifier, but its signer is
	// not enrolled for the authority.
	unlistedSigner *certs.Certificate
}

// expiresBefore reports whether r affirms the file beyond the expiry date that the file itself
// states. Verdicts then use the file's date, so a renewal in the table has no effect.
func (f *sealedFile) expiresBefore(r *rules.Row) bool {
	isValidFile := r.AffirmsFile && r.Status == statuslog.StatusValid
	return isValidFile && !f.Expires.IsZero() && r.StatedExpiry() > f.Expires
}

func namesFile(sourceRow *source.Row) bool {
	return sourceRow.Fields[source.ColumnPath] != "" || sourceRow.Fields[source.ColumnDigest] != ""
}

// namesPath reports whether the file of a row must be read from the disk.
func namesPath(sourceRow *source.Row) bool {
	return sourceRow.Fields[source.ColumnPath] != "" && sourceRow.Fields[source.ColumnDigest] == ""
}

// readSealedFile reads the sealed file of a row. A digest takes precedence over a path, because it
// cannot change. A file that cannot be used is not an error, and has a flaw instead. Calls may run concurrently.
func (p *parser) readSealedFile(sourceRow *source.Row) (f sealedFile, err error) {
	fields := &sourceRow.Fields
	f.name = cmp.Or(
		fields[source.ColumnPath],
		fields[source.ColumnIdentifier],
		fields[source.ColumnLicenceKey],
		fields[source.ColumnDigest],
	)
	switch {
	case len(p.subjectKeys) == 0:
		return f, route.ErrNoSubjectKey
	case fields[source.ColumnDigest] != "":
		if f.Ranges, err = statement.ParseRanges(fields[source.ColumnDigest]); err != nil {
			return sealedFile{name: f.name, flaw: rules.ProblemBadDigest}, nil
		}

		f.Whole = true
	case strings.Contains(fields[source.ColumnPath], "://"):
		f.flaw = rules.ProblemFileIsURL
	default:
		err = p.readFileCached(fields[source.ColumnPath], &f)
		if len(f.Ranges) == 0 && f.identifier == "" {
			f.flaw = rules.ProblemUnreadableFile
		}
	}

	return f, err
}

// readFileCached fills f from the file at path and from its record, which it updates.
func (p *parser) readFileCached(path string, f *sealedFile) error {
	path, err := filepath.Abs(path)
	if err != nil {
		return err
	}

	return p.store.UpdateFileRecord(path, func(record *state.FileRecord) bool {
		hasChanged := p.refreshRecord(path, record, f)
		f.File = record.LastRead
		f.identifier = record.Identifier
		f.seenRanges = record.SeenRanges
		return hasChanged
	})
}

// refreshRecord reads the file at path into record, unless the record is current, and reports whether it has
// done so. An unreadable file keeps its record. Trouble with the file is a flaw of the row and not an error, so it
// goes to f.isMissingOrAltered and f.unlistedSigner.
func (p *parser) refreshRecord(path string, record *state.FileRecord, f *sealedFile) (hasChanged bool) {
	f.isMissingOrAltered = true // until the file is found intact
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() || info.Size() > pdf.MaxFileSize {
		return false
	}

	sizeAndModTime := fmt.Sprint(info.Size(), " ", info.ModTime().UnixNano())
	if sizeAndModTime == record.Stamp {
		f.isMissingOrAltered = false
		return false
	}

	currentFile, currentIdentifier, err := p.readRangesOrIdentifier(readFileString(path, info.Size()))
	switch {
	case err != nil:
		// Nothing is recorded, so that no release takes the file for one that it may affirm.
		if unlistedErr, ok := errors.AsType[unlistedSignerError](err); ok {
			f.unlistedSigner = unlistedErr.signer
		}

		return false
	case currentFile.Whole, currentIdentifier != "": // the file is intact
		record.Stamp = sizeAndModTime
		record.LastRead = currentFile
		f.isMissingOrAltered = false
	case !slices.Contains(record.LastRead.Ranges, currentFile.Ranges[len(currentFile.Ranges)-1]):
		// The file is altered, and its last signed range is not among those of the previous one. So it is a
		// different file, not what remains of that one.
		record.Stamp = ""
		record.LastRead = currentFile
	}

	record.Identifier = currentIdentifier
	record.SeenRanges = unionDigests(record.SeenRanges, currentFile.Ranges)
	return true
}

// An unlistedSignerError is returned for an intact file without an identifier, if its signer is not
// enrolled for the authority.
type unlistedSignerError struct {
	error
	signer *certs.Certificate
}

// readRangesOrIdentifier returns the identifier in a sealed file of the authority, or its ranges if it has none. The
// error may be an unlistedSignerError.
func (p *parser) readRangesOrIdentifier(content string) (_ signedranges.File, id string, _ error) {
	var unlistedSigner *certs.Certificate
	noteSigner := func(certificates []*certs.Certificate) { unlistedSigner = certificates[0] }
	file, err := p.authority.Files.OnUnlistedSigner(noteSigner).Read(content)
	switch {
	case unlistedSigner != nil && errors.Is(err, signedranges.ErrNotSealedByAuthority):
		return file, "", unlistedSignerError{err, unlistedSigner}
	case errors.Is(err, signedranges.ErrHasIdentifier):
		id, err := p.readIdentifier(content)
		return signedranges.File{}, id, err
	}

	return file, "", err
}

// readIdentifier returns the identifier in a file that the authority has sealed.
func (p *parser) readIdentifier(content string) (string, error) {
	cred, _, err := p.authority.Files.ReadIssued(content)
	if err != nil {
		return "", err
	}

	if cred.SealedDocument == nil { // the content is the text of a QR code, whose signature has not been checked
		return "", signedranges.ErrNotSealedByAuthority
	}

	return cred.Identifier, nil
}

// readFileString returns at most size bytes of a file. It ignores errors, because what was read
// before an error is not a sealed file. It reads directly into the string that the parser takes,
// because a second buffer for each file would double the work of the garbage collector.
func readFileString(path string, size int64) string {
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()

	var content strings.Builder
	content.Grow(int(size))
	_, _ = io.CopyN(&content, f, size)
	return content.String()
}

// unionDigests returns a, followed by the digests of b that are not in a.
func unionDigests(a, b []trust.Digest) []trust.Digest {
	a = slices.Clip(a)
	for _, d := range b {
		if !slices.Contains(a, d) {
			a = append(a, d)
		}
	}

	return a
}
