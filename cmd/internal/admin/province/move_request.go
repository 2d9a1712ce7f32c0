package province

import (
	"slices"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// MoveRequestType is the payload type of MoveFile.
const MoveRequestType = "application/vnd.hutong.province-move+json"

// A movePayload is the payload of MoveFile (docs/formats/requests.md).
type movePayload struct {
	Version      int            `json:"formatVersion"` // keydir.RequestVersion
	Request      Request        `json:"request"`
	Head         []byte         `json:"head"`
	NationalList []byte         `json:"nationalList"`
	UsedRoots    []trust.Digest `json:"usedRoots,omitzero"`

	UsesSingleSigners bool `json:"usesSingleSigners,omitzero"` // an anchor that counts is marked as single
}

// A MoveRequest asks a coordinator to admit a running pilot together with its status log.
type MoveRequest struct {
	Request    *Request
	Digest     trust.Digest         // to be compared with the province over a separate channel
	Head       *head.Document       // the new epoch starts from its log
	PilotList  *national.Document   // the pilot's own national list
	PilotEntry *national.Province   // the only entry of PilotList
	UsedRoots  []*certs.Certificate // the roots of PilotList to which an anchor chains

	UsesSingleSigners bool // an anchor depends on the pilot's grant for single signers
}

// IsMoveRequest reports whether raw claims to be a MoveRequest.
func IsMoveRequest(raw []byte) bool {
	envelope, err := dsse.Parse(raw, keydir.MaxRequestBytes)
	return err == nil && envelope.PayloadType == MoveRequestType
}

// ReadMoveRequest is like ReadRequest, for MoveFile. It also verifies that the province is the only
// member of the enclosed national list, and has signed the head.
func ReadMoveRequest(raw []byte) (*MoveRequest, error) {
	var payload movePayload
	digest, err := keydir.ReadRequest(raw, MoveRequestType, &payload, payload.Request.publicKeys)
	if err != nil {
		return nil, err
	}

	move := &MoveRequest{Request: &payload.Request, Digest: digest, UsesSingleSigners: payload.UsesSingleSigners}
	if err := move.Request.validate(); err != nil {
		return nil, err
	}

	if move.PilotList, err = national.Read(payload.NationalList); err != nil {
		return nil, err
	}

	if move.PilotEntry, err = onlyMember(move.PilotList, move.Request.Code); err != nil {
		return nil, err
	}

	if !move.Request.hasKeysOf(move.PilotEntry) {
		return nil, trust.Refuse(trust.UnknownKey,
			"the pilot's national list does not have the keys of its request; finish replacing the keys, and run `hutong province move` again")
	}

	if move.Head, err = head.Read(payload.Head); err != nil {
		return nil, err
	}

	if err := move.Head.CheckSigned(move.PilotEntry); err != nil {
		return nil, err
	}

	for _, root := range move.PilotList.Roots {
		if slices.Contains(payload.UsedRoots, root.Digest()) {
			move.UsedRoots = append(move.UsedRoots, root)
		}
	}

	return move, nil
}

// onlyMember returns the entry of a province that is admitted, and is alone in its federation.
func onlyMember(doc *national.Document, code trust.Province) (*national.Province, error) {
	entry, isListed := doc.Province(code)
	if !isListed || len(doc.Provinces) > 1 {
		return nil, trust.Refuse(trust.Contradiction,
			"%s is not the only member of its federation, so it cannot move; let the other pilot move into this federation instead",
			code)
	}

	return entry, checkAdmitted(doc, entry)
}

func checkAdmitted(doc *national.Document, entry *national.Province) error {
	if entry.Status != national.Admitted {
		return trust.Refuse(trust.NotReady,
			"%s is suspended or withdrawn in national list %d; the coordinator of that list must readmit it first",
			entry.Code, doc.Sequence)
	}

	return nil
}

// hasKeysOf reports whether entry has exactly the request's list keys, threshold and head keys.
func (r *Request) hasKeysOf(entry *national.Province) bool {
	return r.ListThreshold == entry.ListThreshold &&
		haveSameKeys(r.ListKeys, entry.ListKeys) &&
		haveSameKeys(r.HeadKeys, entry.HeadKeys)
}
