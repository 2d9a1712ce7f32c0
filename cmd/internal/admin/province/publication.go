package province

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"

	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/settings"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// maxPublicationBytes limits the size of a Publication's file, which contains two trust lists
// and two smaller documents in base64.
const maxPublicationBytes = 3 * list.MaxBytes

// A Publication carries signed documents from an offline key directory to the nodes. It contains no
// secrets, and the nodes verify each document, so anybody may carry it.
type Publication struct {
	Province     trust.Province
	NationalList *national.Document
	TrustList    *list.Document           // the newest fully signed list, or nil
	PendingList  *list.Document           // a later list that still needs signatures, or nil
	Settings     *settings.SignedDocument // may be nil
	IsPartial    bool                     // a part of the draft could not be signed

	// ContinuesEpoch is set if the key directory had published a list of this epoch before.
	ContinuesEpoch bool
	// SentListDigests holds the result of TrustList.SentListDigests.
	SentListDigests []trust.Digest
}

// A publicationFile is a Publication as strict JSON, with each document as the base64 of its whole
// envelope. The file itself is not signed. A reader refuses it unless the national list includes
// the province, TrustList meets that entry's threshold, and PendingList follows TrustList.
type publicationFile struct {
	Version      int            `json:"formatVersion"` // 1
	Province     trust.Province `json:"province"`
	NationalList []byte         `json:"nationalList"`
	TrustList    []byte         `json:"trustList,omitzero"`
	BeingSigned  []byte         `json:"beingSigned,omitzero"`
	Settings     []byte         `json:"settings,omitzero"`
	Partial      bool           `json:"partial,omitzero"`

	Continues bool           `json:"continues,omitzero"`
	Begun     []trust.Digest `json:"begun,omitzero"`
}

// Write replaces the file at path atomically.
func (p *Publication) Write(path string) error {
	emptyList := new(list.Document)
	text, err := json.Marshal(publicationFile{
		1,
		p.Province,
		p.NationalList.Raw,
		cmp.Or(p.TrustList, emptyList).Raw,
		cmp.Or(p.PendingList, emptyList).Raw,
		cmp.Or(p.Settings, new(settings.SignedDocument)).Raw,
		p.IsPartial,
		p.ContinuesEpoch,
		p.SentListDigests,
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
	text, err := keyfile.ReadUpTo(path, userfile.LimitFor(path, maxPublicationBytes, userfile.StartsWithBrace))
	if err != nil {
		return nil, err
	}

	var file publicationFile
	if err = strictjson.UnmarshalVersioned(path, text, 1, &file); trust.IsUnsupportedVersion(err) {
		return nil, err
	}

	if _, err := national.ReadTrusted(file.NationalList); trust.IsUnsupportedVersion(err) {
		return nil, err
	}

	publication, ok := file.parse()
	if err != nil || !ok {
		return nil, trust.Refuse(trust.Malformed,
			"%s is corrupt or is not a publication; write one with `hutong province publish --out FILE`", path)
	}

	return publication, nil
}

func (file *publicationFile) parse() (publication *Publication, ok bool) {
	publication = &Publication{
		Province:        file.Province,
		IsPartial:       file.Partial,
		ContinuesEpoch:  file.Continues,
		SentListDigests: file.Begun,
	}
	var err error
	if publication.NationalList, err = national.Read(file.NationalList); err != nil {
		return nil, false
	}

	if file.TrustList != nil {
		if publication.TrustList, err = list.Read(file.TrustList); err != nil {
			return nil, false
		}
	}

	if file.BeingSigned != nil {
		if publication.PendingList, err = list.Read(file.BeingSigned); err != nil {
			return nil, false
		}
	}

	if file.Settings != nil {
		if publication.Settings, err = settings.Read(file.Settings); err != nil {
			return nil, false
		}
	}

	entry, isListed := publication.NationalList.Province(publication.Province)
	isAuthentic := isListed && (publication.TrustList == nil || publication.TrustList.CheckSigned(entry) == nil)
	if !isAuthentic {
		return publication, false
	}

	return publication, publication.PendingList == nil ||
		(publication.PendingList.Province == publication.Province &&
			publication.PendingList.CheckFollows(publication.TrustList) == nil)
}

// Quorum returns the keys that must sign the list.
func (p *Publication) Quorum() signing.Quorum {
	entry, _ := p.NationalList.Province(p.Province)
	return signing.Quorum{
		Keys:      entry.ListKeys,
		Threshold: entry.ListThreshold,
		Description: fmt.Sprintf("a list key of %s in national list %d; specify a different key with --key",
			entry.Code, p.NationalList.Sequence),
	}
}

// Sign adds a signature to PendingList, which becomes TrustList once it has enough signatures.
func (p *Publication) Sign(key *sm2sig.PrivateKey) (*signing.Progress, error) {
	raw, err := signing.AddSignature(p.PendingList.Raw, key)
	if err != nil {
		return nil, err
	}

	doc, err := list.Read(raw)
	if err != nil {
		return nil, err
	}

	progress, err := p.Quorum().
		CountSignatures(signing.Header{Epoch: doc.Epoch, Number: doc.Number, Digest: doc.Digest, Raw: raw})
	if err != nil {
		return nil, err
	}

	progress.Again = len(raw) == len(p.PendingList.Raw)
	p.PendingList = doc
	if progress.Complete {
		p.TrustList = doc
		p.PendingList = nil
	}

	return progress, nil
}
