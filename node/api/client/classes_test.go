package client

import (
	"context"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// callsByClass says where each call goes, as docs/formats/addresses.md does. A new call needs a
// decision here.
var callsByClass = map[string]string{
	"any address, repeated": "Verify VerifyBatch CheckReceipt Status StatusAt",
	"any node, repeated": "VerifyAs VerifyBatchAs ShowPage LookupStatus UsageRecords AuthorityBatches SubjectKeys Proposals HeldChanges CRLs AuthorityProfile Preview Consents " +
		"Refusals Gaps AuthorityDetail Page List Find History FileHistory DraftAffirmation LookupRanges LookupLicences SignerReports CountryChanges CredentialTypes ListedAuthorities ListedTypes Settings " + // reads
		"PushBatch PushBatchAndWait PushEvents PushEventsOnce PushEventsAndWait PushNumberedEvents ImportCRL PublishNationalList PublishTrustList PublishFirstTrustList FetchCRLs PushHeartbeat " +
		"PushSignedHeartbeat PushSummary Propose File Decide DecideConsent PublishSettings RemoveAccess", // writes that count once
	"any node, only if unsent": "Query CheckIdentity HolderCode NewJoinToken Join ChangeMember Import",
	"the first node": "NationalDrafts NationalDraft PostNationalDraft Node Ready FetchRaw Addresses Federation Country CountryMember Members Upgrade UsageRecordsState LossReport AcknowledgeLoss " +
		"Tasks EnrolmentTasks ExpiringCertificates FirstHeartbeats Snapshot Export AuditCheckpoint ConsoleSignInCode",
}

// exportedCalls returns the names of the exported functions and methods that take a context and can
// send a request.
func exportedCalls() (names []string) {
	for _, path := range trusttest.Must(filepath.Glob("*.go")) {
		for _, d := range trusttest.Must(parser.ParseFile(token.NewFileSet(), path, nil, 0)).Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok ||
				!f.Name.IsExported() ||
				strings.HasSuffix(path, "_test.go") ||
				f.Name.Name == "RetryWhileBusy" ||
				(f.Recv == nil && strings.HasPrefix(f.Name.Name, "With")) {
				continue
			}

			if params := f.Type.Params.List; len(params) > 0 && params[0].Names[0].Name == "ctx" {
				names = append(names, f.Name.Name)
			}
		}
	}

	return names
}

// invokeByName makes the call of this name with plausible arguments.
func invokeByName(ctx context.Context, c *Client, name string) {
	functions := map[string]any{"AuditCheckpoint": AuditCheckpoint, "ConsoleSignInCode": ConsoleSignInCode}
	f := reflect.ValueOf(functions[name])
	for _, receiver := range []any{c, Feed{Client: c, Token: "token"}, ObjectionClient{Client: c, Token: "token"}} {
		if m := reflect.ValueOf(receiver).MethodByName(name); m.IsValid() {
			f = m
		}
	}

	values := []any{
		WithSigner(ctx, &api.RequestSigner{}),
		c,
		"/text",
		trust.Province("330000"),
		api.Events{Number: 1},
		verdict.Request{},
		strings.NewReader("line\n"),
		io.Discard,
	}
	var args []reflect.Value
	for in := range f.Type().Ins() {
		assignable := func(v any) bool { return reflect.TypeOf(v).AssignableTo(in) }
		arg := reflect.Zero(in)
		if in == reflect.TypeFor[any]() {
			arg = reflect.ValueOf(struct{}{})
		} else if i := slices.IndexFunc(values, assignable); i >= 0 {
			arg = reflect.ValueOf(values[i])
		}

		args = append(args, arg)
	}

	if f.Type().IsVariadic() {
		f.CallSlice(args)
	} else {
		f.Call(args)
	}
}

// TestEveryCallIsClassified observes where each exported call goes, after a lost response and after
// a refusal without effect, and compares that with the table callsByClass. By their regions, the
// client prefers the mirror, then the first node, then the second.
func TestEveryCallIsClassified(t *testing.T) {
	mirror := newFakeServer(t, api.Responder{Mirror: true, Fresh: true, Region: "330100"})
	first := newFakeServer(t, api.Responder{Fresh: true, Region: "330101"})
	second := newFakeServer(t, api.Responder{Fresh: true, Region: "330200"})
	mirror.withHandler(resetConnection)
	second.withHandler(resetConnection)
	observeCall := func(name string) (toMirror, toSecond bool) {
		c := newClientForURLs(t, Config{Region: "330100"}, MirrorPrefix+mirror.URL, first.URL, second.URL)
		defer c.Close()

		mirrorCallsBefore := mirror.callCount()
		firstRequestsBefore := first.requestCount()
		secondCallsBefore := second.callCount()
		invokeByName(t.Context(), c, name)
		if first.requestCount() == firstRequestsBefore {
			t.Errorf("%s sent nothing", name)
		}

		return mirror.callCount() > mirrorCallsBefore, second.callCount() > secondCallsBefore
	}

	for _, name := range exportedCalls() {
		first.withHandler(resetConnection)
		toMirror, repeated := observeCall(name)
		first.withHandler(refuseWith(503, "no-leader"))
		_, failedOver := observeCall(name)

		// The key is {toMirror, repeated, failedOver}.
		class := map[[3]bool]string{
			{true, true, true}:    "any address, repeated",
			{false, true, true}:   "any node, repeated",
			{false, false, true}:  "any node, only if unsent",
			{false, false, false}: "the first node",
		}[[3]bool{toMirror, repeated, failedOver}]
		if !slices.Contains(strings.Fields(callsByClass[class]), name) {
			t.Errorf("%s behaves as %q, and callsByClass does not list it there", name, class)
		}
	}

	if mirror.tokenCount != 0 {
		t.Errorf("the mirror got %d tokens", mirror.tokenCount)
	}
}
