package licenseapp

import (
	"cmp"
	"encoding/json"
	"maps"
	"strings"

	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
)

// A record is a licence as the library has it.
type record struct {
	Code       string `json:"license_code"`
	Item       string `json:"license_item_code"`
	Status     string `json:"license_status"`
	Title      string `json:"name"`
	Number     string `json:"id_code"`
	Issuer     string `json:"issue_org_code"`
	IssuerName string `json:"issue_org_name"`
	Issued     string `json:"issue_date"`
	From       string `json:"begin_date"`
	Until      string `json:"expiry_date"`
	Fields     string `json:"data_fields"` // JSON

	// Several holders are joined by commas.
	HolderNames   string `json:"holder_name"`
	HolderTypes   string `json:"holder_identity_type"`
	HolderNumbers string `json:"holder_identity_num"`
}

// licence translates a record. It has an identifier only if the record's fields state one.
func (a *Adapter) licence(r record) (l adapter.Licence, err error) {
	l = adapter.Licence{
		LocalNumber: strings.TrimSpace(r.Code),
		Type:        a.cfg.Types[r.Item],
		Authority:   cmp.Or(a.cfg.Authorities[r.Issuer], r.Issuer),
	}
	if l.Type == "" || l.LocalNumber == "" {
		return l, unusable("license_code, license_item_code")
	}

	if _, err := identifier.ParseUSCC(l.Authority); err != nil { // no status could be found under it
		return l, unusable("issue_org_code")
	}

	if l.Fields, err = r.fields(); err != nil {
		return l, err
	}

	if l.Holders, err = r.holders(); err != nil {
		return l, err
	}

	l.Identifier = l.Fields[dialect.FieldIdentifier]
	l.Status = r.status()
	return l, l.Check()
}

// fields reads data_fields, which is an object or a list of {name, value}. Unreadable fields could
// hide the identifier, so they fail.
func (r *record) fields() (map[string]string, error) {
	var list []struct {
		Name  string
		Value json.RawMessage
	}
	text := []byte(cmp.Or(strings.TrimSpace(r.Fields), "{}"))
	if json.Unmarshal(text, &list) == nil {
		var members []string
		for _, f := range list {
			name, _ := json.Marshal(f.Name) // a string
			members = append(members, string(name)+":"+cmp.Or(string(f.Value), "null"))
		}

		text = []byte("{" + strings.Join(members, ",") + "}")
	}

	var reader dialect.Reader
	fields := reader.Fields(string(text))
	if reader.Err != nil {
		return nil, unusable("data_fields")
	}

	day := func(text string) string { return strings.TrimSuffix(text, " 00:00:00") }
	own := map[string]string{
		dialect.FieldTitle:                r.Title,
		dialect.FieldNumber:               r.Number,
		"certificateIssuingAuthorityName": r.IssuerName,
		"certificateIssuedDate":           day(r.Issued),
		"certificateEffectiveDate":        day(r.From),
		"certificateExpiringDate":         day(r.Until),
	}
	maps.DeleteFunc(own, func(_, value string) bool { return value == "" })
	maps.Copy(fields, own)
	return fields, nil
}

// numberTypes translates the library's types of a holder's number into those of GB/T 36903.
var numberTypes = map[string]string{"10": "111", "49": "001"}

func (r *record) holders() (all []query.Holder, _ error) {
	split := func(text string) []string { return strings.Split(strings.ReplaceAll(text, "，", ","), ",") }
	names := split(r.HolderNames)
	types := split(r.HolderTypes)
	numbers := split(r.HolderNumbers)
	if len(numbers) == 1 {
		names = []string{r.HolderNames} // a company's name may have a comma
	}

	if len(names) != len(numbers) || (len(types) != len(numbers) && len(types) != 1) {
		return nil, unusable("holder_name, holder_identity_type, holder_identity_num")
	}

	for i := range numbers {
		kind := strings.TrimSpace(types[min(i, len(types)-1)])
		all = append(all, query.Holder{
			Name:       strings.TrimSpace(names[i]),
			Number:     strings.TrimSpace(numbers[i]),
			NumberType: cmp.Or(numberTypes[kind], kind),
		})
	}

	return all, nil
}

// status translates the library's status. The node applies the dates.
func (r *record) status() string {
	switch r.Status {
	case "ISSUED":
		return query.StatusActive
	case "ABOLISHED":
		return query.StatusRevoked
	case "DRAFT", "REGISTERED":
		return query.StatusNotYetValid
	}

	return query.StatusUnknown
}
