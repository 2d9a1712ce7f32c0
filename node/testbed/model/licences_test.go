package model_test

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/copies"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

var formats = []string{qrcode.FormatHT1, ofd.Format, pdf.Format}

// A licence is one credential in its forms.
type licence struct {
	truth  model.Credential
	anchor *anchor

	holder, number string
	identifier     string           // empty if it has no OFD form
	handle         trusttest.Handle // zero if it has no codes
	signed         trust.Digest     // of the signed range; zero unless it is a PDF, which has no other form
	forms          []form

	lower, higher *licence // the adjacent versions; may be nil
	file, shows   *licence // a PDF that shows this licence, or the reverse; may be nil
	tabled        bool     // a connector's table has had it

	events []loggedEvent
	drafts int // events, logged or not
}

type form struct {
	format string
	data   []byte
}

type loggedEvent struct {
	fact     *model.Fact
	position api.Position
}

func (l *licence) home() *province       { return l.anchor.authority.home }
func (l *licence) authority() *authority { return l.anchor.authority }
func (l *licence) handleText() string    { return hex.EncodeToString(l.handle[:]) }

func (f form) isText() bool {
	return f.format == qrcode.FormatHT1 || f.format == printout
}

// codes returns the forms that are text.
func (l *licence) codes() []form {
	return filter(l.forms, func(f form) bool { return f.isText() })
}

func (l *licence) String() string {
	if l.truth.IsForged {
		return fmt.Sprintf("the forgery of %s under %s", l.truth.Licence, l.anchor.id)
	}

	return fmt.Sprintf("%s of %s", l.truth.Licence, l.anchor.id)
}

// A formSet says in which forms a licence is issued.
type formSet int

const (
	noForms formSet = 0
	asCode  formSet = 1
	asOFD   formSet = 2
)

// newLicence returns a licence with the names that its forms need. The forms are not signed yet.
func (w *world) newLicence(a *anchor, issued trust.Time, forms formSet) *licence {
	serial := len(w.licences) + 1
	l := &licence{
		anchor: a,
		holder: "张三",
		number: citizenNumber(serial),
		truth: model.Credential{
			Licence:           fmt.Sprint("licence-", serial),
			Anchor:            a.id,
			Authority:         a.authority.Code,
			Province:          a.authority.home.name(),
			IssuedAt:          int64(issued),
			Key:               a.keyName(),
			HasOtherCA:        a.otherCA,
			SharesCertificate: !isUnshared(a),
		},
	}
	codes := forms&asCode != 0
	if forms&asOFD != 0 {
		l.identify(fmt.Sprintf("MODEL%011d", serial), 1, codes)
	} else if codes {
		must(rand.Read(l.handle[:]))
	}

	w.licences = append(w.licences, l)
	return l
}

// identify gives l a 证照标识, and the handle that belongs to it if l has codes.
func (l *licence) identify(serial string, version int, codes bool) {
	l.identifier = must(identifier.NewLicence(licenceType, l.authority().Code, serial, version)).Text()
	if codes {
		l.handle = statuslog.IdentifierHandle(l.home().subjectKeys[0].Bytes(), l.identifier)
	}
}

// citizenNumber returns a 公民身份号码 with the check character of GB 11643.
func citizenNumber(serial int) string {
	digits := fmt.Sprintf("31010119900101%03d", serial)
	sum := 0
	for _, d := range digits {
		sum = (sum + int(d-'0')) * 2 % 11
	}

	return digits + string("10X98765432"[sum])
}

func (l *licence) hasCodes() bool { return l.handle != trusttest.Handle{} }

// sign makes the forms of a licence. The file is the last.
func (l *licence) sign() {
	l.forms = nil
	if l.hasCodes() {
		l.forms = []form{{qrcode.FormatHT1, l.code(l.handle)}}
	}

	if l.identifier != "" {
		l.forms = append(l.forms, form{ofd.Format, must(l.sealed().Zip())})
		l.forms = slices.Insert(l.forms, len(l.forms)-1, l.copies()...)
	}
}

// The names of the forms of an annotated copy.
const (
	pdfCopy  = "PDF copy"
	printout = "code of a printout"
)

// copies returns a PDF copy of the file, and the code on it. They date from the file's own second,
// so they must share its verdict.
func (l *licence) copies() []form {
	issued := trust.Time(l.truth.IssuedAt)
	order := copies.Options{Cause: "测试", Format: copies.PDF, Now: issued, ExpiresAt: issued.Add(copies.MaxLifetime)}
	file := must(copies.Make(l.forms[len(l.forms)-1].data, order, copies.Sealer{Key: l.anchor.key}))
	return []form{{pdfCopy, file}, {printout, []byte(must(qrcode.EncodeCopy(must(pdf.Read(file, nil)), l.anchor.key)))}}
}

func (l *licence) code(handle trusttest.Handle) []byte {
	a := l.anchor
	face := []credential.Claim{{Name: "姓名", Value: l.holder}}

	return []byte(must(qrcode.Encode(qrcode.Claims{
		Province:  l.home().Code,
		Anchor:    a.id,
		Type:      licenceType,
		Authority: a.authority.Code,
		Handle:    handle,
		IssuedAt:  trust.Time(l.truth.IssuedAt),
		Fields:    face,
	}, a.key, nil)))
}

// seal returns the seal with which a signs l.
func (l *licence) seal(a *anchor) []byte {
	maker := l.home().sealMaker
	issued := trust.Time(l.truth.IssuedAt)
	info := ofdbuild.SealInfo{
		Version:   4,
		ID:        sealID,
		Name:      a.id,
		Signers:   [][]byte{a.certificate.Raw},
		CreatedAt: issued,
		NotBefore: issued,
		NotAfter:  issued + year,
	}
	return must(ofdbuild.Sign(info.DER(), maker.Key, maker.Certificate.Raw))
}

// sealed returns the OFD file of l.
func (l *licence) sealed() ofdbuild.Files {
	a := l.anchor
	metadata := []string{
		"证照标识", l.identifier, "证照名称", "居民身份证", "持证主体", l.holder, "持证主体代码", l.number,
	}

	return must(ofdbuild.Document(metadata...).Seal(l.seal(a), a.key, a.certificate.Raw, trust.Time(l.truth.IssuedAt)))
}

// subjects returns the subjects under which a reader with these keys looks for l in the log.
func (l *licence) subjects(keys []*statuslog.SubjectKey) []trust.Subject {
	all := []trust.Subject{statuslog.HandleSubject(l.handle[:])}
	for _, key := range keys {
		if l.identifier != "" {
			all = append(all, key.Subject(l.identifier))
		} else if l.truth.IsFile {
			all = append(all, key.FileSubject(l.signed))
		}
	}

	return all
}

// forge returns an attacker's copy of l for another holder. It has the same handle and identifier, and
// claims the same age.
func (w *world) forge(l *licence) *licence {
	forged := *l
	forged.holder = "李四"
	forged.truth.IsForged = true
	forged.sign()
	w.licences = append(w.licences, &forged)
	return &forged
}
