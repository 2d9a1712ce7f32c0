package province

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/settings"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// maxPublication bounds the file of a Publication, which has four documents in base64.
const maxPublication = 4 * keydir.MaxFileBytes

// A Publication carries signed documents from a key directory without a network to the nodes. It
// has no secret, and the nodes verify each document, so anybody may carry it.
type Publication struct {
	Province trust.Province
	National *national.Document
	List     *list.Document   // the newest that has all signatures, or nil
	Signing  *list.Document   // a later one that lacks signatures, or nil
	Settings *settings.Signed // may be nil
	Partial  bool             // a part of the draft could not be signed

	// Continues is set if the key directory had published a list of this epoch before.
	Continues bool
	// Begun has the result of TrustList.Begun.
	Begun []trust.Digest
}

// A publicationFile is a Publication as strict JSON, with each document as the base64 of its whole
// envelope. The file itself is not signed. A reader refuses it unless the national list has the
// province, List meets that entry's threshold, and Signing follows List.
type publicationFile struct {
	Version  int            `json:"formatVersion"` // 1
	Province trust.Province `json:"province"`
	National []byte         `json:"nationalList"`
	List     []byte         `json:"trustList,omitzero"`
	Signing  []byte         `json:"beingSigned,omitzero"`
	Settings []byte         `json:"settings,omitzero"`
	Partial  bool           `json:"partial,omitzero"`

	Continues bool           `json:"continues,omitzero"`
	Begun     []trust.Digest `json:"begun,omitzero"`
}

// IsDir reports whether dir is a province's key directory.
func IsDir(dir string) bool { return keydir.Exists(filepath.Join(dir, stateFile)) }

// Write replaces the file at path atomically.
func (f *Publication) Write(path string) error {
	none := new(list.Document)
	text, err := json.Marshal(publicationFile{
		1,
		f.Province,
		f.National.Raw,
		cmp.Or(f.List, none).Raw,
		cmp.Or(f.Signing, none).Raw,
		cmp.Or(f.Settings, new(settings.Signed)).Raw,
		f.Partial,
		f.Continues,
		f.Begun,
	})
	if err != nil {
		return err
	}

	return atomicfile.Write(path, func(file *os.File) error {
		_, err := file.Write(append(text, '\n'))
		return err
	})
}

// ReadPublication reads the file at path. It checks that the documents belong together, not that
// they are genuine.
func ReadPublication(path string) (*Publication, error) {
	text, err := keyfile.ReadUpTo(path, maxPublication)
	if err != nil {
		return nil, err
	}

	var file publicationFile
	if err = strictjson.UnmarshalVersion(path, text, 1, &file); trust.IsUnsupportedVersion(err) {
		return nil, err
	}

	f, ok := file.parse()
	if err != nil || !ok {
		return nil, trust.Refuse(
			trust.Malformed,
			"%s is damaged or not a publication; write one with `hutong province publish --out FILE`",
			path,
		)
	}

	return f, nil
}

func (file *publicationFile) parse() (f *Publication, ok bool) {
	f = &Publication{Province: file.Province, Partial: file.Partial, Continues: file.Continues, Begun: file.Begun}
	var err error
	if f.National, err = national.Read(file.National); err != nil {
		return nil, false
	}

	if file.List != nil {
		if f.List, err = list.Read(file.List); err != nil {
			return nil, false
		}
	}

	if file.Signing != nil {
		if f.Signing, err = list.Read(file.Signing); err != nil {
			return nil, false
		}
	}

	if file.Settings != nil {
		if f.Settings, err = settings.Read(file.Settings); err != nil {
			return nil, false
		}
	}

	entry, listed := f.National.Province(f.Province)
	return f, listed && (f.List == nil || f.List.CheckSigned(entry) == nil) &&
		(f.Signing == nil || (f.Signing.Province == f.Province && f.Signing.CheckFollows(f.List) == nil))
}

// Quorum returns the keys that must sign the list.
func (f *Publication) Quorum() signing.Quorum {
	entry, _ := f.National.Province(f.Province)
	return signing.Quorum{
		Keys:      entry.ListKeys,
		Threshold: entry.ListThreshold,
		Description: fmt.Sprintf("a list key of %s in national list %d; name another with --key",
			entry.Code, f.National.Sequence),
	}
}

// Sign adds a signature to f.Signing, which becomes f.List once it has enough.
func (f *Publication) Sign(key *sm2sig.PrivateKey) (*signing.Progress, error) {
	raw, err := signing.AddSignature(f.Signing.Raw, key)
	if err != nil {
		return nil, err
	}

	d, err := list.Read(raw)
	if err != nil {
		return nil, err
	}

	progress, err := f.Quorum().Count(signing.Header{Epoch: d.Epoch, Number: d.Number, Digest: d.Digest, Raw: raw})
	if err != nil {
		return nil, err
	}

	progress.Again = len(raw) == len(f.Signing.Raw)
	f.Signing = d
	if progress.Complete {
		f.List = d
		f.Signing = nil
	}

	return progress, nil
}
