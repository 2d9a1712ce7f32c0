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

// A licenceRecord is a licence in the store's format.
type licenceRecord struct {
	Code       string `json:"license_code"`
	ItemCode   string `json:"license_item_code"`
	Status     string `json:"license_status"`
	Title      string `json:"name"`
	Number     string `json:"id_code"`
	Issuer     string `json:"issue_org_code"`
	IssuerName string `json:"issue_org_name"`
	IssueDate  string `json:"issue_date"`
	BeginDate  string `json:"begin_date"`
	ExpiryDate string `json:"expiry_date"`
	Fields     string `json:"data_fields"` // JSON

	// Several holders are joined by commas.
	HolderNames   string `json:"holder_name"`
	HolderTypes   string `json:"holder_identity_type"`
	HolderNumbers string `json:"holder_identity_num"`
}

// toLicence converts a record. The licence has an identifier only if the record's fields contain
// one.
func (a *Adapter) toLicence(r licenceRecord) (licence adapter.Licence, err error) {
	licence = adapter.Licence{
		LocalNumber: strings.TrimSpace(r.Code),
		Type:        a.cfg.Types[r.ItemCode],
		Authority:   cmp.Or(a.cfg.Authorities[r.Issuer], r.Issuer),
	}
	if licence.Type == "" || licence.LocalNumber == "" {
		return licence, invalidFieldError("license_code, license_item_code")
	}

	// No status could be found under an invalid authority code.
	if _, err := identifier.ParseUSCC(licence.Authority); err != nil {
		return licence, invalidFieldError("issue_org_code")
	}

	if licence.Fields, err = r.parseFields(); err != nil {
		return licence, err
	}

	if licence.Holders, err = r.parseHolders(); err != nil {
		return licence, err
	}

	licence.Identifier = licence.Fields[dialect.FieldIdentifier]
	licence.Status = r.status()
	return licence, licence.Check()
}

// parseFields parses data_fields, which is an object or a list of {name, value}. Unreadable fields
// are an error, because they could hide the identifier.
func (r *licenceRecord) parseFields() (map[string]string, error) {
	var list []struct {
		Name  string
		Value json.RawMessage
	}
	text := []byte(cmp.Or(strings.TrimSpace(r.Fields), "{}"))
	if json.Unmarshal(text, &list) == nil {
		var members []string
		for _, f := range list {
			name, _ := json.Marshal(f.Name) // cannot fail for a string
			members = append(members, string(name)+":"+cmp.Or(string(f.Value), "null"))
		}

		text = []byte("{" + strings.Join(members, ",") + "}")
	}

	var reader dialect.Reader
	fields := reader.Fields(string(text))
	if reader.Err != nil {
		return nil, invalidFieldError("data_fields")
	}

	trimMidnight := func(text string) string { return strings.TrimSuffix(text, " 00:00:00") }
	standardFields := map[string]string{
		dialect.FieldTitle:                r.Title,
		dialect.FieldNumber:               r.Number,
		"certificateIssuingAuthorityName": r.IssuerName,
		"certificateIssuedDate":           trimMidnight(r.IssueDate),
		"certificateEffectiveDate":        trimMidnight(r.BeginDate),
		"certificateExpiringDate":         trimMidnight(r.ExpiryDate),
	}
	maps.DeleteFunc(standardFields, func(_, value string) bool { return value == "" })
	maps.Copy(fields, standardFields)
	return fields, nil
}

// standardNumberTypes translates the store's types of a holder's number into those of GB/T 36903.
var standardNumberTypes = map[string]string{"10": "111", "49": "001"}

func (r *licenceRecord) parseHolders() (holders []query.Holder, _ error) {
	split := func(text string) []string { return strings.Split(strings.ReplaceAll(text, "，", ","), ",") }
	names := split(r.HolderNames)
	types := split(r.HolderTypes)
	numbers := split(r.HolderNumbers)
	if len(numbers) == 1 {
		names = []string{r.HolderNames} // a company's name may have a comma
	}

	if len(names) != len(numbers) || (len(types) != len(numbers) && len(types) != 1) {
		return nil, invalidFieldError("holder_name, holder_identity_type, holder_identity_num")
	}

	for i := range numbers {
		numberType := strings.TrimSpace(types[min(i, len(types)-1)])
		holders = append(holders, query.Holder{
			Name:       strings.TrimSpace(names[i]),
			Number:     strings.TrimSpace(numbers[i]),
			NumberType: cmp.Or(standardNumberTypes[numberType], numberType),
		})
	}

	return holders, nil
}

// status translates the store's status. The node checks the validity dates itself.
func (r *licenceRecord) status() string {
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
