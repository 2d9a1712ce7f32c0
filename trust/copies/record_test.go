package copies

import (
	"errors"
	"testing"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
)

type fixedTags struct {
	credential.Tags
	claims []credential.Claim
}

func (t fixedTags) AllFields() []credential.Claim { return t.claims }

func TestTagsAreComparedWithTheRecord(t *testing.T) {
	const (
		licenceType = "11990000000000001G001"
		issuer      = "114400000000000194"
		id          = "1.2.156.3005.2." + licenceType + "." + issuer + ".A1.001.Q"
	)

	localName := identifier.LocalName(licenceType, issuer, "A1")
	for _, c := range []struct {
		licence, tag string
		values       []string
		want         error
	}{
		{identifier.Canonical(id), "证照标识", []string{id}, nil},
		{localName, "证照标识", []string{id}, ErrLicenceMismatch},
		{localName, "证照类型代码", []string{licenceType}, nil},
		{localName, "证照类型代码", []string{"11990000000000001G002"}, ErrLicenceMismatch},
		{localName, "持证主体", []string{"示例乙", "示例甲"}, nil},
		{localName, "持证主体", []string{"示例乙", "示例丙"}, ErrLicenceMismatch},
	} {
		var tags fixedTags
		for _, value := range c.values {
			tags.claims = append(tags.claims, credential.Claim{Name: c.tag, Value: value})
		}

		file := File{cred: &credential.Credential{Tags: tags}, query: &query.Query{Identifier: c.licence}}
		if err := file.CompareWithRecord([]query.Holder{{Name: "示例甲"}}, ""); !errors.Is(err, c.want) {
			t.Errorf("%s %q for %s: error = %v, want %v", c.tag, c.values, c.licence, err, c.want)
		}
	}
}
