package httpapi_test

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/node/verify"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// TestUnreadable checks that input other than a credential gets the verdict not-read at step 1,
// with a reason.
func TestUnreadable(t *testing.T) {
	w := apitest.SharedWorld(t)
	server := w.NewServer(t)
	good, _ := apitest.Issue(t, w.SigningIssuer)
	for _, c := range []struct {
		name, body string
		want       verdict.Finding
	}{
		{"another prefix", "HX1:" + apitest.PersonalData, verdict.WrongPrefix},
		{"a code of another system", "HC1:" + good[4:], verdict.WrongPrefix},
		{"a number", apitest.PersonalData, verdict.OnlyANumber},
		{"nothing", "", verdict.NotACredential},
		{"line breaks alone", "\r\n\r\n", verdict.NotACredential},
		{"an address", "https://example.org/" + apitest.PersonalData, verdict.NotACredential},
		{"the prefix alone", "HT1:", verdict.BadCompression},
		{"not base45", "HT1:" + strings.Repeat("\u4e92", 8), verdict.BadBase45},
		{"more text than a code has", "HT1:" + strings.Repeat("0", 8<<10), verdict.TooLarge},
		{"64 KiB of text", strings.Repeat("0", route.MaxSmallBodyBytes), verdict.TooLarge},
		{"more than is taken", strings.Repeat("0", api.MaxFileBytes+verify.MaxFormOverheadBytes+1), verdict.TooLarge},
		{"cut off", good[:len(good)-3], verdict.BadCompression},
	} {
		for _, form := range []string{apitest.TextType, route.JSONMediaType} {
			body := c.body
			if form == route.JSONMediaType {
				body = string(apitest.Must[[]byte](t)(strictjson.Marshal(verdict.Request{Credential: c.body})))
			}

			answer := server.Send(apitest.Request{
				Method:      http.MethodPost,
				Path:        apitest.VerifyPath,
				ContentType: form,
				Body:        body,
			})
			if strings.Contains(answer.Body.String(), apitest.PersonalData) {
				t.Errorf("%s as %s: the answer repeats the input: %s", c.name, form, answer.Body)
			}

			var v verdict.Verdict
			apitest.ReadJSON(t, answer, &v)
			if v.Result != verdict.NotRead {
				t.Errorf("%s as %s: Result = %v, want %v", c.name, form, v.Result, verdict.NotRead)
			}

			if !v.HasFinding(c.want) {
				t.Errorf("%s as %s: Reasons = %v, want %s", c.name, form, v.Reasons, c.want)
			}

			if got := v.Outcome(verdict.StepStructure); got != verdict.Unread {
				t.Errorf("%s as %s: Outcome(verdict.StepStructure) = %v, want %v", c.name, form, got, verdict.Unread)
			}
		}
	}

	if server.Log.Len() > 0 {
		t.Errorf("bad input was logged: %s", server.Log)
	}
}

// TestBadInput: every bad request gets its status and code, repeats nothing, logs nothing and
// changes nothing.
func TestBadInput(t *testing.T) {
	w := apitest.SharedWorld(t)
	server := w.NewServer(t)
	good, handle := apitest.Issue(t, w.SigningIssuer)
	quoted := fmt.Sprintf("%q", good)
	foreign := w.OperatedIssuer.SignBatch(1, apitest.RevocationEvents(handle)...) // signed with an unlisted key
	event := `{"handle":"` + strings.Repeat("ab", 16) + `","status":"revoked"}`
	events := func(event string) string {
		return fmt.Sprintf(`{"authority":%q,"events":[%s]}`, w.OperatedIssuer.Code, event)
	}

	many := strings.TrimSuffix(strings.Repeat(event+",", statuslog.MaxEvents+1), ",")
	corruptSignature := func(raw []byte) string {
		at := bytes.Index(raw, []byte(`"sig":"`)) + len(`"sig":"`) + 20
		raw = bytes.Clone(raw)
		if raw[at] != 'A' { // it stays base64
			raw[at] = 'A'
		} else {
			raw[at] = 'B'
		}

		return string(raw)
	}

	nextNational := w.NextNational()
	nextList := w.SignList(currentList(w).List.Number+1, currentList(w).Digest, nil)
	otherList := w.SignList(currentList(w).List.Number, currentList(w).Previous, func(l *list.List) { l.NextUpdate++ })

	post := func(path, kind, body string) apitest.Request {
		return apitest.Request{Method: http.MethodPost, Path: path, ContentType: kind, Body: body}
	}

	postBatch := func(token, kind, body string) apitest.Request {
		return apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.BatchesPath,
			ContentType: kind,
			Token:       token,
			Body:        body,
		}
	}

	getStatus := func(province, handle string) apitest.Request {
		return apitest.Request{Path: "/v1/credentials/status?province=" + province + "&handle=" + handle}
	}

	for _, c := range []struct {
		name   string
		in     apitest.Request
		status int
		code   string
	}{
		{
			"unknown parameter",
			post(apitest.VerifyPath+"?"+apitest.PersonalData+"=1", apitest.TextType, good),
			400,
			"malformed",
		},
		{
			"parameter twice",
			post(apitest.VerifyPath+"?disclose=true&disclose=false", apitest.TextType, good),
			400,
			"malformed",
		},
		{
			"parameter in other letters",
			post(apitest.VerifyPath+"?AcceptStale=true", apitest.TextType, good),
			400,
			"malformed",
		},
		{"a boolean that is none", post(apitest.VerifyPath+"?acceptStale=1", apitest.TextType, good), 400, "malformed"},
		{
			"a time that is none",
			post(apitest.VerifyPath+"?validAt="+apitest.PersonalData, apitest.TextType, good),
			400,
			"malformed",
		},
		{
			"a time without a zone",
			post(apitest.VerifyPath+"?validAt=2026-01-01T00:00:00", apitest.TextType, good),
			400,
			"malformed",
		},
		{
			"a query that cannot be read",
			post(apitest.VerifyPath+"?disclose=%zz", apitest.TextType, good),
			400,
			"malformed",
		},
		{
			"parameters beside JSON",
			post(apitest.VerifyPath+"?disclose=true", route.JSONMediaType, `{"credential":`+quoted+`}`),
			400,
			"malformed",
		},

		{"no JSON", post(apitest.VerifyPath, route.JSONMediaType, ""), 400, "malformed"},
		{"JSON that is a string", post(apitest.VerifyPath, route.JSONMediaType, quoted), 400, "malformed"},
		{
			"the same member twice",
			post(apitest.VerifyPath, route.JSONMediaType, `{"credential":"HT1:","credential":`+quoted+`}`),
			400,
			"malformed",
		},
		{
			"unknown field",
			post(apitest.VerifyPath, route.JSONMediaType, `{"credential":`+quoted+`,"now":"`+apitest.PersonalData+`"}`),
			400,
			"malformed",
		},
		{
			"unknown field that is odd",
			post(apitest.VerifyPath, route.JSONMediaType, `{"credential":`+quoted+`,"`+apitest.PersonalData+`, ":1}`),
			400,
			"malformed",
		},
		{
			"member in other letters",
			post(apitest.VerifyPath, route.JSONMediaType, `{"Credential":`+quoted+`}`),
			400,
			"malformed",
		},
		{
			"a parameter in a sharing interface's answer",
			post(apitest.VerifyPath, route.JSONMediaType, `{"head":{},"data":`+quoted+`,"clerk":"n"}`),
			400,
			"malformed",
		},
		{"missing member", post(apitest.VerifyPath, route.JSONMediaType, `{"disclose":true}`), 400, "malformed"},
		{"null", post(apitest.VerifyPath, route.JSONMediaType, `{"credential":null}`), 400, "malformed"},
		{
			"null beside",
			post(apitest.VerifyPath, route.JSONMediaType, `{"credential":`+quoted+`,"validAt":null}`),
			400,
			"malformed",
		},
		{
			"a number for a text",
			post(apitest.VerifyPath, route.JSONMediaType, `{"credential":`+apitest.PersonalData+`}`),
			400,
			"malformed",
		},
		{
			"a text for a boolean",
			post(
				apitest.VerifyPath,
				route.JSONMediaType,
				`{"credential":`+quoted+`,"disclose":"`+apitest.PersonalData+`"}`,
			),
			400,
			"malformed",
		},
		{
			"a time that is none, in JSON",
			post(
				apitest.VerifyPath,
				route.JSONMediaType,
				`{"credential":`+quoted+`,"validAt":"`+apitest.PersonalData+`"}`,
			),
			400,
			"malformed",
		},
		{
			"text after the end",
			post(apitest.VerifyPath, route.JSONMediaType, `{"credential":`+quoted+`} `+apitest.PersonalData),
			400,
			"malformed",
		},
		{"two values", post(apitest.VerifyPath, route.JSONMediaType, `{"credential":`+quoted+`}{}`), 400, "malformed"},
		{
			"cut off",
			post(apitest.VerifyPath, route.JSONMediaType, `{"credential":"`+apitest.PersonalData),
			400,
			"malformed",
		},
		{"broken UTF-8", post(apitest.VerifyPath, route.JSONMediaType, "{\"credential\":\"\xff\"}"), 400, "malformed"},
		{
			"deep nesting",
			post(
				apitest.VerifyPath,
				route.JSONMediaType,
				`{"credential":`+strings.Repeat("[", 5000)+strings.Repeat("]", 5000)+`}`,
			),
			400,
			"malformed",
		},

		{"no token", postBatch("", api.BatchMediaType, string(foreign)), 401, "unauthorized"},
		{
			"an unknown token",
			postBatch("ht_"+apitest.PersonalData, api.BatchMediaType, string(foreign)),
			401,
			"unauthorized",
		},
		{
			"another authority's token, signed batch",
			postBatch(w.SigningIssuerToken, api.BatchMediaType, string(foreign)),
			403,
			"forbidden",
		},
		{
			"another authority's token, events",
			postBatch(w.SigningIssuerToken, route.JSONMediaType, events(event)),
			403,
			"forbidden",
		},
		{
			"a token without a body's media type",
			postBatch(w.OperatedIssuerToken, "", events(event)),
			415,
			"unsupported-media-type",
		},
		{
			"a batch as text",
			postBatch(w.OperatedIssuerToken, apitest.TextType, string(foreign)),
			415,
			"unsupported-media-type",
		},
		{
			"a batch over 1 MiB",
			postBatch(w.OperatedIssuerToken, api.BatchMediaType, strings.Repeat("x", 1<<20+1)),
			413,
			"too-large",
		},
		{
			"events over 1 MiB",
			postBatch(w.OperatedIssuerToken, route.JSONMediaType, events(strings.Repeat(" ", 1<<20))),
			413,
			"too-large",
		},
		{"no batch", postBatch(w.OperatedIssuerToken, api.BatchMediaType, apitest.PersonalData), 400, "malformed"},
		{"an empty batch", postBatch(w.OperatedIssuerToken, api.BatchMediaType, ""), 400, "malformed"},
		{
			"a key that nobody lists",
			postBatch(w.OperatedIssuerToken, api.BatchMediaType, string(foreign)),
			403,
			"unknown-key",
		},
		{"no events", postBatch(w.OperatedIssuerToken, route.JSONMediaType, events("")), 400, "malformed"},
		{"4,097 events", postBatch(w.OperatedIssuerToken, route.JSONMediaType, events(many)), 400, "malformed"},
		{
			"a handle of 15 bytes",
			postBatch(
				w.OperatedIssuerToken,
				route.JSONMediaType,
				events(`{"handle":"`+strings.Repeat("ab", 15)+`","status":"revoked"}`),
			),
			400,
			"malformed",
		},
		{
			"a handle that is an identifier",
			postBatch(
				w.OperatedIssuerToken,
				route.JSONMediaType,
				events(`{"handle":"`+apitest.PersonalData+`","status":"revoked"}`),
			),
			400,
			"malformed",
		},
		{
			"a subject that is an identifier",
			postBatch(
				w.OperatedIssuerToken,
				route.JSONMediaType,
				events(`{"subject":"`+apitest.PersonalData+`","status":"revoked"}`),
			),
			400,
			"malformed",
		},
		{
			"handle and subject",
			postBatch(
				w.OperatedIssuerToken,
				route.JSONMediaType,
				events(
					`{"handle":"`+strings.Repeat("ab", 16)+`","subject":"`+strings.Repeat("ab", 32)+
						`","status":"revoked"}`,
				),
			),
			400,
			"malformed",
		},
		{
			"neither handle nor subject",
			postBatch(w.OperatedIssuerToken, route.JSONMediaType, events(`{"status":"revoked"}`)),
			400,
			"malformed",
		},
		{
			"an unknown status",
			postBatch(
				w.OperatedIssuerToken,
				route.JSONMediaType,
				events(`{"handle":"`+strings.Repeat("ab", 16)+`","status":"`+apitest.PersonalData+`"}`),
			),
			400,
			"malformed",
		},
		{
			"an unknown kind",
			postBatch(
				w.OperatedIssuerToken,
				route.JSONMediaType,
				events(
					`{"kind":"`+apitest.PersonalData+`","handle":"`+strings.Repeat("ab", 16)+`","status":"revoked"}`,
				),
			),
			400,
			"malformed",
		},
		{
			"a province that is none",
			postBatch(
				w.OperatedIssuerToken,
				route.JSONMediaType,
				events(
					`{"handle":"`+strings.Repeat("ab", 16)+`","status":"transferred","successor":{"province":"`+
						apitest.PersonalData+`","subject":"`+strings.Repeat("ab", 32)+`"}}`,
				),
			),
			400,
			"malformed",
		},
		{
			"an unknown field of an event",
			postBatch(
				w.OperatedIssuerToken,
				route.JSONMediaType,
				events(
					`{"handle":"`+strings.Repeat("ab", 16)+`","status":"revoked","name":"`+apitest.PersonalData+`"}`,
				),
			),
			400,
			"malformed",
		},
		{
			"an event far in the future",
			postBatch(
				w.OperatedIssuerToken,
				route.JSONMediaType,
				events(
					`{"handle":"`+strings.Repeat("ab", 16)+`","status":"revoked","effective":"2999-01-01T00:00:00Z"}`,
				),
			),
			422,
			"from-future",
		},
		{
			"events of one that signs itself",
			postBatch(
				w.SigningIssuerToken,
				route.JSONMediaType,
				fmt.Sprintf(`{"authority":%q,"events":[%s]}`, w.SigningIssuer.Code, event),
			),
			403,
			"unknown-key",
		},

		{"a handle in the query that is short", getStatus("310000", "ab"), 400, "malformed"},
		{"an identifier in the query", getStatus("310000", apitest.PersonalData), 400, "malformed"},
		{"no handle", getStatus("310000", ""), 400, "malformed"},
		{"an identifier for a province", getStatus(apitest.PersonalData, strings.Repeat("ab", 16)), 400, "malformed"},
		{"an unknown province", getStatus("990000", strings.Repeat("ab", 16)), 404, "not-found"},
		{"the list of an unknown province", apitest.Request{Path: "/v1/trust-lists/990000"}, 404, "not-found"},
		{"the list of no province", apitest.Request{Path: "/v1/trust-lists/" + apitest.PersonalData}, 400, "malformed"},
		{"a national list that is not held", apitest.Request{Path: "/v1/national-list?sequence=77"}, 404, "not-found"},
		{
			"a national list without a number",
			apitest.Request{Path: "/v1/national-list?sequence=" + apitest.PersonalData + "x"},
			400,
			"malformed",
		},

		{
			"a national list of 2 MiB and more",
			post("/v1/national-list", route.JSONMediaType, strings.Repeat(" ", 2<<20+1)),
			413,
			"too-large",
		},
		{
			"a trust list of more than 192 MiB",
			post("/v1/trust-lists", route.JSONMediaType, strings.Repeat(" ", 192<<20+1)),
			413,
			"too-large",
		},
		{
			"a national list that is none",
			post("/v1/national-list", route.JSONMediaType, `{"payload":"`+apitest.PersonalData+`"}`),
			400,
			"malformed",
		},
		{
			"a trust list that is none",
			post("/v1/trust-lists", route.JSONMediaType, apitest.PersonalData),
			400,
			"malformed",
		},
		{
			"a trust list for a national one",
			post("/v1/national-list", route.JSONMediaType, string(nextList)),
			400,
			"malformed",
		},
		{
			"an unsigned national list, before its key proofs",
			post("/v1/national-list", route.JSONMediaType, unsignedWithBadKeyProof(nextNational)),
			403,
			"threshold-missed",
		},
		{
			"a misspelt parameter",
			apitest.Request{Path: "/v1/national-list?Sequence=" + apitest.PersonalData},
			400,
			"malformed",
		},
		{
			"a parameter with two values",
			apitest.Request{Path: "/v1/national-list?sequence=1&sequence=77"},
			400,
			"malformed",
		},
		{"a parameter that cannot be read", apitest.Request{Path: "/v1/national-list?sequence=77;"}, 400, "malformed"},
		{
			"a query beside a lookup in JSON",
			post("/v1/credentials/status?consistency=linearizable", route.JSONMediaType,
				`{"province":"310000","handle":"`+strings.Repeat("0", 32)+`"}`),
			400,
			"malformed",
		},
		{
			"a number's type without the number",
			post(apitest.VerifyPath+"?numberType=111", apitest.TextType, good),
			400,
			"malformed",
		},
		{
			"a demand on a receipt",
			post("/v1/receipts/check", route.JSONMediaType,
				`{"credential":"HR1:","holderName":"`+apitest.PersonalData+`"}`),
			400,
			"malformed",
		},
		{
			"earlier heads without a number",
			apitest.Request{Path: "/v1/trust-lists/310000/history?skip=" + apitest.PersonalData + "x"},
			400,
			"malformed",
		},
		{
			"a trust list that is not held",
			apitest.Request{Path: "/v1/trust-lists/310000?digest=" + trust.Digest{1}.String()},
			404,
			"not-found",
		},
		{
			"a national list with a flipped signature",
			post("/v1/national-list", route.JSONMediaType, corruptSignature(nextNational)),
			403,
			"threshold-missed",
		},
		{
			"a trust list with a flipped signature",
			post("/v1/trust-lists", route.JSONMediaType, corruptSignature(nextList)),
			403,
			"threshold-missed",
		},
		{
			"another trust list with the number in force",
			post("/v1/trust-lists", route.JSONMediaType, string(otherList)),
			409,
			"equivocation",
		},

		{"unknown route", apitest.Request{Path: "/v2/verify"}, 404, "not-found"},
		{"the root", apitest.Request{Path: "/"}, 404, "not-found"},
		{"no metrics configured", apitest.Request{Path: "/metrics"}, 404, "not-found"},
		{"wrong method", apitest.Request{Path: apitest.VerifyPath}, 405, "method-not-allowed"},
		{
			"wrong method on a province",
			apitest.Request{Method: http.MethodDelete, Path: "/v1/trust-lists/310000"},
			405,
			"method-not-allowed",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			before := w.RegistryState()
			server.Log.Reset()
			answer := server.Send(c.in)
			if strings.Contains(answer.Body.String(), apitest.PersonalData) {
				t.Errorf("the answer repeats the input: %s", answer.Body)
			}

			apitest.AssertProblem(t, answer.Result(), c.status, c.code)
			if server.Log.Len() > 0 {
				t.Errorf("bad input was logged: %s", server.Log)
			}

			if after := w.RegistryState(); after != before {
				t.Errorf("the registry holds %+v, want what it held: %+v", after, before)
			}
		})
	}
}

// TestWrongMethodGetsAnAllowHeader checks that a 405 lists the allowed methods.
func TestWrongMethodGetsAnAllowHeader(t *testing.T) {
	server := apitest.SharedWorld(t).NewServer(t)
	for path, want := range map[string]string{
		apitest.VerifyPath:  "POST",
		"/v1/heads":         "GET",
		"/v1/national-list": "GET, POST",
	} {
		answer := server.Send(apitest.Request{Method: http.MethodPut, Path: path})
		apitest.AssertProblem(t, answer.Result(), http.StatusMethodNotAllowed, "method-not-allowed")
		if got := answer.Header().Get("Allow"); got != want {
			t.Errorf("Allow of %s = %q, want %q", path, got, want)
		}
	}
}

func currentList(w *apitest.World) *list.Document {
	tx := w.Registry.ReadTx()
	defer tx.Close()
	return tx.View.Provinces[sample.Code].List.LoadAll().Document
}

func currentNationalSequence(w *apitest.World) uint64 {
	tx := w.Registry.ReadTx()
	defer tx.Close()
	return tx.View.National.List.Sequence
}

// unsignedWithBadKeyProof returns a national list without signatures and with a false key proof.
func unsignedWithBadKeyProof(raw []byte) string {
	l := trusttest.Must(national.Read(raw)).List
	l.Keys[0].Proof = l.Keys[1].Proof
	format := dsse.Format{PayloadType: national.PayloadType, MaxBytes: national.MaxBytes}
	return string(trusttest.Must(format.Sign(trusttest.Must(strictjson.Marshal(&l)))))
}
