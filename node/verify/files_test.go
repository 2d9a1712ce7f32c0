package verify_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/verify"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/trusttest/costly"
	"github.com/hutong-project/hutong/trust/verdict"
)

// smallOFD returns a file with one signature list and 100 XML elements in each signature.
func smallOFD(t *testing.T) []byte { return costly.OFD(t, 1, 100) }

// TestCodesDoNotWaitForFiles checks that codes are verified while all slots for files are in use
// and another file waits.
func TestCodesDoNotWaitForFiles(t *testing.T) {
	w := apitest.SharedWorld(t)
	server := w.NewServer(t)
	for range verify.MaxFiles {
		if err := (*server.VerifyHandler.Parts().FileQueue).Acquire(t.Context(), netip.Prefix{}); err != nil {
			t.Fatal(err)
		}
	}

	file := string(smallOFD(t))
	waiting := make(chan *httptest.ResponseRecorder, 1)
	go func() {
		waiting <- server.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.VerifyPath,
			ContentType: formats.OFDType,
			Body:        file,
		})
	}()

	good, _ := apitest.Issue(t, w.SigningIssuer)
	var v verdict.Verdict
	apitest.ReadJSON(t, server.Send(apitest.Request{
		Method:      http.MethodPost,
		Path:        apitest.VerifyPath,
		ContentType: formats.TextType,
		Body:        good,
	}), &v)
	if v.Result != verdict.Valid {
		t.Errorf("a code is %s %v meanwhile", v.Result, v.Reasons)
	}

	select {
	case <-waiting:
		t.Error("a file was judged with all slots in use")
	default:
	}

	(*server.VerifyHandler.Parts().FileQueue).Release()
	apitest.ReadJSON(t, <-waiting, &v)
}

// TestCostlyFile checks that a costly file gets the reason too-costly and that work stops when the
// client disconnects.
func TestCostlyFile(t *testing.T) {
	const width, height, scans = 4096, 3072, 256

	server := apitest.SharedWorld(t).NewServer(t)
	file := string(costly.ProgressiveJPEG(width, height, scans))
	var v verdict.Verdict
	apitest.ReadJSON(t, server.Send(apitest.Request{
		Method:      http.MethodPost,
		Path:        apitest.VerifyPath,
		ContentType: "image/jpeg",
		Body:        file,
	}), &v)
	if v.Result != verdict.Indeterminate || !v.HasFinding(verdict.TooCostly) {
		t.Errorf("a costly picture is %s %v, want %s", v.Result, v.Reasons, verdict.TooCostly)
	}

	ctx, hangUp := context.WithCancel(t.Context())
	hangUp()
	r := httptest.NewRequestWithContext(ctx, http.MethodPost, apitest.VerifyPath, strings.NewReader(""))
	got, err := server.VerifyHandler.JudgeForRequester(
		r,
		nil, // no audit recorder
		"",  // no requester
		verdict.Request{Credential: string(smallOFD(t))},
		nil, // no parse error
	)
	if err == nil && !got.HasFinding(verdict.TooCostly) {
		t.Errorf("a file of somebody who has gone is %s %v", got.Result, got.Reasons)
	}
}
