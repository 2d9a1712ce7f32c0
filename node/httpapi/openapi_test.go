package httpapi

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

var writeOpenAPI = flag.Bool("openapi", false, "regenerate openapi.json")

const openAPIFile = "openapi.json"

// A routeDoc describes one route for openapi.json.
type routeDoc struct {
	pattern string // as in the table of routes
	zh, en  string
	query   string // space-separated parameters
	header  string // an optional request header
	media   string // space-separated media types of the body, other than the JSON of in
	in, out any    // without out and answer, the route redirects
	answer  string // space-separated media types of a response without a schema
	token   string // whose access token it needs; empty: none
}

var verifyParameters = strings.Trim(fmt.Sprint(allParameters), "[]")

var routeDocs = []routeDoc{
	{pattern: "POST /v1/verify", zh: "核验一份证照", en: "Verify one credential", query: verifyParameters,
		media: "text/plain application/dc+sd-jwt application/ofd application/pdf image/png image/jpeg image/webp application/zip message/rfc822 multipart/form-data", out: verdict.Verdict{}},
	{pattern: "POST /v1/verify/batch", zh: "核验多份证照，一行一份", en: "Verify many credentials, one per line", query: verifyParameters, media: "application/x-ndjson", out: api.LineResponse{}},
	{pattern: "POST /v1/verify/receipt", zh: "核验一份证照并签发回执", en: "Verify one credential and sign a receipt", query: verifyParameters,
		media: "text/plain application/octet-stream multipart/form-data", out: api.SignedVerdict{}},
	{pattern: "POST /v1/status-batches", zh: "提交状态变更", en: "Push changes of status", query: "wait", header: "Idempotency-Key", in: api.Events{}, out: api.Receipt{}, token: "authority"},
	{pattern: "POST /v1/crls", zh: "导入证书吊销列表", en: "Import a CRL of the authority's CA", media: "application/pkix-crl", out: api.CRLImport{}, token: "authority"},
	{pattern: "GET /v1/credentials/status", zh: "查询证照状态", en: "Look up a credential's status", query: "province handle consistency index", out: api.CredentialStatus{}},
	{pattern: "POST /v1/credentials/status", zh: "查询证照状态（可用证照标识）", en: "Look up a credential's status, by identifier too", in: api.StatusRequest{}, out: api.CredentialStatus{}, token: "authority or operator, by identifier"},
	{pattern: "POST /v1/credentials/uses", zh: "查询用证记录", en: "Look up where a credential was verified", in: api.UsesRequest{}, out: api.Uses{}, token: "authority or holder platform"},
	{pattern: "POST /v1/questions", zh: "向发证省调用证照", en: "Ask a credential's home province", in: api.Question{}, out: api.Answer{}, token: "authority or asker"},
	{pattern: "POST /v1/identity-checks", zh: "身份核验", en: "Check that a name and a number belong together", in: api.IdentityCheck{}, out: api.Answer{}, token: "authority or asker"},
	{pattern: "POST /v1/holder-codes", zh: "签发持证人授权码", en: "Issue a holder's code", in: api.HolderCodeRequest{}, out: api.HolderCode{}, token: "holder platform"},
	{pattern: "GET /v1/consents", zh: "待持证人确认的请求", en: "List the requests that wait for a holder", query: "after", out: api.Consents{}, token: "holder platform"},
	{pattern: "POST /v1/consents/{id}", zh: "提交持证人的决定", en: "Store a holder's decision", in: api.ConsentDecision{}, out: api.ConsentDecision{}, token: "holder platform"},
	{pattern: "POST /v1/objections", zh: "提出异议", en: "File an objection", header: "Idempotency-Key", in: api.Complaint{}, out: api.Objection{},
		token: "authority, asker or holder platform"},
	{pattern: "GET /v1/objections", zh: "提出和收到的异议", en: "List the objections that the caller filed or received", query: "before", out: api.ObjectionPage{},
		token: "authority, asker or holder platform"},
	{pattern: "GET /v1/objections/{id}", zh: "查看异议", en: "Read an objection", out: api.Objection{}, token: "authority, asker or holder platform"},
	{pattern: "POST /v1/objections/{id}/steps", zh: "处理异议", en: "Accept, refuse or decide an objection", in: api.Decision{}, out: api.Objection{}, token: "authority"},
	{pattern: "POST /v1/status-places", zh: "申请状态列表中的位置", en: "Assign positions in the status lists that the province publishes", in: api.PlacesRequest{}, out: api.Places{}, token: "authority"},
	{pattern: "GET /v1/feed/{province}", zh: "订阅状态变更", en: "Read a page of status changes", query: "after limit wait", out: api.Page{}, token: "any"},
	{pattern: "GET /v1/feed/{province}/file", zh: "下载签名的状态变更文件", en: "Download a signed file of status changes", query: "after", answer: api.LinesType, token: "any"},
	{pattern: "GET /v1/status-lists/{number}", zh: "读取状态列表（Token Status List）", en: "Read a Token Status List", header: "If-None-Match",
		answer: "application/statuslist+jwt application/statuslist+cwt"},
	{pattern: "GET /v1/authority", zh: "本机关的签名与复核方式", en: "How the calling authority changes statuses", out: api.AuthorityProfile{}, token: "authority"},
	{pattern: "POST /v1/credentials/history", zh: "查询证照的全部状态记录", en: "List all events about a credential", in: api.HistoryRequest{}, out: api.History{}, token: "authority"},
	{pattern: "POST /v1/status-previews", zh: "预览状态变更", en: "Check events without appending them", in: api.Events{}, out: []api.EventPreview{}, token: "authority"},
	{pattern: "GET /v1/status-progress/{position}", zh: "各省生效情况", en: "Which provinces have confirmed a log position", out: Progress{}, token: "authority"},
	{pattern: "POST /v1/status-proposals", zh: "提请复核", en: "Propose changes to a second officer", header: "Idempotency-Key", in: api.Events{}, out: api.Proposal{}, token: "authority"},
	{pattern: "GET /v1/status-proposals", zh: "复核事项列表", en: "List the authority's proposals, the newest first", out: []api.Proposal{}, token: "authority"},
	{pattern: "GET /v1/status-proposals/{id}", zh: "读取复核事项", en: "Read a proposal", out: api.Proposal{}, token: "authority"},
	{pattern: "POST /v1/status-proposals/{id}/approve", zh: "复核同意并声明", en: "Approve a proposal and append its events", out: api.Proposal{}, token: "authority"},
	{pattern: "POST /v1/status-proposals/{id}/reject", zh: "退回或撤回", en: "Reject or withdraw a proposal", out: api.Proposal{}, token: "authority"},
	{pattern: "GET /v1/subject-keys", zh: "读取主体密钥", en: "Read the province's subject keys", out: SubjectKeys{}, token: "authority or operator"},
	{pattern: "GET /v1/national-list", zh: "读取国家信任列表", en: "Read the national list", query: "sequence", header: "If-None-Match", answer: "application/json"},
	{pattern: "POST /v1/national-list", zh: "发布国家信任列表", en: "Publish a national list", media: "application/json", out: api.Adopted{}},
	{pattern: "GET /v1/trust-lists", zh: "各省信任列表的状态", en: "State of each province's trust list", out: []api.ProvinceState{}},
	{pattern: "POST /v1/trust-lists", zh: "发布省级信任列表", en: "Publish a trust list", media: "application/json", out: api.Adopted{}},
	{pattern: "GET /v1/trust-lists/{province}", zh: "读取某省信任列表", en: "Read a province's trust list", query: "digest", header: "If-None-Match", answer: "application/json"},
	{pattern: "GET /v1/trust-lists/{province}/history", zh: "某省本会话的历史签名头", en: "Earlier heads of a province's session", query: "skip", out: api.ListHistory{}},
	{pattern: "GET /v1/heads", zh: "各省最新签名头", en: "Each province's newest head", out: []api.HeadState{}},
	{pattern: "GET /v1/compaction", zh: "生成压缩声明草稿", en: "Plan a compaction of the province's log", query: "retention", answer: "application/json", token: "operator"},
	{pattern: "POST /v1/compaction", zh: "压缩状态日志", en: "Compact the province's log", media: "application/json", out: api.Adopted{}},
	{pattern: "GET /v1/node", zh: "节点状态", en: "State of this node", out: api.NodeState{}},
	{pattern: "GET /v1/federation", zh: "与各省的互通情况", en: "State of the exchange with each province", out: api.FederationState{}},
	{pattern: "GET /v1/federation/evidence", zh: "自相矛盾的证据", en: "Proofs of equivocation", answer: "application/json"},
	{pattern: "POST /v1/offline-pack", zh: "下载离线数据", en: "Download an offline pack", in: api.PackRequest{}, answer: "application/vnd.hutong.offline-pack+cbor"},
	{pattern: "GET /v1/federation/export", zh: "导出全部签名数据", en: "Export all signed data", answer: "application/jsonl", token: "operator"},
	{pattern: "POST /v1/federation/import", zh: "导入一行签名数据", en: "Import one line of an export", media: "application/json", out: api.Imported{}, token: "operator"},
	{pattern: "GET /v1/snapshot", zh: "备份", en: "Take a backup", answer: "application/vnd.hutong.backup", token: "operator"},
	{pattern: "POST /v1/snapshot-links", zh: "生成一次性备份链接", en: "Create a single-use backup link", out: BackupLink{}, token: "operator"},
	{pattern: "GET /v1/snapshot-links/{ticket}", zh: "凭链接下载备份", en: "Take a backup through a link", answer: "application/vnd.hutong.backup"},
	{pattern: "GET /v1/audit/checkpoint", zh: "审计日志的最新检查点", en: "The latest seal of the audit log", answer: "application/json", token: "operator"},
	{pattern: "GET /v1/cluster/reports", zh: "各节点运行情况", en: "Disk, deadlines, backups and use of each node", out: Reports{}, token: "operator"},
	{pattern: "GET /v1/cluster/members", zh: "集群成员", en: "The nodes of the cluster", out: api.Cluster{}, token: "operator"},
	{pattern: "POST /v1/cluster/join-tokens", zh: "签发入群令牌", en: "Create a join token", in: api.TokenRequest{}, out: api.JoinToken{}, token: "operator"},
	{pattern: "POST /v1/cluster/promote", zh: "授予成员投票权", en: "Make a member a voter", in: api.MemberChange{}, out: api.Done{}, token: "operator"},
	{pattern: "POST /v1/cluster/demote", zh: "取消成员投票权", en: "Make a member a non-voter", in: api.MemberChange{}, out: api.Done{}, token: "operator"},
	{pattern: "POST /v1/cluster/remove", zh: "移除成员", en: "Remove a member", in: api.MemberChange{}, out: api.Done{}, token: "operator"},
	{pattern: "POST /v1/cluster/move", zh: "变更成员地址", en: "Change a member's address", in: api.MemberChange{}, out: api.Done{}, token: "operator"},
	{pattern: "POST /v1/cluster/transfer-leader", zh: "移交领导权", en: "Transfer leadership", in: api.MemberChange{}, out: api.Done{}, token: "operator"},
	{pattern: "POST /v1/cluster/give-up", zh: "恢复时不再等待某省", en: "Finish a recovery without a province", in: api.GiveUp{}, out: api.Done{}, token: "operator"},
	{pattern: "GET /v1/cluster/upgrade", zh: "升级进度", en: "The progress of an upgrade", out: api.Versions{}, token: "operator"},
	{pattern: "POST /v1/cluster/upgrade", zh: "确认升级", en: "Finalize an upgrade", out: api.Versions{}, token: "operator"},
	{pattern: "POST /v1/cluster/join", zh: "加入集群", en: "Join the cluster", in: api.Join{}, out: api.Cluster{}, token: "join token"},
	{pattern: "GET /v1/session", zh: "当前登录状态", en: "Who is signed in", out: api.SessionState{}},
	{pattern: "POST /v1/session", zh: "用访问令牌或证书登录", en: "Sign in with an access token or a certificate", out: api.SessionState{}, token: "any"},
	{pattern: "GET /v1/session/challenge", zh: "签名请求的挑战值", en: "The challenge for signed requests", out: api.Challenge{}},
	{pattern: "POST /v1/session/renew", zh: "延长登录", en: "Renew the session", out: api.SessionState{}, token: "session"},
	{pattern: "POST /v1/session/end", zh: "退出登录", en: "Sign out", out: api.SessionState{}, token: "session"},
	{pattern: "GET /v1/session/oidc", zh: "转到统一身份认证", en: "Begin signing in with OpenID Connect", query: "role"},
	{pattern: "GET /v1/session/oidc/callback", zh: "从统一身份认证返回", en: "Finish signing in with OpenID Connect", query: "code state error"},
	{pattern: "GET /v1/openapi.json", zh: "本接口文档", en: "This description", answer: "application/json"},
	{pattern: "GET /livez", zh: "进程存活", en: "Liveness of the process", answer: "text/plain"},
	{pattern: "GET /readyz", zh: "是否可依赖本节点的结论", en: "Whether this node's verdicts can be relied on", query: "verbose", answer: "text/plain"},
	{pattern: "GET /metrics", zh: "指标", en: "Prometheus metrics", answer: "text/plain"},
}

// leaves returns the schemas of the types that encode as text.
func leaves() map[reflect.Type]*jsonschema.Schema {
	text := func(pattern, description string) *jsonschema.Schema {
		return &jsonschema.Schema{Type: "string", Pattern: pattern, Description: description}
	}
	hash := text("^[0-9a-f]{64}$", "SM3, 64 lower-case hexadecimal digits")
	words := func(all ...any) *jsonschema.Schema { return &jsonschema.Schema{Type: "string", Enum: all} }
	statuses := words()
	for s := range statuslog.Status(255) {
		if s.Known() || s == statuslog.StatusInDoubt {
			statuses.Enum = append(statuses.Enum, s.String())
		}
	}
	return map[reflect.Type]*jsonschema.Schema{
		reflect.TypeFor[trust.Time]():       {Type: "string", Format: "date-time", Description: "RFC 3339 in UTC, whole seconds"},
		reflect.TypeFor[trust.Province]():   text("^([1-9][0-9]{5}|[A-Z]{2,3})$", "six digits such as 310000, or a partner's letters"),
		reflect.TypeFor[trust.Digest]():     hash,
		reflect.TypeFor[trust.KeyID]():      hash,
		reflect.TypeFor[trust.Subject]():    hash,
		reflect.TypeFor[sm2sig.PublicKey](): text("", "SubjectPublicKeyInfo, DER in base64"),
		reflect.TypeFor[api.LineID]():       {Types: []string{"string", "number"}, Description: "copied from the request line"},
		reflect.TypeFor[[]byte]():           text("", "base64"),
		reflect.TypeFor[json.RawMessage]():  {},
		reflect.TypeFor[statuslog.Status](): statuses,
		reflect.TypeFor[verdict.Result]():   words(verdict.Valid, verdict.Invalid, verdict.Indeterminate, verdict.NotRead),
		reflect.TypeFor[verdict.Outcome]():  words(verdict.Skipped, verdict.Passed, verdict.Unknown, verdict.Unread, verdict.Failed),
	}
}

// schemas returns the schema of each named type. References have the form #/$defs/NAME.
func schemas(t *testing.T, roots []reflect.Type) map[string]*jsonschema.Schema {
	comments := commentsOf(t, ".", "../api", "../status/feed", "../services/questions", "../../trust/verdict")
	known := leaves()
	var named []reflect.Type
	var walk func(reflect.Type)
	walk = func(x reflect.Type) {
		if known[x] != nil {
			return
		}
		switch x.Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
			walk(x.Elem())
		case reflect.Struct:
			if slices.Contains(named, x) {
				return
			}
			named = append(named, x)
			for i := range x.NumField() {
				if x.Field(i).IsExported() && x.Field(i).Tag.Get("json") != "-" {
					walk(x.Field(i).Type)
				}
			}
		}
	}
	for _, x := range roots {
		walk(x)
	}
	all := map[string]*jsonschema.Schema{}
	for _, x := range named {
		if all[x.Name()] != nil {
			t.Fatalf("two types are called %s", x.Name())
		}
		others := leaves()
		for _, y := range named {
			if y != x {
				others[y] = &jsonschema.Schema{Ref: "#/$defs/" + y.Name()}
			}
		}
		s, err := jsonschema.ForType(x, &jsonschema.ForOptions{TypeSchemas: others})
		if err != nil {
			t.Fatal(err)
		}
		neverNull(s)
		s.Description = comments[x.Name()]
		for i := range x.NumField() {
			name, _, _ := strings.Cut(x.Field(i).Tag.Get("json"), ",")
			if p := s.Properties[name]; p != nil && comments[x.Name()+"."+x.Field(i).Name] != "" {
				p.Description = comments[x.Name()+"."+x.Field(i).Name]
			}
		}
		all[x.Name()] = s
	}
	return all
}

// neverNull removes null from all types, because absent values are omitted.
func neverNull(s *jsonschema.Schema) {
	if s == nil {
		return
	}
	s.Types = slices.DeleteFunc(s.Types, func(x string) bool { return x == "null" })
	switch len(s.Types) {
	case 0:
		s.Types = nil
	case 1:
		s.Type, s.Types = s.Types[0], nil
	}
	neverNull(s.Items)
	if s.AdditionalProperties != nil {
		neverNull(s.AdditionalProperties)
	}
	for _, p := range s.Properties {
		neverNull(p)
	}
}

// undescribed lists the files whose comments openapi.json does not repeat.
var undescribed = map[string]bool{"../api/objections.go": true, "../api/versions.go": true}

// commentsOf returns the comments of the types (Type) and fields (Type.Field) in the given directories.
func commentsOf(t *testing.T, dirs ...string) map[string]string {
	comments := map[string]string{}
	for _, dir := range dirs {
		entries, err := os.ReadDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			if !strings.HasSuffix(e.Name(), ".go") || strings.HasSuffix(e.Name(), "_test.go") || undescribed[dir+"/"+e.Name()] {
				continue
			}
			file, err := parser.ParseFile(token.NewFileSet(), dir+"/"+e.Name(), nil, parser.ParseComments)
			if err != nil {
				t.Fatal(err)
			}
			ast.Inspect(file, func(n ast.Node) bool {
				d, ok := n.(*ast.GenDecl)
				if !ok || d.Tok != token.TYPE {
					return true
				}
				for _, spec := range d.Specs {
					x := spec.(*ast.TypeSpec)
					comments[x.Name.Name] = oneLine(d.Doc)
					if form, ok := x.Type.(*ast.StructType); ok {
						for _, member := range form.Fields.List {
							for _, name := range member.Names {
								comments[x.Name.Name+"."+name.Name] = strings.TrimSpace(oneLine(member.Doc) + " " + oneLine(member.Comment))
							}
						}
					}
				}
				return false
			})
		}
	}
	return comments
}

func oneLine(g *ast.CommentGroup) string { return strings.Join(strings.Fields(g.Text()), " ") }

func refTo(v any) map[string]any {
	x := reflect.TypeOf(v)
	if x.Kind() == reflect.Slice {
		return map[string]any{"type": "array", "items": map[string]any{"$ref": "#/components/schemas/" + x.Elem().Name()}}
	}
	return map[string]any{"$ref": "#/components/schemas/" + x.Name()}
}

type object = map[string]any

// openAPI returns the description of all routes, in OpenAPI 3.1.
func openAPI(t *testing.T) []byte {
	roots := []reflect.Type{reflect.TypeFor[api.Problem]()}
	paths := sharingPaths()
	for _, r := range routeDocs {
		method, path, _ := strings.Cut(r.pattern, " ")
		id := strings.ToLower(method) + strings.NewReplacer("/v1", "", "/", "-", ".", "-", "{", "", "}", "").Replace(path)
		operation := object{"operationId": id, "summary": r.en, "x-summary-zh": r.zh, "tags": []string{tagOf(path)}}
		var parameters []object
		for _, name := range strings.Fields(r.query) {
			parameters = append(parameters, object{"name": name, "in": "query", "schema": object{"type": "string"}})
		}
		for _, m := range regexp.MustCompile(`\{(\w+)\}`).FindAllStringSubmatch(path, -1) {
			parameters = append(parameters, object{"name": m[1], "in": "path", "required": true, "schema": object{"type": "string"}})
		}
		if r.header != "" {
			parameters = append(parameters, object{"name": r.header, "in": "header", "schema": object{"type": "string"}})
		}
		if parameters != nil {
			operation["parameters"] = parameters
		}
		body := object{}
		for _, kind := range strings.Fields(r.media) {
			body[kind] = object{}
		}
		if r.in != nil {
			roots = append(roots, reflect.TypeOf(r.in))
			body["application/json"] = object{"schema": refTo(r.in)}
		}
		if r.pattern == "POST /v1/status-batches" {
			body[api.BatchType] = object{}
		}
		if len(body) > 0 {
			operation["requestBody"] = object{"content": body}
		}
		content := object{}
		switch {
		case r.out != nil:
			roots = append(roots, reflect.TypeOf(r.out))
			kind := "application/json"
			if r.pattern == "POST /v1/verify/batch" {
				kind = "application/x-ndjson"
			}
			content[kind] = object{"schema": refTo(r.out)}
		default:
			for _, kind := range strings.Fields(r.answer) {
				content[kind] = object{}
			}
		}
		operation["responses"] = r.responses(content)
		if r.token != "" {
			operation["security"] = r.security()
			if r.token != "session" && r.token != "join token" {
				operation["security"] = append(r.security(), object{"signature": []string{}}, object{"tlcp": []string{}})
			}
			operation["description"] = "访问令牌 Access token: " + r.token
		}
		if paths[path] == nil {
			paths[path] = object{}
		}
		paths[path].(object)[strings.ToLower(method)] = operation
	}
	components, err := json.Marshal(schemas(t, roots))
	if err != nil {
		t.Fatal(err)
	}
	var tags []object
	for _, tag := range openAPITags {
		tags = append(tags, object{"name": tag.en, "x-name-zh": tag.zh})
	}
	text, err := json.MarshalIndent(object{
		"openapi": "3.1.0",
		"info":    object{"title": "Hutong 互通", "version": "1", "description": "docs/reference/http-api.md explains the fields and lists the error codes."},
		"paths":   paths,
		"tags":    tags,
		"components": object{
			"schemas": json.RawMessage(bytes.ReplaceAll(components, []byte("#/$defs/"), []byte("#/components/schemas/"))),
			"securitySchemes": object{
				"token":     object{"type": "http", "scheme": "bearer"},
				"signature": object{"type": "apiKey", "in": "header", "name": "Signature", "description": "RFC 9421 with SM2, with Signature-Input and Content-Digest; see docs/formats/signed-request.md"},
				"tlcp":      object{"type": "apiKey", "in": "header", "name": api.LoginHeader, "description": "The value tlcp, together with an enrolled TLCP client certificate"},
				"session":   object{"type": "apiKey", "in": "header", "name": api.SessionHeader, "description": "SessionUser.id, together with the session cookie"},
			},
		},
	}, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	return append(text, '\n')
}

// TestOpenAPI checks that openapi.json matches the code and describes every route.
func TestOpenAPI(t *testing.T) {
	text := openAPI(t)
	if *writeOpenAPI {
		if err := os.WriteFile(openAPIFile, text, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if held, err := os.ReadFile(openAPIFile); err != nil || !bytes.Equal(held, text) {
		t.Errorf("openapi.json is out of date (%v); regenerate it: go test ./node/httpapi -run TestOpenAPI -openapi", err)
	}
	served := map[string]bool{}
	for _, r := range newHandlers(t.Context(), Config{}).routes() {
		served[r.pattern] = true
	}
	for _, r := range routeDocs {
		if !served[r.pattern] {
			t.Errorf("%s is not served", r.pattern)
		}
		delete(served, r.pattern)
	}
	for pattern := range served {
		t.Errorf("%s is not described", pattern)
	}
}

// openAPITags groups the routes. A route belongs to the first group that matches its path.
var openAPITags = []struct{ zh, en, paths string }{
	{"核验", "Verification", "^/v1/(verify|offline)"},
	{"跨省服务", "Services", "^/v1/(questions|identity|holder|consents|objections)"},
	{"现有共享接口", "GB/T 36906 and CertShare", "^/(license|CertShare|ChannelVerify)/"},
	{"证照状态", "Credential status", "^/v1/(credentials|status|feed|crls|subject|approval|proposal|authorit)"},
	{"信任列表与各省互通", "Lists and federation", "^/v1/(national|trust|heads|compaction|federation)"},
	{"登录", "Sessions", "^/v1/session"},
	{"节点与集群", "Node and cluster", ""},
}

func tagOf(path string) string {
	i := 0
	for !regexp.MustCompile(openAPITags[i].paths).MatchString(path) {
		i++
	}
	return openAPITags[i].en
}

// security returns the alternative ways to authorize a route that has a token.
func (r routeDoc) security() []object {
	token, session := object{"token": []string{}}, object{"session": []string{}}
	switch {
	case r.token == "session":
		return []object{session}
	case r.token == "any" || r.token == "join token":
		return []object{token}
	case strings.HasSuffix(r.token, "by identifier"):
		return []object{{}, token, session}
	}
	return []object{token, session}
}

// responses returns all responses of a route, given the content of a success.
func (r routeDoc) responses(content object) object {
	all := object{"default": object{"description": "RFC 9457", "content": object{"application/problem+json": object{"schema": refTo(api.Problem{})}}}}
	if len(content) == 0 {
		all["303"] = object{"description": "See Other"}
	} else {
		all["200"] = object{"description": "OK", "content": content}
	}
	if r.header == "If-None-Match" {
		all["304"] = object{"description": "Not Modified"}
	}
	if r.pattern == "GET /readyz" {
		all["503"] = object{"description": "Not ready", "content": content}
	}
	return all
}
