// Package copies makes and checks annotated copies (加注件) of sealed OFD credentials.
//
// An office that obtains a licence for one procedure should not get an original that it could use
// for any other. It gets a copy that states its receiver, its purpose and its expiry date, and that
// has a new seal. The copy is an OFD file or a PDF. It keeps the identifier of the credential, so a
// revocation also makes every copy invalid.
//
// The store that has the original calls Make. The nodes of both provinces that pass the copy on
// call Check. Verifiers need neither: package verdict judges copies like other documents.
// docs/formats/copy.md specifies the format.
package copies

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/fields"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/pdf/fonts"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/verdict"
)

// The formats of a copy.
const (
	OFD = "ofd"
	PDF = "pdf"
)

// Limits of a copy.
const (
	DefaultLifetime = 30 * 24 * time.Hour
	MaxLifetime     = 90 * 24 * time.Hour // as for copies of professional certificates (中国人事考试网)
	MaxCauseLength  = 340                 // characters; fits CauseOf with the longest name and purpose
)

// maxClockSkew is how far the issuer's clock may be ahead of the copy maker's.
const maxClockSkew = time.Minute

// Errors of Make.
var (
	ErrInvalidOriginal = errors.New("the original cannot be copied")
	ErrInvalidSealer   = errors.New("the key, certificate and seal cannot currently be used to seal a copy")
)

// Options describes the copy to make.
type Options struct {
	Cause     string // usually from CauseOf
	Format    string // OFD (the default) or PDF
	Now       trust.Time
	ExpiresAt trust.Time // default: Now plus DefaultLifetime

	OnGaps func(Gaps) // called if a PDF copy is incomplete; may be nil
}

// A Sealer seals copies. Verifiers accept them only from an issuer of the original's type or a copy
// maker of its authority.
type Sealer struct {
	Key         *sm2sig.PrivateKey
	Certificate []byte // DER; default: the original's
	Seal        []byte // DER; default: the original's

	// OriginalSigners lists the signers whose originals may be copied, in addition to originals
	// sealed with Key.
	OriginalSigners []*certs.Certificate

	Fonts *fonts.Set // for PDF copies; without any, Chinese characters become boxes
}

// Make returns a marked and newly sealed copy of an OFD file. The copy contains none of the
// original's signatures, so its receiver cannot restore the original. Make verifies those
// signatures first, but it knows neither the trust list nor the credential's status. The copy
// therefore names the original's signer and signing time, which verifiers judge.
func Make(original []byte, opts Options, sealer Sealer) ([]byte, error) {
	opts.ExpiresAt = cmp.Or(opts.ExpiresAt, opts.Now.Add(DefaultLifetime))
	if err := opts.validate(); err != nil {
		return nil, err
	}

	pkg, report, err := openAndVerify(original, opts.Now)
	if err != nil {
		return nil, fmt.Errorf("%w: it is not a readable OFD file", ErrInvalidOriginal)
	}

	cred, err := ofd.Read(original, budget.New(verdict.MaxWork, nil))
	if err != nil || cred.IssuedAt <= 0 || cred.IssuedAt > opts.Now.Add(maxClockSkew) {
		return nil, fmt.Errorf("%w: it must have consistent metadata and a signing time in the past",
			ErrInvalidOriginal)
	}

	lockingSig, err := sealer.verifyOriginal(report, cred.Signer)
	if err != nil {
		return nil, err
	}

	if !earlierSignersMatch(report, lockingSig) {
		return nil, fmt.Errorf("%w: an earlier signature uses a different key or seal, whose revocation would not apply to the copy",
			ErrInvalidOriginal)
	}

	if sealer.Certificate == nil {
		sealer.Certificate = lockingSig.Signer.Raw
	}

	if sealer.Seal == nil && lockingSig.Seal != nil {
		sealer.Seal = lockingSig.Seal.Raw
	}

	metadata := report.Metadata
	annotations := []ofd.MetadataItem{
		{Name: "加注件制作时间", Value: formatChinaTime(opts.Now)},
		{Name: "加注件制作者", Value: metadata.AuthorityCode},
		{Name: "加注件制作事由", Value: opts.Cause},
		{Name: "加注件有效期截止时间", Value: formatChinaTime(opts.ExpiresAt)},
		ofd.OriginalItem(lockingSig),
	}

	// An original may have these fields as placeholders.
	items := slices.DeleteFunc(
		slices.Clone(metadata.Items),
		func(i ofd.MetadataItem) bool { return copyFieldPattern.MatchString(i.Name) },
	)
	items = append(withTaggedDates(items, cred), annotations...)
	if opts.Format == PDF {
		return makePDF(original, lockingSig, items, opts, sealer)
	}

	d, err := newDraft(pkg, lockingSig, watermarkText(opts))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalidOriginal, err)
	}

	return d.seal(items, sealer, opts.Now)
}

// withTaggedDates returns items with the dates of the original's custom tags, where those are stricter.
// A PDF copy and its printed code have no tags, and would otherwise outlive the licence.
func withTaggedDates(items []ofd.MetadataItem, original *credential.Credential) []ofd.MetadataItem {
	setDate := func(field fields.Field, date trust.Time) {
		items = slices.DeleteFunc(items, func(item ofd.MetadataItem) bool { return fields.Lookup(item.Name) == field })
		items = append(items, ofd.MetadataItem{Name: field.ChineseName(), Value: formatChinaTime(date)})
	}

	// Sealer.verifyOriginal has verified all signatures.
	notBefore, expiresAt := original.WithLastIssuerSignature(func(*credential.Credential) bool { return true }).Period()
	if notBefore != original.NotBefore {
		setDate(fields.StartDate, notBefore)
	}

	if expiresAt != original.ExpiresAt {
		setDate(fields.ExpiryDate, expiresAt)
	}

	return items
}

func (o Options) validate() error {
	if o.Format != "" && o.Format != OFD && o.Format != PDF {
		return trust.BadField("format", "must be ofd or pdf")
	}

	isControl := func(r rune) bool { return unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) }
	if strings.TrimSpace(o.Cause) == "" ||
		!utf8.ValidString(o.Cause) ||
		utf8.RuneCountInString(o.Cause) > MaxCauseLength ||
		strings.ContainsFunc(o.Cause, isControl) {
		return trust.BadField("cause", "must be 1 to %d characters without control characters", MaxCauseLength)
	}

	return checkLifetime(o.ExpiresAt, o.Now)
}

func formatChinaTime(t trust.Time) string { return t.Std().In(trust.ChinaZone).Format(time.DateTime) }

// openAndVerify runs the checks of an OFD file that need no anchors.
func openAndVerify(file []byte, now trust.Time) (*ofd.Package, *ofd.Report, error) {
	pkg, err := ofd.Open(file, budget.New(verdict.MaxWork, nil))
	if err != nil {
		return nil, nil, err
	}

	report, err := pkg.Verify(sealcheck.TrustOptions{Now: now})
	return pkg, report, err
}

// verifyOriginal returns the first signature in the issuer's name that locks the original. Without
// these checks, sealing would turn a forgery into a genuine copy. Only a trust list could show that
// a certificate with a different name also belongs to the issuer.
func (s Sealer) verifyOriginal(report *ofd.Report, issuer *certs.Certificate) (lockingSig *ofd.Signature, err error) {
	metadata := report.Metadata
	switch {
	case metadata == nil || metadata.Identifier == "":
		return nil, fmt.Errorf("%w: it has no identifier, so a revocation would not apply to the copy",
			ErrInvalidOriginal)
	case !metadata.CopyExpiresAt.IsZero() || len(metadata.CopyCauses) > 0:
		return nil, ErrCopyOfCopy
	case report.UnsupportedFeature != "":
		return nil, fmt.Errorf("%w: it uses GM/T 0099, which is not supported", ErrInvalidOriginal)
	}

	for i := range report.Signatures {
		signature := &report.Signatures[i]
		if !passesSteps(&signature.Signature, sealcheck.StepSignature, sealcheck.StepContent) {
			return nil, fmt.Errorf("%w: it was altered, or a seal is invalid", ErrInvalidOriginal)
		}

		if !s.isKnownSigner(signature.Signer) {
			return nil, fmt.Errorf("%w: it was signed with an unknown key", ErrInvalidOriginal)
		}

		if lockingSig == nil &&
			signature.Signer.Subject() == issuer.Subject() &&
			isLockingSignature(signature) &&
			slices.Contains(signature.CoveredFiles, metadata.File) {
			lockingSig = signature
		}
	}

	if lockingSig == nil {
		return nil, fmt.Errorf("%w: the issuer's signature does not cover the whole file", ErrInvalidOriginal)
	}

	return lockingSig, nil
}

// earlierSignersMatch reports whether the signatures before lockingSig use no other key or seal
// than it does. A verdict on the original depends on all of those keys and seals, but a copy names
// only those of lockingSig.
func earlierSignersMatch(report *ofd.Report, lockingSig *ofd.Signature) bool {
	for i := range report.Signatures {
		s := &report.Signatures[i]
		if s == lockingSig {
			break
		}

		if s.Signer == nil ||
			s.Signer.Digest() != lockingSig.Signer.Digest() ||
			(s.Seal != nil && (lockingSig.Seal == nil || !bytes.Equal(s.Seal.Raw, lockingSig.Seal.Raw))) {
			return false
		}
	}

	return true
}

func (s Sealer) isKnownSigner(signer *certs.Certificate) bool {
	return signer != nil &&
		signer.SM2Key() != nil &&
		(signer.SM2Key().Equal(s.Key.Public()) || s.CanCopyFrom(signer.KeyID()))
}

// CanCopyFrom reports whether s may copy originals that were signed by the key with this id.
func (s Sealer) CanCopyFrom(signerKeyID trust.KeyID) bool {
	return signerKeyID == s.Key.Public().ID() ||
		slices.ContainsFunc(s.OriginalSigners, func(c *certs.Certificate) bool { return c.KeyID() == signerKeyID })
}

// isLockingSignature reports whether s verifies and covers all displayed files.
func isLockingSignature(s *ofd.Signature) bool {
	return passesSteps(
		&s.Signature,
		sealcheck.StepSignature,
		sealcheck.StepContent,
		sealcheck.StepReferences,
		sealcheck.StepCoverage,
	)
}

// passesSteps reports whether sig passed these steps and failed no other, and whether its
// certificate and seal were in force. A copy does not state the period of its original's seal, so
// that period must also include the time of any timestamp.
func passesSteps(sig *sealcheck.Signature, steps ...sealcheck.Step) bool {
	for _, step := range steps {
		if outcome, checked := sig.StepOutcome(step); !checked || outcome != sealcheck.Passed {
			return false
		}
	}

	if stampedAt := sig.UnverifiedTimestamp(); sig.Seal != nil && stampedAt > sig.Seal.NotAfter {
		return false
	}

	return sig.Outcome() != sealcheck.Failed && !sig.HasCode(sealcheck.CodeTimeZoneUnclear) &&
		sig.Signer.InForce(sig.SigningTime)
}
