package coordinator

import (
	"errors"
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/node/ceremony/keydir"
	"github.com/hutong-project/hutong/node/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/dsse"
	"github.com/hutong-project/hutong/trust/national"
)

// PendingFile returns the path of the list that is being signed: what a signer on another machine is given.
func (c *Coordinator) PendingFile() string { return filepath.Join(c.dir, pendingFile) }

// PreviewElsewhere reads a list that is being signed, and returns what its signature would say. before is the list before it, as published;
// nil: the signer has none, and is shown the whole list.
func PreviewElsewhere(raw, before []byte) (*Preview, error) {
	d, err := national.Read(raw)
	if err != nil {
		return nil, err
	}
	var old *national.List
	if before != nil {
		b, err := national.Read(before)
		if err != nil {
			return nil, err
		}
		if err := d.CheckFollows(b); err != nil && !missed(err) {
			return nil, err
		}
		old = &b.List
	}
	return &Preview{Sequence: d.Sequence, Issued: d.Issued, NextUpdate: d.NextUpdate, Changes: national.Diff(old, &d.List)}, nil
}

// SignElsewhere adds the signature of the key in keyFile to a list that is being signed: for a signer who has nothing of the coordinator's
// folder but that list and a key. It refuses with UnknownKey a key that is not in the list; one that only the list before has signs at the coordinator's.
func SignElsewhere(raw []byte, keyFile string, passphrase []byte) (signed []byte, digest trust.Digest, err error) {
	d, err := national.Read(raw)
	if err != nil {
		return nil, digest, err
	}
	key, err := keyfile.LoadSM2(keyFile, passphrase)
	if err != nil {
		return nil, digest, err
	}
	if !slices.ContainsFunc(d.Keys, func(k national.Key) bool { return k.Key.Equal(key.Public()) }) {
		return nil, digest, trust.Refuse(trust.UnknownKey, "%s holds key %s, which is no key of this national list", keyFile, key.Public().ID().Short())
	}
	d, _, err = addSignature(d, key)
	if err != nil {
		return nil, digest, err
	}
	return d.Raw, d.Digest, nil
}

// TakeSignatures takes in the signatures that a copy of the list that is being signed has got elsewhere. Again is set where it brings none.
func (c *Coordinator) TakeSignatures(raw []byte) (*Signing, error) {
	if c.pending == nil {
		return nil, errors.New("no national list is being signed here; the first signature is made with --key")
	}
	theirs, err := national.Read(raw)
	if err != nil {
		return nil, err
	}
	if theirs.Digest != c.pending.Digest {
		return nil, trust.Refuse(trust.Contradiction, "that is another list, with digest %s; the one that is being signed has %s", theirs.Digest, c.pending.Digest)
	}
	envelope, err := dsse.Parse(c.pending.Raw, national.MaxBytes)
	if err != nil {
		return nil, err
	}
	signed, err := dsse.Parse(raw, national.MaxBytes)
	if err != nil {
		return nil, err
	}
	message := dsse.PAE(envelope.PayloadType, envelope.Payload)
	added := 0
	for _, k := range c.pending.Keys {
		good := func(s dsse.Signature) bool { return k.Key.Verify(message, s.Sig) }
		if at := slices.IndexFunc(signed.Signatures, good); at >= 0 && !slices.ContainsFunc(envelope.Signatures, good) {
			envelope.Signatures = append(envelope.Signatures, signed.Signatures[at])
			added++
		}
	}
	joined, err := envelope.Marshal()
	if err != nil {
		return nil, err
	}
	d, err := national.Read(joined)
	if err != nil {
		return nil, err
	}
	if err := keydir.Write(c.PendingFile(), joined); err != nil {
		return nil, err
	}
	c.pending = d
	return c.signed(d, added == 0)
}

// signed says how far the list is after a signature, and writes it for the provinces once it is complete.
func (c *Coordinator) signed(d *national.Document, again bool) (*Signing, error) {
	s, err := c.signing(d)
	if err != nil {
		return nil, err
	}
	s.Again = again
	if s.Complete {
		err = keydir.Write(c.NewestFile(), d.Raw)
	}
	return s, err
}
