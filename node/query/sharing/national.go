package sharing

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"strings"

	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust/query"
)

var nationalOperations = map[string]entry{
	"query":          {otherEndpoint, search},
	"queryinfo":      {otherEndpoint, queryInfo},
	"downloadfile":   {otherEndpoint, downloadFile},
	"getdownloadurl": {otherEndpoint, getDownloadURL},
	"verifyinfo":     {statusEndpoint, func(x *exchange) (any, error) { return compare(x, "certificateData", "") }},
	"verifyfile":     {statusEndpoint, func(x *exchange) (any, error) { return verifyFile(x, "certificate") }},
}

func search(x *exchange) (any, error) {
	x.refuseBlankHolder(x.data)

	q := x.query(query.Search)
	q.Holder = query.Holder{
		Name:       x.text("certificateHolder"),
		Number:     x.required(dialect.HolderNumber),
		NumberType: x.text(dialect.HolderType),
	}
	q.Type = x.required(dialect.TypeCode)
	a, err := x.ask(q)
	if err != nil {
		return nil, err
	}

	if len(a.Found) == 0 {
		return nil, refuse(query.NotFound, "")
	}

	var list []dialect.Object
	for _, f := range a.Found {
		list = append(list, dialect.Object{dialect.Identifier: f.Identifier, dialect.Title: f.Name})
	}

	if x.cfg.Settings.Query == "object" {
		return list[0], nil
	}

	return list, nil
}

// queryInfo returns the fields under the names by which the client asked for them.
func queryInfo(x *exchange) (any, error) {
	q := x.query(query.Info)
	q.Purpose = x.purposeOrDefault(q) // GB/T 36906 has no member for it here
	q.Identifier = x.required(dialect.Identifier)
	names := x.in.Texts(x.take("metadataRange"))
	for _, name := range names {
		q.Wanted = append(q.Wanted, dialect.LongName(name))
	}

	a, err := x.askInForce(q)
	if err != nil {
		return nil, err
	}

	fields := map[string]string{}
	if len(names) == 0 {
		maps.Copy(fields, a.Fields)
	}

	for i, name := range names {
		if value, ok := a.Fields[q.Wanted[i]]; ok {
			fields[name] = value
		}
	}

	text, err := json.Marshal(fields)
	return dialect.Object{"certificateData": string(text)}, err
}

// copyQuery reads a request for a file, except for the identifier. expiry names a member.
func copyQuery(x *exchange, expiry string) query.Query {
	q := x.query(query.Copy)
	q.Until = x.in.Expiry(x.take(expiry))
	q.Format = cmp.Or(strings.ToLower(x.text("fileType")), "ofd")
	if q.Format != "ofd" && q.Format != "pdf" {
		x.in.Err = errors.New("fileType: want ofd or pdf; a picture has no seal")
	}

	return q
}

// downloadFile serves both dialects.
func downloadFile(x *exchange) (any, error) {
	q := copyQuery(x, "certificateCopyExpiringTime")
	q.Identifier = x.required(dialect.Identifier)
	a, err := x.askInForce(q)
	return x.content(q.Identifier, "base64", a.File), err
}

func getDownloadURL(x *exchange) (any, error) {
	q := copyQuery(x, "certificateCopyExpiringTime")
	q.Identifier = x.required(dialect.Identifier)
	return x.checkedLink(q)
}

func (x *exchange) content(id, contentType string, content any) dialect.Object {
	name := dialect.Identifier
	if x.dialect == dialect.CertShare {
		name = "certIdentifier"
	}

	return dialect.Object{name: id, "contentType": contentType, "content": content}
}
