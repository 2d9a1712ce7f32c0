package authority

import (
	"crypto/rand"
	"errors"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/credential/sdjwt"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

func (a *Authority) issueSDJWT(c Claims, handle [qrcode.HandleSize]byte, key *sm2sig.PrivateKey) (string, error) {
	if c.Presentation {
		return "", errors.New("issuing an SD-JWT: only the holder can create a presentation, with a proof of the holder key")
	}
	contents := sdjwt.Contents{
		Province: a.Province, Anchor: a.ID, Type: c.Type, Authority: a.Authority, Handle: handle,
		Issued: c.Issued, NotBefore: c.NotBefore, Expires: c.Expires, Holder: c.Holder,
	}
	for _, claim := range c.Face {
		member := strictjson.Member{Name: claim.Name, Value: strictjson.Value{Kind: strictjson.String, Text: claim.Value}}
		if credential.NamesIdentifier(claim.Name) {
			contents.Open = append(contents.Open, member)
		} else {
			contents.Hidden = append(contents.Hidden, member)
		}
	}
	token, err := sdjwt.Issue(rand.Reader, contents, key)
	return string(token), err
}
