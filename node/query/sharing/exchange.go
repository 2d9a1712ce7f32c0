package sharing

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/access/login"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/fields"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/sm4"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/verdict"
)

// An exchange is one request. Operations take members without checking errors; ask and verifyFile
// refuse if any was bad.
type exchange struct {
	cfg       *Config
	links     *sm4.Cipher
	r         *http.Request
	resources Resources
	dialect   dialect.Dialect

	in      dialect.Reader
	token   string
	client  Client
	data    dialect.Object // the members not yet taken
	missing string         // the first required member that was empty
}

// misspellings maps members to their names in deployed clients.
var misspellings = map[string]string{"metadataRange": "meladataRange"}

var tokenInText = regexp.MustCompile(`"accessToken"\s*:\s*"([^"]+)"`)

// open reads and authenticates the request.
func (x *exchange) open(hasFile bool) error {
	limit := int64(dialect.MaxMessage)
	if hasFile {
		if x.resources.Verify == nil {
			return refuse(query.NotProvided, "")
		}

		limit = dialect.MaxFileMessage
	}

	body, err := x.resources.ReadBody(limit)
	if _, large := errors.AsType[*http.MaxBytesError](err); large {
		return refuse(query.Malformed, fmt.Sprintf("请求过大 more than %d bytes", limit))
	} else if errors.Is(err, login.ErrBody) {
		return &refusal{codes: dialect.BadToken, detail: "请求体与签名不符 the body does not match Content-Digest"}
	} else if errors.Is(err, route.ErrStalled) {
		return errStalled
	} else if err != nil {
		return err
	}

	known := x.read(body, dialect.CharsetOf(x.r.Header))
	if own := x.cfg.Settings.ClientCharsets[x.client.Name]; own != "" && !strings.EqualFold(own, x.in.Charset) {
		known = x.read(body, own)
	}

	if x.in.Err != nil {
		return x.check()
	}

	if !known {
		return &refusal{codes: dialect.BadToken}
	}

	return nil
}

// read parses the request in an encoding, and reports whether its token is known.
func (x *exchange) read(body []byte, charset string) (known bool) {
	x.in = dialect.Reader{Charset: charset}
	if known = x.authenticate(x.parse(body)); !known && x.in.Err != nil {
		if m := tokenInText.FindSubmatch(body[:min(len(body), dialect.MaxMessage)]); m != nil {
			x.useToken(string(m[1])) // only to name the client, for its encoding and in the metric
		}
	}

	return known
}

// parse sets x.data and returns the head.
func (x *exchange) parse(body []byte) dialect.Object {
	if x.r.Method != http.MethodGet {
		x.in.Note(
			"content-type",
			!strings.HasPrefix(strings.ToLower(x.r.Header.Get("Content-Type")), "application/json"),
		)
		if x.r.Method != http.MethodPost {
			x.in.Err = errors.New("want POST")
		}

		head, data := x.in.Message(body)
		x.data = x.in.Object(data)
		return head
	}

	x.in.Note("get", true)
	x.in.Note("raw-query", utf8.RuneCountInString(x.r.URL.RawQuery) != len(x.r.URL.RawQuery))
	query, err := url.ParseQuery(x.r.URL.RawQuery)
	x.data = dialect.Object{}
	for name, values := range query {
		x.data[name] = x.in.Decode([]byte(values[0]))
		if err != nil || len(values) > 1 {
			x.in.Err = errors.New("the query is malformed or repeats a parameter")
		}
	}

	x.ignore("accessId", "accessToken", "token", "access_token")
	return nil
}

// authenticate uses the first token that is present. accessId does not identify a client:
// deployments disagree on its meaning.
func (x *exchange) authenticate(head dialect.Object) bool {
	token := x.in.Text(head["accessToken"])
	if token == "" {
		query := x.r.URL.Query()
		token = cmp.Or(query.Get("token"), query.Get("access_token"), query.Get("accessToken"))
		x.in.Note("token-in-query", token != "")
	}

	if token == "" {
		token = access.BearerToken(x.r.Header.Get("Authorization"))
		x.in.Note("token-in-header", token != "")
	}

	return token != "" && x.useToken(token)
}

func (x *exchange) useToken(token string) bool {
	client, known := x.cfg.Authenticate(token)
	if known {
		x.token = token
		x.client = client
		x.resources.Auditor.Identified(client)
	}

	return known
}

// take removes a member from the data and returns it.
func (x *exchange) take(name string) any {
	if other, ok := misspellings[name]; ok && x.data[name] == nil && x.data[other] != nil {
		x.in.Note("misspelt-member", true)
		name = other
	}

	defer delete(x.data, name)
	return x.data[name]
}

func (x *exchange) ignore(names ...string) {
	for _, name := range names {
		delete(x.data, name)
	}
}

func (x *exchange) text(name string) string { return x.in.Text(x.take(name)) }

func (x *exchange) required(name string) string {
	text := x.text(name)
	x.require(name, text != "")
	return text
}

func (x *exchange) require(name string, present bool) {
	if !present {
		x.missing = cmp.Or(x.missing, name)
	}
}

func (x *exchange) check() error {
	switch {
	case x.in.Err != nil:
		return refuse(query.Malformed, x.in.Err.Error())
	case x.missing != "":
		return &refusal{dialect.Missing, x.missing}
	}

	return nil
}

// query starts a query from the members that all operations accept.
func (x *exchange) query(op query.Operation) query.Query {
	q := query.Query{
		Operation:  op,
		Home:       trust.Province(x.text("province")),
		HolderCode: x.text("authCode"),
		Clerk:      x.text("clerk"),
		Matter:     query.Matter{Code: x.text("itemCode"), Name: x.text("itemName")},
		Case:       x.text("businessCode"),
		Purpose:    cmp.Or(x.in.Cause(x.take("certificateCopyCause")), x.in.Cause(x.take("useCause"))),
	}
	if op == query.Copy || op == query.Consent || op == query.Code {
		q.Purpose = x.purposeOrDefault(q)
	}

	return q
}

func (x *exchange) purposeOrDefault(q query.Query) string {
	return cmp.Or(q.Purpose, x.cfg.Settings.Purpose, defaultPurpose)
}

// demands completes r with the members that name a holder or a type, under any of their names. The
// dialects tolerate unknown members, so a client that adds one to a check would otherwise take the
// result for a comparison.
func (x *exchange) demands(r verdict.Request) verdict.Request {
	x.refuseBlankHolder(x.data)

	var holder query.Holder
	targets := map[fields.Field]*string{
		fields.TypeCode:     &r.Type,
		fields.HolderName:   &holder.Name,
		fields.HolderNumber: &holder.Number,
		fields.HolderType:   &r.NumberType,
	}
	for name := range x.data {
		target := targets[fields.Lookup(name)]
		if target == nil {
			continue
		}

		value := x.text(name)
		if *target = cmp.Or(*target, value); value != "" && value != *target {
			x.in.Err = errors.New("a field has two different values")
		}
	}

	if holder.Name != "" {
		r.HolderName = &holder.Name
	}

	if holder.Number != "" {
		r.HolderNumber = &holder.Number
	}

	return r
}

// refuseBlankHolder makes the request malformed if members has a blank name or number of a holder.
// Any other empty text counts as absent.
func (x *exchange) refuseBlankHolder(members dialect.Object) {
	if refusal, refused := trust.AsRefusal(dialect.CheckHolder(members)); refused {
		x.in.Err = errors.New(refusal.Detail)
	}
}

// ask asks in the client's name. It returns any outcome but "answered" as an error too.
func (x *exchange) ask(q query.Query) (query.Answer, error) {
	if err := x.check(); err != nil {
		return query.Answer{}, err
	}

	q.Authority = identifier.USCC(x.client.Authority)
	a := x.resources.Auditor.Asked(&q, func() query.Answer { return x.cfg.Sender.Ask(x.r.Context(), q) })
	switch {
	case a.Outcome == query.Answered:
		return a, nil
	case a.Reason == "not-in-force":
		return a, &refusal{codes: cmp.Or(dialect.NotInForce[a.Status], dialect.Ended)}
	case a.Reason == "" || x.cfg.Explain == nil:
		return a, refuse(a.Outcome, a.Reason)
	}

	zh, en := x.cfg.Explain(a)
	return a, refuse(a.Outcome, fmt.Sprintf("%s %s [%s]", zh, en, a.Reason))
}

// askInForce also refuses a licence that is not in force. The dialects have no member for a status,
// so a client would take it for valid.
func (x *exchange) askInForce(q query.Query) (query.Answer, error) {
	a, err := x.ask(q)
	if codes, barred := dialect.NotInForce[a.Status]; barred && err == nil {
		return a, &refusal{codes: codes}
	}

	return a, err
}
