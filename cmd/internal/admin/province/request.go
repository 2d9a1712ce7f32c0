package province

import (
	"errors"
	"reflect"
	"slices"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// RequestType is the payload type of a province's request.
const RequestType = "application/vnd.hutong.province-request+json"

// A Request asks the national coordinator to admit a province. It contains only public data.
type Request struct {
	Version       int               `json:"formatVersion"` // keydir.RequestVersion
	Code          trust.Province    `json:"code"`
	NameZH        string            `json:"nameZh"`
	NameEN        string            `json:"nameEn"`
	Authority     string            `json:"authority"` // the operator's authority code
	ListKeys      []national.Key    `json:"listKeys"`
	ListThreshold int               `json:"listThreshold"`
	HeadKeys      []national.Key    `json:"headKeys"`
	CAKey         *sm2sig.PublicKey `json:"caKey"`
	Peers         []national.Peer   `json:"peers"`
	API           *national.API     `json:"api,omitzero"`
}

// ReadRequest parses a request and verifies each key's signature and role proof. To authenticate
// the sender, compare the digest with the province over a separate channel.
func ReadRequest(raw []byte) (*Request, trust.Digest, error) {
	r := new(Request)
	digest, err := keydir.ReadRequest(raw, RequestType, r, r.publicKeys)
	if err != nil {
		return nil, digest, err
	}

	return r, digest, r.validate()
}

func (r *Request) validate() error {
	if !r.Code.Valid() {
		return trust.Refuse(trust.UnknownProvince, "request: invalid code %.20q, must be six digits such as 310000",
			r.Code)
	}

	if r.CAKey == nil {
		return trust.Refuse(trust.Malformed, "request: caKey is missing")
	}

	if len(r.ListKeys) == 0 || len(r.HeadKeys) == 0 || r.ListThreshold < 1 || r.ListThreshold > len(r.ListKeys) {
		return trust.Refuse(trust.Contradiction,
			"request: invalid threshold or key count: threshold %d with %d list keys and %d head keys",
			r.ListThreshold, len(r.ListKeys), len(r.HeadKeys))
	}

	for role, keys := range map[national.Role][]national.Key{
		national.RoleList: r.ListKeys,
		national.RoleHead: r.HeadKeys,
	} {
		for _, k := range keys {
			if !k.HasValidProof(role, r.Code) {
				return trust.Refuse(trust.BadSignature, "request: key %s has no valid proof for role %s of %s",
					k.Key.ID().Short(), role, r.Code)
			}
		}
	}

	for field, text := range map[string]string{"nameZh": r.NameZH, "nameEn": r.NameEN, "authority": r.Authority} {
		if err := national.CheckText("request: "+field, text); err != nil {
			return err
		}
	}

	if err := national.CheckPeers("request: peers", r.Peers); err != nil {
		return err
	}

	return r.API.Check("request: api")
}

// fillEndpoints records in request where other provinces and the coordinator can reach the nodes.
func (s *State) fillEndpoints(request *Request, dir string) error {
	ca, err := s.serverCA(dir)
	request.Peers = s.peers()
	request.API = national.NewAPI(s.NodeURLs(), ca)
	return err
}

// signUpdatedRequest signs a request that describes the nodes of state, and returns its digest. The
// digest is zero if the request's keys are offline.
func (p *Province) signUpdatedRequest(state *State, protector keyfile.Protector) (digest trust.Digest, err error) {
	request := p.Request
	if err = state.fillEndpoints(&request, p.dir); err == nil {
		err = p.signAndSaveRequest(request, protector)
	}

	if errors.Is(err, errKeyOffline) {
		return digest, nil
	}

	return p.RequestDigest, err
}

// RefreshRequest signs a new request if the addresses or CAs in the current one no longer match the
// HTTP interface. digest is zero if they still match, or if the request's keys are offline.
func (p *Province) RefreshRequest(protector keyfile.Protector) (digest trust.Digest, wasOutdated bool, err error) {
	var freshRequest Request
	if err := p.fillEndpoints(&freshRequest, p.dir); err != nil {
		return digest, false, err
	}

	if reflect.DeepEqual(freshRequest.API, p.Request.API) {
		return digest, false, nil // the addresses have not changed
	}

	digest, err = p.signUpdatedRequest(&p.State, protector)
	return digest, true, err
}

func (r *Request) publicKeys() []*sm2sig.PublicKey {
	keys := national.PublicKeys(slices.Concat(r.ListKeys, r.HeadKeys))
	if r.CAKey != nil {
		keys = append(keys, r.CAKey)
	}

	return keys
}
