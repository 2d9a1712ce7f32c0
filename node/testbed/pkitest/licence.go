package pkitest

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
)

// Type is the default credential type of a Licence.
const Type = "11100000000013338W011"

// Holder is the name of every licence's holder.
const Holder = "示例持证人"

// A Licence describes a sealed OFD file. Only Signer is required.
type Licence struct {
	Signer    *Party
	Serial    int
	Type      string    // default: Type
	Authority string    // the code that it names; default: the signer's
	Sealed    time.Time // default: a year ago
	Maker     *Party    // default: the PKI's
	Stamper   *Party    // nil: no time stamp
}

// Identifier returns the licence's 证照标识 (GB/T 36904).
func (p *PKI) Identifier(l Licence) string {
	id, err := identifier.NewLicence(
		cmp.Or(l.Type, Type),
		cmp.Or(l.Authority, l.Signer.Code),
		fmt.Sprintf("%011d", l.Serial),
		1,
	)
	p.check(err)
	return id.Text()
}

// Seal returns the files of a licence that never expires. Their method Zip returns the OFD file.
func (p *PKI) Seal(l Licence) ofdtest.Files {
	p.t.Helper()
	at := trust.TimeOf(cmp.Or(l.Sealed, p.now.AddDate(-1, 0, 0)))
	own := l.Signer.Certificate
	seal := ofdtest.Seal{
		Version:   4,
		Maker:     cmp.Or(l.Maker, p.Maker).Identity,
		Signers:   [][]byte{own.Raw},
		CreatedAt: at,
		NotBefore: at,
		NotAfter:  max(at, own.NotAfter),
	}
	value := ofdtest.Value{Form: ofdtest.FormV4, Signer: l.Signer.Identity, Seal: seal.Make(p.t), Time: at}
	if l.Stamper != nil {
		value.Stamp = &ofdtest.Stamp{Signer: l.Stamper.Identity, Time: at}
	}

	return ofdtest.Document(
		"证照标识", p.Identifier(l), "持证主体", Holder, "有效期截止日期", "长期",
	).Sign(p.t, ofdtest.SignOptions{Value: value})
}

// WriteLicences seals licences with the serials 1 to each for every authority, as
// dir/CODE-SERIAL.ofd. It creates dir.
func (p *PKI) WriteLicences(dir string, each int) {
	p.t.Helper()
	p.check(os.MkdirAll(dir, 0o700))
	for _, a := range p.Authorities {
		for serial := 1; serial <= each; serial++ {
			file := filepath.Join(dir, fmt.Sprintf("%s-%d.ofd", a.Code, serial))
			p.check(os.WriteFile(file, p.Seal(Licence{Signer: a, Serial: serial}).Zip(p.t), 0o600))
		}
	}
}
