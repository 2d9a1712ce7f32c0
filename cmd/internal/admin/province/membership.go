package province

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A Membership is the province's request to the coordinator, and the national list and CA
// certificate that it received in return.
type Membership struct {
	Request       Request
	RequestDigest trust.Digest       // to be compared over a separate channel
	NationalList  *national.Document // nil before ImportNationalList

	dir    string
	caCert *certs.Certificate // nil unless the province has a CA under a national root
}

// ErrNoNationalList is returned when an operation needs the national list before
// ImportNationalList.
var ErrNoNationalList = errors.New("the key directory has no national list yet; import it with `hutong province join`")

func (m *Membership) loadRequest(province trust.Province) error {
	raw, err := keydir.ReadFile(filepath.Join(m.dir, RequestFile))
	if err != nil {
		return err
	}

	request, digest, err := ReadRequest(raw)
	if err != nil {
		return fmt.Errorf("reading %s: %w", RequestFile, err)
	}

	if request.Code != province {
		return fmt.Errorf("province mismatch: %s belongs to %s, but %s belongs to %s",
			RequestFile, request.Code, stateFile, province)
	}

	m.Request = *request
	m.RequestDigest = digest
	return nil
}

// loadNationalList reads the national list and the CA certificate, if they have been imported.
func (m *Membership) loadNationalList() (err error) {
	path := filepath.Join(m.dir, NationalListFile)
	if !keydir.Exists(path) {
		return nil
	}

	if m.NationalList, err = keydir.ParseFile(path, m.readNationalList); err != nil {
		return err
	}

	return m.loadCACertificate()
}

// readNationalList reads a national list and checks that it is fully signed, has a format version that
// this program implements, and includes this province.
func (m *Membership) readNationalList(raw []byte) (*national.Document, error) {
	doc, err := national.Read(raw)
	if err != nil {
		return nil, err
	}

	if err := doc.CheckPinned(doc.Digest); err != nil { // checks only the list's own threshold
		return nil, fmt.Errorf("%w; ask the coordinator to collect all signatures with `hutong national sign` and send the national list again",
			err)
	}

	if err := doc.CheckImplemented(); err != nil {
		return nil, err
	}

	if _, ok := doc.Province(m.Request.Code); !ok {
		return nil, trust.Refuse(trust.UnknownProvince,
			"national list %d does not include province %s; ask the coordinator to admit it with `hutong national admit`, or run `hutong province move` if this is a running pilot",
			doc.Sequence, m.Request.Code)
	}

	return doc, nil
}

// checkListHasProvinceKeys rejects a national list that has none of the province's list keys or
// none of its head keys. Keys from both the request and the imported list count, because the
// request is ahead of the lists during a key change.
func (m *Membership) checkListHasProvinceKeys(doc *national.Document) error {
	entry, _ := doc.Province(m.Request.Code)
	listKeys := m.Request.ListKeys
	headKeys := m.Request.HeadKeys
	if importedEntry := m.NationalEntry(); importedEntry != nil {
		listKeys = slices.Concat(listKeys, importedEntry.ListKeys)
		headKeys = slices.Concat(headKeys, importedEntry.HeadKeys)
	}

	if !SharesKey(entry.ListKeys, listKeys) || !SharesKey(entry.HeadKeys, headKeys) {
		return trust.Refuse(trust.UnknownKey,
			"the keys in national list %d for %s do not match those in %s; was a different request admitted?",
			doc.Sequence, m.Request.Code, RequestFile)
	}

	return nil
}

// NationalEntry returns the province's entry in the national list, or nil before
// ImportNationalList.
func (m *Membership) NationalEntry() *national.Province {
	if m.NationalList == nil {
		return nil
	}

	entry, _ := m.NationalList.Province(m.Request.Code)
	return entry
}

// checkCredentialTypes rejects credential types that the national list does not grant, and types
// that look misspelt. A type of 21 characters starts with the 18-character code of the authority
// that defines it, and that code has a check digit.
func (m *Membership) checkCredentialTypes(types []string, force bool) error {
	const (
		authorityCodeLen = 18
		typeCodeLen      = 21
	)
	if force {
		return nil
	}

	for _, credType := range types {
		if entry := m.NationalEntry(); !entry.MayGrantType(credType) {
			return trust.Refuse(trust.OverClaim,
				"national list %d grants %s the types %q, not %q: every node would reject the anchor; ask the coordinator to extend the grant with `hutong national admit --type`",
				m.NationalList.Sequence, m.Request.Code, strings.Join(entry.Types, " "), credType)
		}

		if len(credType) == typeCodeLen {
			if _, err := identifier.ParseUSCC(credType[:authorityCodeLen]); err != nil {
				return trust.Refuse(trust.Malformed,
					"credential type %s looks misspelt: %v; if it is correct, add --force", credType, err)
			}
		}
	}

	return nil
}

// errKeyOffline is returned when a key of the request is not in the key directory.
var errKeyOffline = errors.New("put the key file back to run this command")

// openRequestKeys opens all keys of request. It returns errKeyOffline if one is missing.
func (m *Membership) openRequestKeys(request Request, protector keyfile.Protector) ([]*sm2sig.PrivateKey, error) {
	keysDir := filepath.Join(m.dir, "keys")
	keysByID := map[trust.KeyID]*sm2sig.PrivateKey{}
	for _, pattern := range []string{"list-*.pem", "head*.pem", "ca.pem"} {
		names, err := fs.Glob(os.DirFS(keysDir), pattern)
		if err != nil {
			return nil, err
		}

		for _, name := range names {
			key, err := keyfile.LoadSM2(filepath.Join(keysDir, name), protector)
			if err != nil {
				return nil, err
			}

			keysByID[key.Public().ID()] = key
		}
	}

	var signingKeys []*sm2sig.PrivateKey
	for _, publicKey := range request.publicKeys() {
		if keysByID[publicKey.ID()] == nil {
			return nil, fmt.Errorf("signing the request: the file of key %s is missing from %s; %w",
				publicKey.ID().Short(), keysDir, errKeyOffline)
		}

		signingKeys = append(signingKeys, keysByID[publicKey.ID()])
	}

	return signingKeys, nil
}

// signAndSaveRequest signs request with all its keys, and writes it. If a key is missing, it
// changes nothing and returns errKeyOffline.
func (m *Membership) signAndSaveRequest(request Request, protector keyfile.Protector) error {
	signingKeys, err := m.openRequestKeys(request, protector)
	if err != nil {
		return err
	}

	raw, err := keydir.SignRequest(RequestType, request, signingKeys...)
	if err != nil {
		return err
	}

	parsedRequest, digest, err := ReadRequest(raw)
	if err != nil {
		return err
	}

	m.Request = *parsedRequest
	m.RequestDigest = digest
	return keydir.WriteFile(filepath.Join(m.dir, RequestFile), raw)
}

// saveNationalList stores the national list and the CA certificate, if the province has one.
func (m *Membership) saveNationalList(doc *national.Document) error {
	m.NationalList = doc
	if err := m.loadCACertificate(); err != nil {
		return err
	}

	if m.caCert != nil { // for the authorities' own software
		if err := keydir.WriteCertificate(filepath.Join(m.dir, caCertFile), m.caCert.Raw); err != nil {
			return err
		}
	}

	return keydir.WriteFile(filepath.Join(m.dir, NationalListFile), doc.Raw)
}

// listQuorum returns the province's list keys according to the imported national list.
func (m *Membership) listQuorum() (signing.Quorum, error) {
	entry := m.NationalEntry()
	if entry == nil {
		return signing.Quorum{}, ErrNoNationalList
	}

	return signing.Quorum{
		Keys:      entry.ListKeys,
		Threshold: entry.ListThreshold,
		Description: fmt.Sprintf("a list key of %s in national list %d, the newest in this directory; import the list that names the key with `hutong province join`",
			entry.Code, m.NationalList.Sequence),
	}, nil
}

// issueAuthorityCertificate issues an authority's end-entity certificate under the province's CA.
// The certificate's lifetime is counted from now, even if its validity starts earlier.
func (m *Membership) issueAuthorityCertificate(
	request *authority.Request,
	roles []list.Role,
	protector keyfile.Protector,
	validFrom, now trust.Time,
) ([]byte, error) {
	caKey, err := keyfile.LoadSM2(filepath.Join(m.dir, caKeyFile), protector)
	if err != nil {
		return nil, err
	}

	template := certs.Template{
		CommonName:       request.Name,
		Organization:     request.Name,
		OrganizationCode: request.Authority,
		NotBefore:        validFrom.Add(-certBackdate),
		NotAfter:         now.Add(certLifetimeYears * year),
	}
	if slices.Contains(roles, list.RoleTimestamp) {
		template.ExtendedKeyUsage = []string{certs.Timestamping}
		if len(roles) > 1 {
			template.ExtendedKeyUsage = append(template.ExtendedKeyUsage, certs.DocumentSigning)
		}
	}

	return certs.Issue(rand.Reader, template, request.CredentialKey, m.caCert, caKey)
}
