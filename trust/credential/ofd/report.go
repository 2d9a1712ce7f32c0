package ofd

import (
	"slices"

	"github.com/hutong-project/hutong/trust/credential/sealcheck"
)

// A Signature is the report on one signature.
type Signature struct {
	sealcheck.Signature
	ID   string
	Type string // "Seal" or "Sign"
	File string // the path of its Signature.xml

	CoveredFiles     []string // paths whose references match
	AlteredFiles     []string // paths whose references do not match
	MissingCount     int      // number of unresolved references
	UncoveredFiles   []string // displayed files without a reference
	UndisplayedFiles []string // undisplayed files without a reference, such as signature files and OFD.xml
}

// sealcheckSignatures returns the parts of the reports that all formats have.
func (r *Report) sealcheckSignatures() []*sealcheck.Signature {
	signatures := make([]*sealcheck.Signature, len(r.Signatures))
	for i := range r.Signatures {
		signatures[i] = &r.Signatures[i].Signature
	}

	return signatures
}

// wasOnlyAppendedTo reports whether the only problem is that the document was extended after
// signing.
func (s *Signature) wasOnlyAppendedTo() bool {
	return s.Outcome() == sealcheck.Unknown &&
		!slices.ContainsFunc(s.Checks, func(c sealcheck.Check) bool {
			return c.Outcome != sealcheck.Passed && c.Code != sealcheck.CodeAppendedAfterSigning
		})
}

// A Report is the result of Verify.
type Report struct {
	Signatures []Signature // in the order of the lists
	Metadata   *Metadata   // nil if absent

	// MetadataCovered reports that a signature passed all checks and covers the metadata file.
	MetadataCovered    bool
	UnsupportedFeature string // "" if none
}

// Outcome returns the worst outcome of all signatures. It is at best Unknown if the package is
// unsigned or uses an unsupported feature.
func (r *Report) Outcome() sealcheck.Outcome {
	worst := sealcheck.Passed
	if len(r.Signatures) == 0 || r.UnsupportedFeature != "" {
		worst = sealcheck.Unknown
	}

	for i := range r.Signatures {
		worst = max(worst, r.Signatures[i].Outcome())
	}

	return worst
}
