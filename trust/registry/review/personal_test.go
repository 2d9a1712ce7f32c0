package review_test

import (
	"errors"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/der"
	"github.com/hutong-project/hutong/trust/registry/review"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestCheckNoIdentityNumber(t *testing.T) {
	const number = "11010519491231002X" // the example in GB 11643
	bmpText := trusttest.Must(unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM).NewEncoder().Bytes([]byte(number)))
	const bmpStringTag = 30
	for name, test := range map[string]struct {
		element []byte
		want    error
	}{
		"in a name":              {der.IA5String("041@" + number + "@Zhang@00000001"), review.ErrIdentityNumber},
		"after a type of number": {der.IA5String("041@0" + number + "@Zhang"), review.ErrIdentityNumber},
		"in lower case":          {der.IA5String("11010519491231002x"), review.ErrIdentityNumber},
		"in full width":          {der.IA5String("１１０１０５１９４９１２３１００２Ｘ"), review.ErrIdentityNumber},
		"in a BMPString":         {der.Element(bmpStringTag, bmpText), review.ErrIdentityNumber},
		"in an extension":        {der.OctetString(der.Tagged(0, der.IA5String(number))), review.ErrIdentityNumber},
		"as a bare extension":    {der.OctetString([]byte(number)), review.ErrIdentityNumber},
		"after a credit code":    {der.IA5String("113100000024200840@" + number), review.ErrIdentityNumber},
		"with a counter":         {der.IA5String("Zhang99000019900101001701"), review.ErrIdentityNumber},
		"of 15 digits":           {der.IA5String("041@990000900101001@Zhang"), review.ErrIdentityNumber},
		"a registration number":  {der.IA5String("310115000123456"), nil},
		"a wrong check digit":    {der.IA5String("110105194912310021"), nil},
		"a credit code":          {der.IA5String("11310000002420084Y"), nil},
		"a long serial number":   {der.IA5String("77000" + number), nil},
	} {
		// The tags of the sequences are the digit 0.
		raw := der.Sequence(der.Sequence(), test.element, der.Sequence())
		cert := &certs.Certificate{Raw: raw, NotBefore: 1_800_000_000}
		if err := review.CheckNoIdentityNumber(cert); !errors.Is(err, test.want) {
			t.Errorf("%s: CheckNoIdentityNumber() = %v, want %v", name, err, test.want)
		}
	}
}

func TestDisplaySubjectMasksOnlyIdentityNumbers(t *testing.T) {
	for subject, want := range map[string]string{
		"CN=041@011010519491231002X@张三@00000001,C=CN": "CN=041@***@张三@00000001,C=CN",
		"CN=张三１１０１０５１９４９１２３１００２Ｘ":                     "CN=张三***",
		"CN=示例局@113100000024200840":                   "CN=示例局@113100000024200840",
	} {
		cert := &certs.Certificate{Raw: der.IA5String(subject), SubjectText: subject, NotBefore: 1_800_000_000}
		if got := review.DisplaySubject(cert); got != want {
			t.Errorf("DisplaySubject(%s) = %s, want %s", subject, got, want)
		}
	}
}

func TestCheckAnchorNames(t *testing.T) {
	const now = 1_800_000_000
	if err := review.CheckAnchorNames(now, "bureau", "赵六 990000199001010017"); !errors.Is(err, review.ErrPersonalName) {
		t.Errorf("CheckAnchorNames(a person) = %v, want ErrPersonalName", err)
	}

	if err := review.CheckAnchorNames(now, "11310000002420084y-0a1b2c3d", "上海市公安局"); err != nil {
		t.Errorf("CheckAnchorNames(an authority) = %v", err)
	}
}
