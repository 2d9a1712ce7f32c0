package province

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/hutong-project/hutong/cmd/internal/ceremony/signing"
	"github.com/hutong-project/hutong/node/keys/keydir"
	"github.com/hutong-project/hutong/node/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/status/compaction"
)

const compactionFile = "compaction.json"

// ErrNoCompaction is returned when there is no statement to sign or publish.
var ErrNoCompaction = errors.New("no compaction is pending; plan one with `hutong province compact plan`")

// A Compaction holds the statement that shortens the status log. The statement stays after publication, because a province that
// joins later needs it signed by the current list keys.
type Compaction struct {
	dir        string
	enrollment *Enrollment
}

func (c *Compaction) file() string { return filepath.Join(c.dir, compactionFile) }

func (c *Compaction) publishedFile(d *compaction.Document) string {
	return filepath.Join(c.dir, "published", fmt.Sprintf("compaction-%06d.json", d.New.Generation))
}

// Save stores a node's plan for signing. It replaces any earlier statement.
func (c *Compaction) Save(raw []byte) (*compaction.Document, error) {
	d, err := compaction.Read(raw)
	if err != nil {
		return nil, err
	}
	if code := c.enrollment.Request.Code; d.Province != code {
		return nil, trust.Refuse(trust.ForeignProvince, "the compaction is for the log of %s, want %s", d.Province, code)
	}
	return d, keydir.Write(c.file(), raw)
}

// Pending returns the stored statement and its progress, or ErrNoCompaction.
func (c *Compaction) Pending() (*compaction.Document, *signing.Progress, error) {
	q, err := c.enrollment.quorum()
	if err != nil {
		return nil, nil, err
	}
	if !keydir.Exists(c.file()) {
		return nil, nil, ErrNoCompaction
	}
	d, err := keydir.Parse(c.file(), compaction.Read)
	if err != nil {
		return nil, nil, err
	}
	progress, err := q.Count(signing.Header{Session: d.Session, Number: d.New.Generation, Digest: d.Digest, Raw: d.Raw})
	return d, progress, err
}

// Sign adds the signature of the list key in keyFile. A key that the national list does not name is rejected with UnknownKey.
func (c *Compaction) Sign(keyFile string, guard keyfile.Guard) (*signing.Progress, error) {
	d, _, err := c.Pending()
	if err != nil {
		return nil, err
	}
	q, _ := c.enrollment.quorum() // Pending has checked it
	key, err := q.OpenKey(keyFile, guard)
	if err != nil {
		return nil, err
	}
	if err := c.addSignature(d, key); err != nil {
		return nil, err
	}
	_, progress, err := c.Pending()
	return progress, err
}

func (c *Compaction) addSignature(d *compaction.Document, key *sm2sig.PrivateKey) error {
	raw, err := signing.AddSignature(d.Raw, key)
	if err != nil {
		return err
	}
	return keydir.Write(c.file(), raw)
}

// Published records that a node has accepted the statement.
func (c *Compaction) Published(d *compaction.Document) error {
	return keydir.Write(c.publishedFile(d), d.Raw)
}

// countersign signs the stored statement if it has been published. Every key that signs a trust list passes through here.
func (c *Compaction) countersign(key *sm2sig.PrivateKey) error {
	d, _, err := c.last()
	if d == nil {
		return err
	}
	return c.addSignature(d, key)
}

// Renewed returns the published statement if it has gained signatures and is complete, or else nil. Publish the result again.
func (c *Compaction) Renewed() (*compaction.Document, error) {
	d, renewed, err := c.last()
	if !renewed {
		return nil, err
	}
	return d, nil
}

// last returns the stored statement if it has been published, or else nil.
func (c *Compaction) last() (d *compaction.Document, renewed bool, err error) {
	d, progress, err := c.Pending()
	if errors.Is(err, ErrNoCompaction) {
		return nil, false, nil
	}
	if err != nil || !keydir.Exists(c.publishedFile(d)) {
		return nil, false, err
	}
	published, err := keydir.Parse(c.publishedFile(d), compaction.Read)
	if err != nil || published.Digest != d.Digest {
		return nil, false, err
	}
	return d, progress.Complete && !bytes.Equal(d.Raw, published.Raw), nil
}
