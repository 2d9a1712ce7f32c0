// Package copies makes and checks annotated copies (加注件) of sealed OFD credentials.
//
// An office that obtains a licence for one procedure should not get an original that it could use
// for any other. It gets a copy that states its receiver, its purpose and the end of its validity,
// and that is sealed anew. The copy is an OFD file or a PDF. It keeps the identifier of the
// credential, so a revocation also makes every copy invalid.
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
	MaxCause        = 340                 // characters; fits CauseOf with the longest name and purpose
)

// maxSkew is how far the issuer's clock may be ahead of the maker's.
const maxSkew = time.Minute

// Errors of Make.
var (
	ErrOriginal = errors.New("the original cannot be copied")
	ErrSealer   = errors.New("the key, certificate and seal cannot seal a copy now")
)

// An Order describes the copy to make.
type Order struct {
	Cause  string // usually from CauseOf
	Format string // OFD (the default) or PDF
	Now    trust.Time
	Until  trust.Time // default: Now plus DefaultLifetime

	Warn func(Gaps) // called if a PDF copy lacks something; may be nil
}

// A Sealer seals copies. Verifiers accept them only from an issuer of the original's type or a copy
// maker of its authority.
type Sealer struct {
	Key         *sm2sig.PrivateKey
	Certificate []byte // DER; default: the original's
	Seal        []byte // DER; default: the original's

	// Originals lists the signers whose originals it copies, in addition to those sealed with Key.
	Originals []*certs.Certificate

	Fonts *fonts.Set // for PDF copies; without any, Chinese characters become boxes
}

// Make returns a marked and newly sealed copy of an OFD file. The copy contains none of the
// original's signatures, so its receiver cannot restore the original. Make verifies those
// signatures first, but it knows neither the trust list nor the credential's status. The copy
// therefore names the original's signer and signing time, which verifiers judge.
func Make(original []byte, o Order, s Sealer) ([]byte, error) {
	o.Until = cmp.Or(o.Until, o.Now.Add(DefaultLifetime))
	if err := o.check(); err != nil {
		return nil, err
	}

	p, report, err := inspect(original, o.Now)
	if err != nil {
		return nil, fmt.Errorf("%w: it is not a readable OFD file", ErrOriginal)
	}

	issued, err := ofd.Read(original, budget.New(verdict.MaxWork, nil))
	if err != nil || issued.Issued <= 0 || issued.Issued > o.Now.Add(maxSkew) {
		return nil, fmt.Errorf("%w: want consistent metadata and a signature with a time in the past", ErrOriginal)
	}

	lock, err := s.accept(report, issued.Signer)
	if err != nil {
		return nil, err
	}

	if !namesAll(report, lock) {
		return nil, fmt.Errorf(
			"%w: an earlier signature has another key or seal, whose revocation would not reach the copy",
			ErrOriginal,
		)
	}

	if s.Certificate == nil {
		s.Certificate = lock.Signer.Raw
	}

	if s.Seal == nil && lock.Seal != nil {
		s.Seal = lock.Seal.Raw
	}

	m := report.Metadata
	marks := []ofd.Item{
		{Name: "加注件制作时间", Value: chinaTime(o.Now)},
		{Name: "加注件制作者", Value: m.AuthorityCode},
		{Name: "加注件制作事由", Value: o.Cause},
		{Name: "加注件有效期截止时间", Value: chinaTime(o.Until)},
		ofd.OriginalItem(lock),
	}

	// An original may have these fields as placeholders.
	items := slices.DeleteFunc(slices.Clone(m.Items), func(i ofd.Item) bool { return copyField.MatchString(i.Name) })
	items = append(withTaggedDates(items, issued), marks...)
	if o.Format == PDF {
		return makePDF(original, lock, items, o, s)
	}

	d, err := newDraft(p, lock, watermarkText(o))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrOriginal, err)
	}

	return d.seal(items, s, o.Now)
}

// withTaggedDates returns items with the dates of the original's custom tags, where those are stricter.
// A PDF copy and its printed code have no tags, and would otherwise outlive the licence.
func withTaggedDates(items []ofd.Item, original *credential.Credential) []ofd.Item {
	set := func(field fields.Field, date trust.Time) {
		items = slices.DeleteFunc(items, func(item ofd.Item) bool { return fields.Of(item.Name) == field })
		items = append(items, ofd.Item{Name: field.Chinese(), Value: chinaTime(date)})
	}

	// Sealer.accept has verified all signatures.
	start, expires := original.Extend(func(*credential.Credential) bool { return true }).Period()
	if start != original.NotBefore {
		set(fields.From, start)
	}

	if expires != original.Expires {
		set(fields.Until, expires)
	}

	return items
}

func (o Order) check() error {
	if o.Format != "" && o.Format != OFD && o.Format != PDF {
		return trust.BadField("format", "want ofd or pdf")
	}

	hidden := func(r rune) bool { return unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) }
	if strings.TrimSpace(o.Cause) == "" ||
		!utf8.ValidString(o.Cause) ||
		utf8.RuneCountInString(o.Cause) > MaxCause ||
		strings.ContainsFunc(o.Cause, hidden) {
		return trust.BadField("cause", "want 1 to %d characters without control characters", MaxCause)
	}

	return checkLifetime(o.Until, o.Now)
}

func chinaTime(t trust.Time) string { return t.Std().In(trust.ChinaZone).Format(time.DateTime) }

// inspect runs the checks of an OFD file that need no anchors.
func inspect(file []byte, now trust.Time) (*ofd.Package, *ofd.Report, error) {
	p, err := ofd.Open(file, budget.New(verdict.MaxWork, nil))
	if err != nil {
		return nil, nil, err
	}

	report, err := p.Verify(sealcheck.Trust{Now: now})
	return p, report, err
}

// accept returns the first signature in the issuer's name that locks the original. Without these
// checks, sealing would turn a forgery into a genuine copy. Only a trust list could show that a
// certificate with another name is the issuer's too.
func (s Sealer) accept(r *ofd.Report, issuer *certs.Certificate) (lock *ofd.Signature, err error) {
	m := r.Metadata
	switch {
	case m == nil || m.Identifier == "":
		return nil, fmt.Errorf("%w: it has no identifier, so a revocation would not reach the copy", ErrOriginal)
	case !m.CopyUntil.IsZero() || len(m.CopyCauses) > 0:
		return nil, ErrCopyOfCopy
	case r.Unsupported != "":
		return nil, fmt.Errorf("%w: it uses GM/T 0099", ErrOriginal)
	}

	for i := range r.Signatures {
		signature := &r.Signatures[i]
		if !passes(&signature.Signature, sealcheck.StepSignature, sealcheck.StepContent) {
			return nil, fmt.Errorf("%w: it was altered, or a seal is invalid", ErrOriginal)
		}

		if !s.knows(signature.Signer) {
			return nil, fmt.Errorf("%w: another key signed it", ErrOriginal)
		}

		if lock == nil &&
			signature.Signer.Subject() == issuer.Subject() &&
			locks(signature) &&
			slices.Contains(signature.Covered, m.File) {
			lock = signature
		}
	}

	if lock == nil {
		return nil, fmt.Errorf("%w: the issuer's signature does not cover all of it", ErrOriginal)
	}

	return lock, nil
}

// namesAll reports whether a copy that names lock names every key and seal on which a verdict on
// the original depends. Those are the ones of lock and of the signatures before it.
func namesAll(r *ofd.Report, lock *ofd.Signature) bool {
	for i := range r.Signatures {
		s := &r.Signatures[i]
		if s == lock {
			break
		}

		if s.Signer == nil ||
			s.Signer.Digest() != lock.Signer.Digest() ||
			(s.Seal != nil && (lock.Seal == nil || !bytes.Equal(s.Seal.Raw, lock.Seal.Raw))) {
			return false
		}
	}

	return true
}

func (s Sealer) knows(signer *certs.Certificate) bool {
	return signer != nil &&
		signer.SM2Key() != nil &&
		(signer.SM2Key().Equal(s.Key.Public()) || s.Copies(signer.KeyID()))
}

// Copies reports whether s copies the originals that the key with this id has signed.
func (s Sealer) Copies(signer trust.KeyID) bool {
	return signer == s.Key.Public().ID() ||
		slices.ContainsFunc(s.Originals, func(c *certs.Certificate) bool { return c.KeyID() == signer })
}

// locks reports whether s verifies and covers all displayed files.
func locks(s *ofd.Signature) bool {
	return passes(
		&s.Signature,
		sealcheck.StepSignature,
		sealcheck.StepContent,
		sealcheck.StepReferences,
		sealcheck.StepCoverage,
	)
}

// passes reports whether s passed these steps and failed no other, and whether its certificate and
// seal were in force. A copy does not state the period of its original's seal, so that must include
// the time of any stamp too.
func passes(s *sealcheck.Signature, steps ...sealcheck.Step) bool {
	for _, step := range steps {
		if outcome, checked := s.Step(step); !checked || outcome != sealcheck.Passed {
			return false
		}
	}

	if stamped := s.StampTime(); s.Seal != nil && stamped > s.Seal.Until {
		return false
	}

	return s.Outcome() != sealcheck.Failed && !s.Has(sealcheck.CodeZoneUnclear) && s.Signer.InForce(s.SigningTime)
}
