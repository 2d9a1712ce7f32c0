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

// DefaultType is the default credential type of a Licence.
const DefaultType = "11100000000013338W011"

// HolderName is the name of every licence's holder.
const HolderName = "示例持证人"

// A Licence describes a sealed OFD file. Only Signer is required.
type Licence struct {
	Signer      *Party
	Serial      int
	Type        string    // default: DefaultType
	Authority   string    // the code that it names; default: the signer's
	SealedAt    time.Time // default: a year ago
	SealMaker   *Party    // default: the PKI's
	Timestamper *Party    // nil means no timestamp
}

// Identifier returns the licence's 证照标识 (GB/T 36904).
func (p *PKI) Identifier(l Licence) string {
	id, err := identifier.NewLicence(
		cmp.Or(l.Type, DefaultType),
		cmp.Or(l.Authority, l.Signer.Code),
		fmt.Sprintf("%011d", l.Serial),
		1,
	)
	p.requireNoError(err)
	return id.Text()
}

// Seal returns the files of a licence that never expires. Their method Zip returns the OFD file.
func (p *PKI) Seal(l Licence) ofdtest.Files {
	p.t.Helper()
	sealedAt := trust.TimeOf(cmp.Or(l.SealedAt, p.now.AddDate(-1, 0, 0)))
	signerCert := l.Signer.Certificate
	seal := ofdtest.Seal{
		Version:   4,
		Maker:     cmp.Or(l.SealMaker, p.SealMaker).Identity,
		Signers:   [][]byte{signerCert.Raw},
		CreatedAt: sealedAt,
		NotBefore: sealedAt,
		NotAfter:  max(sealedAt, signerCert.NotAfter),
	}
	value := ofdtest.Value{Form: ofdtest.FormV4, Signer: l.Signer.Identity, Seal: seal.Make(p.t), Time: sealedAt}
	if l.Timestamper != nil {
		value.Stamp = &ofdtest.Stamp{Signer: l.Timestamper.Identity, Time: sealedAt}
	}

	return ofdtest.Document(
		"证照标识", p.Identifier(l), "持证主体", HolderName, "有效期截止日期", "长期",
	).Sign(p.t, ofdtest.SignOptions{Value: value})
}

// WriteLicences seals licences with the serials 1 to perAuthority for every authority, as
// dir/CODE-SERIAL.ofd. It creates dir.
func (p *PKI) WriteLicences(dir string, perAuthority int) {
	p.t.Helper()
	p.requireNoError(os.MkdirAll(dir, 0o700))
	for _, a := range p.Authorities {
		for serial := 1; serial <= perAuthority; serial++ {
			file := filepath.Join(dir, fmt.Sprintf("%s-%d.ofd", a.Code, serial))
			p.requireNoError(os.WriteFile(file, p.Seal(Licence{Signer: a, Serial: serial}).Zip(p.t), 0o600))
		}
	}
}
