package province

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// minKeyPrefixLen is the minimum number of hexadecimal digits that identify a key.
const minKeyPrefixLen = 8

// A KeyChange changes the province's keys in the national list. Rotate with overlap: add a key,
// have the request admitted and published, sign with the new key, and then drop the old one.
type KeyChange struct {
	Role          national.Role // RoleList or RoleHead
	AddKey        bool          // generate a key
	DropKeyPrefix string        // id of the key to drop, or a prefix of at least 8 digits
	ListThreshold int           // zero leaves the threshold unchanged
	IsStolen      bool          // allow the change to invalidate the published trust list
}

// KeyChangeResult is the result of ChangeKeys.
type KeyChangeResult struct {
	KeyFile       string       // the file of the added key, if any
	KeyID         trust.KeyID  // the added or dropped key
	RequestDigest trust.Digest // to be compared over a separate channel
	RequestFile   string
}

// ChangeKeys writes a new request for the coordinator with the changed keys and the current peers.
// Every key in the request signs it. An empty change updates only the peers. Key files are never
// removed.
func (p *Province) ChangeKeys(change KeyChange, protector keyfile.Protector) (*KeyChangeResult, error) {
	result := &KeyChangeResult{RequestFile: filepath.Join(p.dir, RequestFile)}
	request := p.Request
	if err := p.fillEndpoints(&request, p.dir); err != nil {
		return nil, err
	}

	if change.ListThreshold != 0 {
		request.ListThreshold = change.ListThreshold
	}

	roleKeys := &request.HeadKeys
	if change.Role == national.RoleList {
		roleKeys = &request.ListKeys
	}

	*roleKeys = slices.Clone(*roleKeys)
	if change.DropKeyPrefix != "" {
		index, err := FindKeyByPrefix(*roleKeys, change.DropKeyPrefix, "request")
		if err != nil {
			return nil, err
		}

		result.KeyID = (*roleKeys)[index].Key.ID()
		*roleKeys = slices.Delete(*roleKeys, index, index+1)
	}

	listKeyCount := len(request.ListKeys)
	if change.AddKey && change.Role == national.RoleList {
		listKeyCount++
	}

	leavesNoHeadKey := len(request.HeadKeys) == 0 && !change.AddKey
	if leavesNoHeadKey || request.ListThreshold < 1 || request.ListThreshold > listKeyCount || listKeyCount > 9 ||
		len(request.HeadKeys) > 9 {
		return nil, trust.Refuse(trust.Contradiction,
			"invalid threshold or key count: threshold %d with %d list keys and %d head keys; there must be 1 to 9 keys of each kind, and a threshold that the list keys can reach",
			request.ListThreshold, listKeyCount, len(request.HeadKeys))
	}

	if err := p.checkListStaysValid(change, &request); err != nil {
		return nil, err
	}

	if change.AddKey { // record the key in the State before the request refers to it
		newKey, privateKey, err := p.addKey(KeyKind(change.Role), "", protector)
		if err != nil {
			return nil, err
		}

		requestKey, err := national.NewKey(privateKey, change.Role, p.Code)
		if err != nil {
			return nil, err
		}

		*roleKeys = append(*roleKeys, requestKey)
		result.KeyFile = p.path(newKey.File)
		result.KeyID = newKey.ID
	}

	if err := p.signAndSaveRequest(request, protector); err != nil {
		return nil, err
	}

	result.RequestDigest = p.RequestDigest
	return result, nil
}

// checkListStaysValid rejects keys that would invalidate the published trust list. None of the
// province's credentials could be verified until the next list had reached every node.
func (p *Province) checkListStaysValid(change KeyChange, request *Request) error {
	affectsListSigning := change.Role == national.RoleList || change.ListThreshold != 0
	if p.TrustList.LastPublished() == nil || change.IsStolen || !affectsListSigning {
		return nil
	}

	err := p.TrustList.LastPublished().CheckSignersListed(&national.Province{
		Code:          p.Code,
		ListKeys:      request.ListKeys,
		ListThreshold: request.ListThreshold,
	})
	if err != nil {
		return trust.Refuse(trust.WrongSuccession,
			"trust list %d would become invalid: first publish a list signed by the remaining keys (%v)",
			p.TrustList.LastPublished().Number, err)
	}

	return nil
}

// SharesKey reports whether a and b have a key in common.
func SharesKey(a, b []national.Key) bool {
	return slices.ContainsFunc(a, func(x national.Key) bool {
		return slices.ContainsFunc(b, func(y national.Key) bool { return x.Key.Equal(y.Key) })
	})
}

// FindKeyByPrefix returns the index of the only key whose id starts with prefix. keySetName says
// where the keys come from, for error messages.
func FindKeyByPrefix(keys []national.Key, prefix, keySetName string) (int, error) {
	ids := make([]trust.KeyID, len(keys))
	for i, k := range keys {
		ids[i] = k.Key.ID()
	}

	return findKeyIDByPrefix(ids, prefix, keySetName)
}

func findKeyIDByPrefix(ids []trust.KeyID, prefix, keySetName string) (int, error) {
	if len(prefix) < minKeyPrefixLen {
		return 0, fmt.Errorf("selecting a key: id prefix %q is too short, must be at least %d digits",
			prefix, minKeyPrefixLen)
	}

	matchIndex := -1
	for i, id := range ids {
		if !strings.HasPrefix(id.String(), strings.ToLower(prefix)) {
			continue
		}

		if matchIndex >= 0 {
			return 0, fmt.Errorf("selecting a key: more than one key id begins with %s", prefix)
		}

		matchIndex = i
	}

	if matchIndex < 0 {
		shortIDs := make([]string, len(ids))
		for i, id := range ids {
			shortIDs[i] = id.Short()
		}

		return 0, trust.Refuse(trust.UnknownKey, "no key of the %s has an id that begins with %.70s; valid ids: %s",
			keySetName, prefix, strings.Join(shortIDs, ", "))
	}

	return matchIndex, nil
}

// DroppableKeyKind returns the kind of the key whose id starts with prefix: ListKey or HeadKey for
// a key of the request, or StatusKeyKind.
func (p *Province) DroppableKeyKind(prefix string) (KeyKind, error) {
	var ids []trust.KeyID
	var kinds []KeyKind
	for _, k := range p.Keys {
		if p.isInRequest(k) {
			ids = append(ids, k.ID)
			kinds = append(kinds, k.Kind)
		} else if len(prefix) >= minKeyPrefixLen && strings.HasPrefix(k.ID.String(), strings.ToLower(prefix)) &&
			slices.Contains([]KeyKind{StorageKey, SecretKey, EncryptionKey}, k.Kind) {
			return "", fmt.Errorf("this key cannot be dropped with a command; once a newer key has replaced it and no data needs it, move %s out of the key directory and run `hutong province pack`",
				p.path(k.File))
		}
	}

	for _, k := range p.TrustList.Draft.StatusKeys() {
		ids = append(ids, k.Key.ID())
		kinds = append(kinds, StatusKeyKind)
	}

	index, err := findKeyIDByPrefix(ids, prefix, "province")
	if err != nil {
		return "", err
	}

	return kinds[index], nil
}
