package province

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/hutong-project/hutong/node/ceremony/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/compaction"
	"github.com/hutong-project/hutong/trust/dsse"
	"github.com/hutong-project/hutong/trust/national"
	"github.com/hutong-project/hutong/trust/sm2sig"
)

const compactionFile = "compaction.json"

// ErrNoCompaction is returned when there is no statement to be signed or handed over.
var ErrNoCompaction = errors.New("no compaction is waiting; plan one with `hutong province compact plan`")

// KeepCompaction keeps a plan that a node made, to be signed, in the place of any before.
func (p *Province) KeepCompaction(raw []byte) (*compaction.Document, error) {
	d, err := compaction.Read(raw)
	if err != nil {
		return nil, err
	}
	if d.Province != p.Code {
		return nil, trust.Refuse(trust.ForeignProvince, "compaction of the log of %s, want of %s", d.Province, p.Code)
	}
	return d, keydir.Write(filepath.Join(p.dir, compactionFile), raw)
}

// Compaction returns the statement that waits, and how far it is signed.
func (p *Province) Compaction() (*compaction.Document, *Signing, error) {
	path := filepath.Join(p.dir, compactionFile)
	if p.National == nil {
		return nil, nil, ErrNoNational
	}
	if !keydir.Exists(path) {
		return nil, nil, ErrNoCompaction
	}
	raw, err := keydir.Read(path)
	if err != nil {
		return nil, nil, err
	}
	d, err := compaction.Read(raw)
	if err != nil {
		return nil, nil, fmt.Errorf("reading %s: %w", path, err)
	}
	envelope, err := dsse.Parse(raw, compaction.MaxBytes)
	if err != nil {
		return nil, nil, err
	}
	entry := p.Entry()
	signers, err := envelope.Verify(compaction.PayloadType, national.PublicKeys(entry.ListKeys), entry.ListThreshold)
	var missed *dsse.ThresholdError
	if errors.As(err, &missed) {
		signers, err = missed.Signers, nil
	}
	return d, &Signing{
		Session: d.Session, Number: d.New.Generation, Digest: d.Digest, Signatures: len(signers), Threshold: entry.ListThreshold,
	}, err
}

// SignCompaction adds the signature of the list key in keyFile. A key that does not stand in the national list is refused
// with UnknownKey.
func (p *Province) SignCompaction(keyFile string, passphrase []byte) (*Signing, error) {
	d, _, err := p.Compaction()
	if err != nil {
		return nil, err
	}
	key, err := p.openListKey(keyFile, passphrase)
	if err != nil {
		return nil, err
	}
	if err := p.addSignature(d, key); err != nil {
		return nil, err
	}
	_, s, err := p.Compaction()
	return s, err
}

func (p *Province) addSignature(d *compaction.Document, key *sm2sig.PrivateKey) error {
	envelope, err := dsse.Parse(d.Raw, compaction.MaxBytes)
	if err != nil {
		return err
	}
	if err := envelope.Sign(key); err != nil {
		return err
	}
	raw, err := envelope.Marshal()
	if err != nil {
		return err
	}
	return keydir.Write(filepath.Join(p.dir, compactionFile), raw)
}

// countersign adds the signature of a key that signs a trust list to the last compaction that a node took, too: who joins
// needs it under the list keys of the day.
func (p *Province) countersign(key *sm2sig.PrivateKey) error {
	d, taken, err := p.lastCompaction()
	if taken == nil || err != nil {
		return err
	}
	envelope, err := dsse.Parse(d.Raw, compaction.MaxBytes)
	if err != nil {
		return err
	}
	if _, err := envelope.Verify(compaction.PayloadType, []*sm2sig.PublicKey{key.Public()}, 1); err == nil {
		return nil // it has signed
	}
	return p.addSignature(d, key)
}

// RenewedCompaction returns the last compaction that a node took, when it is complete and has got signatures since: nodes are
// to be given it again. nil: there is none.
func (p *Province) RenewedCompaction() (*compaction.Document, error) {
	d, taken, err := p.lastCompaction()
	if taken == nil || err != nil || bytes.Equal(d.Raw, taken) {
		return nil, err
	}
	if _, s, err := p.Compaction(); err != nil || !s.Complete() {
		return nil, err
	}
	return d, nil
}

// lastCompaction returns the statement that is kept, and its bytes when a node took it; nil where none did.
func (p *Province) lastCompaction() (d *compaction.Document, taken []byte, err error) {
	d, _, err = p.Compaction()
	if errors.Is(err, ErrNoCompaction) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}
	path := p.takenFile(d)
	if !keydir.Exists(path) {
		return d, nil, nil
	}
	raw, err := keydir.Read(path)
	if err != nil {
		return nil, nil, err
	}
	before, err := compaction.Read(raw)
	if err != nil {
		return nil, nil, fmt.Errorf("reading %s: %w", path, err)
	}
	if before.Digest != d.Digest {
		return d, nil, nil
	}
	return d, raw, nil
}

func (p *Province) takenFile(d *compaction.Document) string {
	return filepath.Join(p.dir, "published", fmt.Sprintf("compaction-%06d.json", d.New.Generation))
}

// Compacted notes that a node has taken the statement. It is kept: after a change of list keys the new ones sign it, too.
func (p *Province) Compacted(d *compaction.Document) error {
	return keydir.Write(p.takenFile(d), d.Raw)
}
