package sharing

import (
	"strings"

	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust/query"
)

// maxByHolder bounds the licences in an answer by holder. Each costs a query.
const maxByHolder = 32

// statusUnclear is the reason for withholding one licence that may have ended. It must not hide the
// holder's others.
const statusUnclear = "status-unclear"

var certShareOperations = map[string]entry{
	"/certshare/querycertinfo":             {otherEndpoint, certData(infoByIdentifier)},
	"/certshare/querycertinfobyholdercode": {otherEndpoint, certData(infoByHolder)},
	"/certshare/getdatabyholder":           {otherEndpoint, certData(infoByHolder)},
	"/certshare/querycertinfobyqrcode":     {statusEndpoint, certData(infoByQRCode)},
	"/certshare/getdatebyqrcode":           {statusEndpoint, certData(infoByQRCode)},
	"/certshare/querycertinfosbyverifytrx": {otherEndpoint, certData(infoByConsent)},
	"/certshare/downloadurl":               {otherEndpoint, encrypted(linkByIdentifier)},
	"/certshare/downloadurlsbyholdercode":  {otherEndpoint, encrypted(linksByHolder)},
	"/certshare/downloadfile":              {otherEndpoint, downloadFile},
	"/certshare/verifycertinfo": {
		statusEndpoint,
		encrypted(func(x *exchange) (any, error) { return compare(x, "certData", x.required("certTypeCode")) }),
	},
	"/certshare/verifyfile":         {statusEndpoint, encrypted(verifyContent)},
	"/certshare/getcertremarkinfo":  {otherEndpoint, encrypted(dictionary)},
	"/channelverify/begin/verify":   {otherEndpoint, encrypted(beginConsent)},
	"/channelverify/current/status": {otherEndpoint, encrypted(consentStatus)},
}

// encrypted encrypts the result of run to the client's key, if it has one.
func encrypted(run operation) operation {
	return func(x *exchange) (any, error) {
		text, own := x.cfg.Settings.ClientKeys[x.client.Name]
		if !own {
			text = x.cfg.Settings.PublicKey
		}

		data, err := run(x)
		if err != nil || text == "" {
			return data, err
		}

		key, err := text.Parse()
		if err != nil {
			return nil, err
		}

		return dialect.Encrypt(key, data)
	}
}

func certData(run operation) operation {
	return func(x *exchange) (any, error) {
		data, err := encrypted(run)(x)
		return dialect.Object{"certData": data}, err
	}
}

func infoQuery(x *exchange) query.Query {
	q := x.query(query.Info)
	x.require("useCause", q.Purpose != "")
	return q
}

func infoByIdentifier(x *exchange) (any, error) {
	id := x.required("certIdentifier")
	return info(x, infoQuery(x), id)
}

func info(x *exchange, q query.Query, id string) (any, error) {
	q.Identifier = id
	a, err := x.askInForce(q)
	return dialect.ShortNames(a.Fields), err
}

func infoByHolder(x *exchange) (any, error) {
	return byHolder(x, infoQuery(x), func(_ string, a query.Answer) (any, error) {
		return dialect.ShortNames(a.Fields), nil
	})
}

func linkByIdentifier(x *exchange) (any, error) {
	q := copyQuery(x, "expiryTime")
	q.Identifier = x.required("certIdentifier")
	return x.checkedLink(q)
}

func linksByHolder(x *exchange) (any, error) {
	q := copyQuery(x, "expiryTime")
	return byHolder(x, statusQuery(q), func(id string, _ query.Answer) (any, error) {
		q.Identifier = id
		return x.link(q)
	})
}

// byHolder asks q about each of a holder's licences, and lists an item for those in force.
func byHolder(x *exchange, q query.Query, item func(id string, a query.Answer) (any, error)) (any, error) {
	search := q
	number := x.text("certNo")
	search.Operation = query.Search
	search.HolderCode = ""
	search.Type = x.required("certTypeCode")
	search.Holder = query.Holder{Number: x.required("holderCode"), NumberType: x.required("holderTypeCode")}
	all, err := x.ask(search)
	if err != nil {
		return nil, err
	}

	if len(all.Found) > maxByHolder {
		return nil, refuse(query.NotProvided, "证照过多，请按证照标识查询 too many licences; ask by identifier")
	}

	if number != "" {
		q.Operation = query.Info
	}

	var list []any
	none := refuse(query.NotFound, "")
	for _, found := range all.Found {
		q.Identifier = found.Identifier
		a, err := x.ask(q)
		if a.Outcome == query.NotFound { // some stores list a revoked licence and then deny it
			continue
		} else if a.Reason == statusUnclear {
			none = err
			continue
		} else if err != nil {
			return nil, err
		}

		if _, barred := dialect.NotInForce[a.Status]; barred || (number != "" && a.Fields[dialect.Number] != number) {
			continue
		}

		next, err := item(q.Identifier, a)
		if err != nil {
			return nil, err
		}

		list = append(list, next)
	}

	if list == nil {
		return nil, none
	}

	return list, nil
}

func verifyContent(x *exchange) (any, error) {
	x.in.Cause(x.take("useCause"))
	if !strings.EqualFold(x.required("contentType"), "base64") {
		if err := x.check(); err != nil {
			return nil, err
		}

		return nil, refuse(query.Malformed, "contentType: want base64")
	}

	return verifyFile(x, "content")
}

func dictionary(x *exchange) (any, error) {
	x.ignore("certName")
	data := dialect.Object{"certTypeCode": x.required("certTypeCode"), "certData": dialect.Dictionary()}
	return data, x.check()
}
