package authority

import (
	"crypto/rand"
	"encoding/pem"
	"path/filepath"
	"regexp"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// RequestType is the payload type of an authority's request.
const RequestType = "application/vnd.hutong.issuer-request+json"

// A Request asks a province to list an authority. It contains only public data.
type Request struct {
	Version       int               `json:"formatVersion"` // keydir.RequestVersion
	Province      trust.Province    `json:"province"`
	Authority     string            `json:"authority"` // 统一社会信用代码
	Name          string            `json:"name"`      // display name
	ID            string            `json:"id"`        // the id of the requested anchor
	CredentialKey *sm2sig.PublicKey `json:"credentialKey"`
	StatusKey     *sm2sig.PublicKey `json:"statusKey"`
}

// ReadRequest parses a request and verifies that both its keys signed it. To authenticate the
// sender, compare the digest with the authority over a separate channel.
func ReadRequest(raw []byte) (*Request, trust.Digest, error) {
	r := new(Request)
	digest, err := keydir.ReadRequest(raw, RequestType, r, func() []*sm2sig.PublicKey {
		return []*sm2sig.PublicKey{r.CredentialKey, r.StatusKey}
	})
	if err != nil {
		return nil, digest, err
	}

	return r, digest, r.validate()
}

func (r *Request) validate() error {
	if !r.Province.Valid() {
		return trust.Refuse(trust.Malformed, "request: invalid province %.20q, must be six digits such as 310000",
			r.Province)
	}

	if _, err := identifier.ParseUSCC(r.Authority); err != nil {
		return trust.Refuse(trust.Malformed, "request: authority %.40q is not a 统一社会信用代码: %v", r.Authority, err)
	}

	if err := national.CheckText("request: name", r.Name); err != nil {
		return err
	}

	if err := national.CheckText("request: authority", r.Authority); err != nil {
		return err
	}

	if !isValidAnchorID(r.ID) {
		return trust.Refuse(trust.Malformed,
			"request: invalid id %.70q, must be 1 to 64 characters from a-z, 0-9, dot and hyphen", r.ID)
	}

	return nil
}

var isValidAnchorID = regexp.MustCompile(`^[a-z0-9.-]{1,64}$`).MatchString

// signAndSave signs the request with both keys, writes it to dir and loads dir.
func (r Request) signAndSave(
	dir string,
	protector keyfile.Protector,
	credentialKey, statusKey *sm2sig.PrivateKey,
) (*Authority, error) {
	r.CredentialKey = credentialKey.Public()
	r.StatusKey = statusKey.Public()
	raw, err := keydir.SignRequest(RequestType, r, credentialKey, statusKey)
	if err != nil {
		return nil, err
	}

	if err := keydir.WriteFile(filepath.Join(dir, RequestFile), raw); err != nil {
		return nil, err
	}

	return Load(dir, protector)
}

// WriteCSR writes CSRFile, replacing any existing file.
func (a *Authority) WriteCSR() error {
	key, err := a.loadCredentialKey()
	if err != nil {
		return err
	}

	der, err := certs.MakeCSR(rand.Reader, a.Name, key)
	if err != nil {
		return err
	}

	return keydir.WriteFile(filepath.Join(a.dir, CSRFile), pem.EncodeToMemory(&pem.Block{
		Type:  "CERTIFICATE REQUEST",
		Bytes: der,
	}))
}
