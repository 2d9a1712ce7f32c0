package sharing

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"strings"

	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/query"
)

var nationalOperations = map[string]operationEntry{
	"query":          {otherEndpoint, handleSearch},
	"queryinfo":      {otherEndpoint, handleQueryInfo},
	"downloadfile":   {otherEndpoint, handleDownloadFile},
	"getdownloadurl": {otherEndpoint, handleGetDownloadURL},
	"verifyinfo": {
		statusEndpoint,
		func(x *exchange) (any, error) { return compareFields(x, "certificateData", "") },
	},
	"verifyfile": {statusEndpoint, func(x *exchange) (any, error) { return verifyFile(x, "certificate") }},
}

func handleSearch(x *exchange) (any, error) {
	x.refuseBlankHolder(x.unreadMembers)

	q := x.readQuery(query.OpSearch)
	q.Holder = query.Holder{
		Name:       x.takeText("certificateHolder"),
		Number:     x.takeRequired(dialect.FieldHolderNumber),
		NumberType: x.takeText(dialect.FieldHolderType),
	}
	q.Type = x.takeRequired(dialect.FieldTypeCode)
	return x.searchByHolder(q, func(_ trust.Province, found []query.SearchResult) (any, error) {
		return listIdentifiers(x, found)
	})
}

func listIdentifiers(x *exchange, found []query.SearchResult) (any, error) {
	if len(found) == 0 {
		return nil, refuse(query.NotFound, "")
	}

	var items []dialect.Object
	for _, f := range found {
		items = append(items, dialect.Object{dialect.FieldIdentifier: f.Identifier, dialect.FieldTitle: f.Name})
	}

	if x.cfg.Settings.Query == "object" {
		return items[0], nil
	}

	return items, nil
}

// handleQueryInfo returns the fields under the names by which the client asked for them.
func handleQueryInfo(x *exchange) (any, error) {
	q := x.readQuery(query.OpInfo)
	q.Purpose = x.purposeOrDefault(q) // GB/T 36906 has no member for it here
	q.Identifier = x.takeRequired(dialect.FieldIdentifier)
	requestedNames := x.reader.Texts(x.takeMember("metadataRange"))
	for _, name := range requestedNames {
		q.Wanted = append(q.Wanted, dialect.LongName(name))
	}

	answer, err := x.askInForce(q)
	if err != nil {
		return nil, err
	}

	fields := map[string]string{}
	if len(requestedNames) == 0 {
		maps.Copy(fields, answer.Fields)
	}

	for i, name := range requestedNames {
		if value, ok := answer.Fields[q.Wanted[i]]; ok {
			fields[name] = value
		}
	}

	text, err := json.Marshal(fields)
	return dialect.Object{"certificateData": string(text)}, err
}

// readCopyQuery reads all members of a file request except the identifier. expiryMember is the name
// of the member that holds the copy's expiry.
func readCopyQuery(x *exchange, expiryMember string) query.Query {
	q := x.readQuery(query.OpCopy)
	q.Until = x.reader.Expiry(x.takeMember(expiryMember))
	q.Format = cmp.Or(strings.ToLower(x.takeText("fileType")), "ofd")
	if q.Format != "ofd" && q.Format != "pdf" {
		x.reader.Err = errors.New("fileType: must be ofd or pdf, because an image has no seal")
	}

	return q
}

// handleDownloadFile serves both dialects.
func handleDownloadFile(x *exchange) (any, error) {
	q := readCopyQuery(x, "certificateCopyExpiringTime")
	q.Identifier = x.takeRequired(dialect.FieldIdentifier)
	a, err := x.askInForce(q)
	return x.contentResponse(q.Identifier, "base64", a.File), err
}

func handleGetDownloadURL(x *exchange) (any, error) {
	q := readCopyQuery(x, "certificateCopyExpiringTime")
	q.Identifier = x.takeRequired(dialect.FieldIdentifier)
	return x.newLinkIfInForce(q)
}

func (e *exchange) contentResponse(id, contentType string, content any) dialect.Object {
	idMember := dialect.FieldIdentifier
	if e.dialect == dialect.CertShare {
		idMember = "certIdentifier"
	}

	return dialect.Object{idMember: id, "contentType": contentType, "content": content}
}
