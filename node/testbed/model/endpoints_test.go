package model_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/verdict"
)

// answerWithin is how long a client waits at an endpoint. An endpoint without a response has said
// "unknown".
const answerWithin = 300 * time.Millisecond

// An endpoint is one way to learn whether a credential is in force.
type endpoint struct {
	name         string
	routes       []string // as the product declares them; each visit takes one
	scope        model.Scope
	source       source
	neverInvalid bool
	at           site
	serves       func(*member, *licence) bool // nil: every node, about every licence
	ask          func(*visit)
}

// A source says whose state an endpoint reads.
type source int

const (
	ownState  source = iota // the node's current state
	homeState               // that of a node of the licence's province
)

// A site says who has an endpoint.
type site int

const (
	nodesOnly site = iota
	everywhere
	mirrorsOnly
)

func (s site) has(n *member) bool { return s == everywhere || (s == mirrorsOnly) == (n.mirror != nil) }

var endpoints = []*endpoint{
	{name: "verify", routes: []string{"POST /v1/verify"}, scope: model.ScopeVerdict, at: everywhere, ask: askVerify},
	{
		name:   "batch",
		routes: []string{"POST /v1/verify/batch"},
		scope:  model.ScopeVerdict,
		serves: hasCodes,
		at:     everywhere,
		ask:    askBatch,
	},
	{
		name:   "status lookup",
		routes: []string{"GET /v1/credentials/status", "POST /v1/credentials/status"},
		at:     everywhere,
		ask:    askStatus,
	},
	{name: "receipt", routes: []string{"POST /v1/verify/receipt"}, scope: model.ScopeVerdict, ask: askReceipt},
	{
		name:   "verify, with a holder",
		routes: []string{"POST /v1/verify"},
		scope:  model.ScopeVerdict,
		serves: always,
		at:     everywhere,
		ask:    askDemand,
	},
	{
		name:   "page",
		routes: []string{"POST /v1/verify/pages/{number}"},
		scope:  model.ScopeVerdict,
		at:     everywhere,
		ask:    askPage,
	},
	{
		name:   "verifyfile",
		routes: []string{"verifyfile", "/certshare/verifyfile"},
		scope:  model.ScopeVerdict,
		ask:    askVerifyFile,
	},
	{
		name:   "verifyinfo",
		routes: []string{"verifyinfo", "/certshare/verifycertinfo"},
		source: homeState,
		serves: isStored,
		ask:    askVerifyInfo,
	},
	{
		name:   "queries",
		routes: []string{"POST /v1/queries"},
		source: homeState,
		serves: isStored,
		at:     everywhere,
		ask:    askQuery,
	},
	{
		name:   "live code",
		routes: []string{"POST /v1/verify", "POST /v1/verify/receipt"},
		source: homeState,
		serves: isStored,
		at:     everywhere,
		ask:    askCode,
	},
	{
		name:   "live code, old clients",
		routes: []string{"/certshare/querycertinfobyqrcode", "/certshare/getdatebyqrcode", "verifyqrcode.do"},
		source: homeState,
		serves: isStored,
		ask:    askByQRCode,
	},
	{
		name:         "identity check",
		routes:       []string{"POST /v1/identity-checks"},
		source:       homeState,
		neverInvalid: true,
		serves:       isStored,
		at:           everywhere,
		ask:          askIdentity,
	},
	{name: "history", routes: []string{"POST /v1/credentials/history"}, serves: isInConsole, ask: askHistory},
	{name: "own files", routes: []string{"POST /v1/authority/ranges"}, serves: isFileAtHome, ask: askRanges},
	{
		name:   "history of a file",
		routes: []string{"POST /v1/credentials/history"},
		scope:  model.ScopeVerdict,
		serves: hasOfficer,
		ask:    askFileHistory,
	},
	{
		name:   "history by ranges",
		routes: []string{"POST /v1/credentials/history"},
		serves: isFileAtHome,
		ask:    askFileStatus,
	},
	{name: "own batches", routes: []string{"GET /v1/authority/batches"}, serves: isAtHome, ask: askOwnBatches},
	{name: "feed", routes: []string{"GET /v1/feed/{province}"}, at: everywhere, ask: askFeed},
	{
		name:   "mirror's folder",
		routes: []string{folderRoute},
		scope:  model.ScopeVerdict,
		at:     mirrorsOnly,
		ask:    askFolder,
	},
}

// cheapEndpoints need one signature check at most.
var cheapEndpoints = endpoints[:3]

func always(*member, *licence) bool           { return true }
func hasCodes(_ *member, l *licence) bool     { return l.hasCodes() }
func isFileAtHome(n *member, l *licence) bool { return isAtHome(n, l) && l.truth.IsFile }
func isStored(_ *member, l *licence) bool     { return l.identifier != "" }
func isAtHome(n *member, l *licence) bool     { return n.home == l.home() }
func isInConsole(n *member, l *licence) bool  { return isAtHome(n, l) && !l.truth.IsFile }

// hasOfficer reports whether the issuer can sign in at n. One that is not enrolled has no token.
func hasOfficer(n *member, l *licence) bool { return isAtHome(n, l) && l.authority().Token != "" }

// A visit is one query at one endpoint, and its answer.
type visit struct {
	*world
	model.Statement
	endpoint *endpoint
	node     *member
	licence  *licence
	route    string
	turn     int // selects a form or a variant of the query

	form    string // empty unless the endpoint is shown one
	detail  string
	inDoubt bool // the status lookup has found a void event
	excused bool // the endpoint cannot answer this query even if all is healed

	responded   bool  // the endpoint has given a verdict or a status, even an undecided one
	listsDoubts bool  // the feed with only=doubts was compared, and was not empty
	failure     error // the endpoint has contradicted itself
}

// askAndCheck asks the endpoints about l at every running node, and checks the answers against the model. A
// node may make progress between two answers, so endpoints contradict each other only if they do so
// twice.
func (w *world) askAndCheck(l *licence, endpoints []*endpoint) []*visit {
	turn := w.drawNumber("turn", 720)
	for again := false; ; again = true {
		all := w.visitAll(l, endpoints, turn)
		contradiction := false
		for _, n := range running(w.verifiers()) {
			var statements []model.Statement
			visits := filter(all, func(v *visit) bool { return v.node == n })
			for _, v := range visits {
				if v.failure != nil {
					w.failf("at %s: %v", n.name, v.failure)
				}

				w.outcomes.add("endpoints", v.endpoint.name, v.Answer.String())
				if n.mirror != nil {
					w.outcomes.add("endpoints of mirrors", v.endpoint.name, v.Answer.String())
				}

				w.outcomes.add("routes of endpoints", v.endpoint.name+": "+v.route, v.Answer.String())
				if l.truth.IsFile {
					w.outcomes.add("endpoints, about a PDF", v.endpoint.name, v.Answer.String())
				}

				for _, c := range v.cases() {
					w.outcomes.add("cases", c, v.Answer.String())
				}

				statements = append(statements, v.Statement)
				if kind := l.truth.Outsider; kind != 0 {
					w.outcomes.add("outsiders", outsiders[kind], v.Answer.String())
				}
			}

			err := w.truth.Check(n.truth, l.truth, statements, int64(now()))
			if found := model.CheckContradiction(statements); found != nil && again {
				err = cmp.Or(err, found)
			} else if found != nil {
				contradiction = true
			}

			if err != nil {
				w.failf("about %s, at %s: %v\n%v", l, n.name, err, visits)
			}
		}

		if !contradiction {
			return all
		}
	}
}

// visitAll asks all endpoints at the same time.
func (w *world) visitAll(l *licence, endpoints []*endpoint, turn int) (all []*visit) {
	synctest.Wait()
	var group sync.WaitGroup
	for i, n := range running(w.verifiers()) {
		for j, d := range endpoints {
			isUnsupported := d.serves != nil && !d.serves(n, l)
			if !d.at.has(n) || (!l.isEnrolled() && d.scope == model.ScopeStatus) || isUnsupported {
				continue
			}

			v := &visit{world: w, endpoint: d, node: n, licence: l, turn: turn + i + j}
			v.route = d.routes[v.turn/3%len(d.routes)]
			v.Statement = model.Statement{
				Endpoint: d.name,
				Scope:    d.scope,
				Answer:   model.Unknown,
				IsLive:   d.source == ownState || (d.source == homeState && isAtHome(n, l) && n.mirror == nil),
			}
			all = append(all, v)
			group.Go(func() { d.ask(v) })
		}
	}

	group.Wait()
	return all
}

// cases returns the names under which the answer is counted.
func (v *visit) cases() (names []string) {
	l := v.licence
	var end int64
	var renewed bool
	for _, e := range filter(l.events, func(e loggedEvent) bool {
		return e.fact.Status == "valid" && e.fact.Expires != 0
	}) {
		end, renewed = e.fact.Expires, end != 0 && end < int64(now()) && e.fact.Expires > end
	}

	for name, applies := range map[string]bool{
		v.form:                        v.form != "",
		"another holder":              v.WrongRequirement,
		"an old version":              l.higher != nil,
		"a version without events":    l.lower != nil && l.drafts == 0 && !v.NoIdentifier,
		"a new version":               l.lower != nil,
		"a file that shows a licence": l.shows != nil,
		"an end that has passed":      end != 0 && end < int64(now()),
		"a renewal":                   renewed,
		"a shared certificate":        l.anchor.twin != nil,
		"a stolen shared key":         l.anchor.twin != nil && l.anchor.stolen,
		"a second CA":                 l.anchor.otherCA,
		"a feed with doubts":          v.listsDoubts,
	} {
		if applies {
			names = append(names, name)
		}
	}

	return names
}

func (v *visit) String() string {
	return fmt.Sprintf("\t%s at %s says %s (%s)\n", v.Endpoint, v.node.name, v.Answer, v.detail)
}

// send sends a request to the visit's route, unless it names another.
func (v *visit) send(q request, out any) response {
	q.within = answerWithin
	if q.route == "" {
		q.route = v.route
	}

	r := v.call(v.node, q, out)
	if !r.ok() {
		v.detail += " " + r.String() + " " + r.problem.Detail
	}

	return r
}

func (v *visit) chooseForm(forms []form) form {
	f := forms[v.turn%len(forms)]
	v.form = f.format
	v.detail = f.format
	switch f.format {
	case qrcode.FormatHT1:
		v.NoIdentifier = true
	case extendedPDF, pdfStranger:
		v.Scope = model.ScopeExtended
	default:
		v.Scope = model.ScopeSealed
	}

	return f
}

// claimsFresh records that the endpoint has called its data fresh.
func (v *visit) claimsFresh() { v.AsOf = int64(now()) - maxHeadAge - 1 }

// A judgement is the part of a verdict that the model reads.
type judgement struct {
	Result      string
	Reasons     []struct{ Code string }
	EvaluatedAt trust.Time
	Evidence    struct{ Head *struct{ AgeSeconds int64 } }
}

var results = map[string]model.Answer{"valid": model.Valid, "invalid": model.Invalid}

func (v *visit) recordJudgement(j judgement) {
	v.responded = j.Result != ""
	if a, ok := results[j.Result]; ok {
		v.Answer = a
	}

	if v.Answer == model.Valid {
		v.claimsFresh()
	}

	if h := j.Evidence.Head; h != nil {
		v.AsOf = max(v.AsOf, int64(j.EvaluatedAt)-h.AgeSeconds)
	}

	v.detail += fmt.Sprint(" ", j.Reasons)
}

func (v *visit) recordVerdict(in *verdict.Verdict) {
	var j judgement
	check(json.Unmarshal(must(json.Marshal(in)), &j))
	v.recordJudgement(j)
}

// recordStatus records a status of the log or of a query. The empty status means that the log has no
// event.
func (v *visit) recordStatus(status string, fresh bool) {
	v.responded = true
	v.detail += " " + status
	if a := answerOf(status); a == model.Invalid {
		v.Answer = a
	} else if a == model.Valid && fresh {
		v.Answer = a
		v.claimsFresh()
	}
}

func answerOf(status string) model.Answer {
	switch status {
	case "", "valid", "active":
		return model.Valid
	case "unknown", "in-doubt", "transferred", "other":
		return model.Unknown
	}

	return model.Invalid
}

// applyExpiry returns "expired" for a valid status whose end has passed. The endpoints that hand out
// events leave that comparison to their reader.
func applyExpiry(status string, end trust.Time) string {
	if status == "valid" && !end.IsZero() && end < now() {
		return "expired"
	}

	return status
}

func askVerify(v *visit) {
	var j judgement
	if v.send(request{body: v.chooseForm(v.licence.forms).data, mediaType: "application/octet-stream"}, &j).ok() {
		v.recordJudgement(j)
	}
}

func askPage(v *visit) {
	var out struct{ Verdict judgement }
	page := request{
		route:     "POST /v1/verify/pages/1",
		firstLine: v.turn/len(v.licence.forms)%2 == 0,
		body:      v.chooseForm(v.licence.forms).data,
		mediaType: "application/octet-stream",
	}
	if v.send(page, &out).ok() {
		v.recordJudgement(out.Verdict)
	}
}

func askBatch(v *visit) {
	var line struct{ Verdict judgement }
	lines := request{
		body:      slices.Concat(v.chooseForm(v.licence.codes()).data, []byte("\n")),
		mediaType: "text/plain",
	}
	if v.send(lines, &line).ok() {
		v.recordJudgement(line.Verdict)
	}
}

// askReceipt reads the result that is signed.
func askReceipt(v *visit) {
	var out struct {
		Verdict  judgement
		Envelope string
	}
	if v.send(request{body: v.chooseForm(v.licence.forms).data, mediaType: "application/octet-stream"}, &out).ok() {
		var envelope struct{ Payload []byte }
		var signed struct{ Result string }
		check(json.Unmarshal([]byte(out.Envelope), &envelope))
		check(json.Unmarshal(envelope.Payload, &signed))
		out.Verdict.Result = signed.Result
		v.recordJudgement(out.Verdict)
	}
}

// callSharingAPI calls an operation of a sharing interface and returns its result.
func (v *visit) callSharingAPI(national, certShare object) string {
	route := "POST /license/national/" + v.route
	data := national
	if path.IsAbs(v.route) {
		route = "POST " + v.route
		data = certShare
	}

	var out struct {
		Head struct{ Message string }
		Data struct{ Result, Message string }
	}
	v.send(request{
		route: route,
		body:  object{"head": object{"accessToken": v.node.home.requesterToken}, "data": data},
	}, &out)
	v.detail += " " + out.Head.Message + " " + out.Data.Message
	return out.Data.Result
}

func askVerifyFile(v *visit) {
	file := v.chooseForm(v.licence.forms).data
	switch v.callSharingAPI(object{"certificate": file}, object{"contentType": "base64", "content": file}) {
	case "0":
		v.recordStatus("valid", true)
	case "1", "3", "7":
		v.Answer = model.Invalid
	}
}

func askVerifyInfo(v *visit) {
	fields := string(must(json.Marshal(object{"ZZBS": v.licence.identifier})))
	certShareData := object{"certTypeCode": licenceType, "certData": fields}
	switch v.callSharingAPI(object{"certificateData": fields}, certShareData) {
	case "0":
		v.recordStatus("valid", true)
	case "1", "2", "3":
		v.Answer = model.Invalid
	}
}

func askQuery(v *visit) {
	v.detail = []string{"status", "compare", "info", "status", "copy"}[v.turn%5]
	q := object{
		"operation":  v.detail,
		"identifier": v.licence.identifier,
		"province":   v.licence.home().Code,
		"purpose":    "测试",
	}
	if v.detail == "compare" {
		q["fields"] = object{"certificateHolderName": v.licence.holder}
	}

	if v.detail == "copy" {
		q["format"] = []string{"ofd", "pdf"}[v.turn/5%2]
	}

	v.excused = v.detail == "copy" // a copy has no status, and needs a valid seal
	var a api.Answer
	v.send(request{token: v.node.home.requesterToken, body: q}, &a)
	v.detail += " " + string(a.Outcome) + " " + a.Reason
	switch {
	case a.File != nil:
		// claims only that the log has nothing against the licence, however old it is
		v.Answer = model.Valid
		v.EventsOnly = true
	case a.Status != "":
		v.recordStatus(a.Status, true)
	case a.Reason == "not-in-force":
		v.Answer = model.Invalid
	}
}

func askIdentity(v *visit) {
	var a api.Answer
	l := v.licence
	name := l.holder
	number := l.number
	if number[16]%2 == 0 { // every other holder is asked for in another spelling, which must not change the answer
		name = "\u202d" + name + "\ufe00"
		number = number[:6] + number[8:17]
	}

	v.send(request{
		token: v.node.home.requesterToken,
		body:  object{"province": l.home().Code, "name": name, "number": number, "purpose": "测试"},
	}, &a)
	v.detail += fmt.Sprint(a.Outcome, " ", a.Reason, " ", a.Match)
	switch a.Match {
	case "same":
		v.recordStatus("valid", true)
	case "different":
		v.Answer = model.Invalid
	}
}

// These choose the name of a licence that has both an identifier and a handle.
const (
	preferIdentifier = true
	preferHandle     = false
)

// requestName returns the members by which a request names the licence: its identifier, its handle or its
// signed range.
func (l *licence) requestName(byIdentifier bool) object {
	if l.truth.IsFile {
		return object{"file": l.signed}
	}

	if (byIdentifier && l.identifier != "") || !l.hasCodes() {
		return object{"identifier": l.identifier}
	}

	return object{"handle": l.handleText()}
}

func askStatus(v *visit) {
	l := v.licence
	q := request{route: fmt.Sprintf("%s?province=%s&handle=%s", v.route, l.home().Code, l.handleText())}
	if !l.hasCodes() {
		v.route = "POST /v1/credentials/status"
	}

	v.NoIdentifier = true
	if strings.HasPrefix(v.route, "POST") {
		body := v.licence.requestName(v.turn%3 != 0)
		v.NoIdentifier = body["identifier"] == nil
		body["province"] = l.home().Code
		q = request{token: v.node.home.operatorToken, body: body}
	}

	var out struct {
		Standing               string
		Overdue                []string
		Statuses, Affirmations []struct {
			Authority, Status string
			LowerVersion      int
		}
	}
	if !v.send(q, &out).ok() {
		return
	}

	status := ""
	lowerVersion := 0
	for _, s := range append(out.Statuses, out.Affirmations...) {
		if s.Authority == l.authority().Code {
			status = worseStatus(status, s.Status)
			lowerVersion = s.LowerVersion
		}
	}

	v.detail += out.Standing
	v.inDoubt = status == "in-doubt" && lowerVersion == 0
	v.recordStatus(status, out.Standing == "fresh" && !slices.Contains(out.Overdue, l.authority().Code))
}

func askRanges(v *visit) {
	var out []struct{ Statuses, Affirmations []struct{ Status string } }
	body := map[string]any{"ranges": []any{v.licence.requestName(preferHandle)["file"]}}
	v.NoIdentifier = true
	if !v.send(request{token: v.licence.authority().Token, body: body}, &out).ok() {
		return
	}

	status := ""
	for _, s := range append(out[0].Statuses, out[0].Affirmations...) {
		status = worseStatus(status, s.Status)
	}

	v.EventsOnly = true // the authority reads what it has reported itself
	v.recordStatus(status, true)
}

func askFileStatus(v *visit) {
	var out struct{ FileStatus string }
	body := map[string]any{"ranges": []any{v.licence.requestName(preferHandle)["file"]}}
	v.NoIdentifier = true
	if v.send(request{token: v.licence.authority().Token, body: body}, &out).ok() {
		v.EventsOnly = true // the authority reads what it has reported itself
		v.recordStatus(out.FileStatus, true)
	}
}

func askFileHistory(v *visit) {
	var out struct{ Verdict judgement }
	file := request{
		token:     v.licence.authority().Token,
		body:      v.chooseForm(v.licence.forms).data,
		mediaType: "application/octet-stream",
	}
	if v.send(file, &out).ok() {
		v.recordJudgement(out.Verdict)
	}
}

func askHistory(v *visit) {
	var h struct {
		Events []struct {
			Event         api.Event
			InForce, Void bool
		}
		LowerVersion int
	}
	name := v.licence.requestName(v.turn%2 == 0)
	v.NoIdentifier = name["identifier"] == nil
	if !v.send(request{token: v.licence.authority().Token, body: name}, &h).ok() {
		return
	}

	var status string
	var since, end trust.Time
	for _, e := range h.Events {
		if e.InForce && !e.Void {
			status = e.Event.Status
		}

		if !e.Void && e.Event.Status == "valid" && !e.Event.Expires.IsZero() && *e.Event.Effective >= since {
			since = *e.Event.Effective
			end = e.Event.Expires
		}

		v.excused = v.excused || e.Void
	}

	if status = applyExpiry(status, end); v.excused && (status == "" || status == "valid") {
		status = "in-doubt" // the officer sees the void event
	}

	if h.LowerVersion > 0 {
		status = "in-doubt"
	}

	v.EventsOnly = true // the authority reads what it has reported itself
	v.recordStatus(status, true)
}
