package statement_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func TestOnlyFixedTermsArePublished(t *testing.T) {
	const (
		licence     = statuslog.KindCredential
		seal        = statuslog.KindSeal
		certificate = statuslog.KindCertificate
		crlTag      = "CRL 0123456789abcdef"
	)
	crlDigest := "SM3 " + strings.Repeat("0a", 32) + " number 17"
	for _, test := range []struct {
		kind          statuslog.Kind
		remarks, want string // REASON|CODE
	}{
		{licence, "|", "|"},
		{licence, "停业|of-file", "停业|of-file"},
		{licence, "|unlisted", "|unlisted"},
		{licence, "张三|", "|"},
		{licence, "停业张三|", "|"},
		{licence, "停业|08", "停业|"},
		{licence, "|sync", "|sync"},
		{licence, "|sync:missing", "|sync:missing"},
		{licence, "|sync:张三", "|sync"},
		{licence, "|sync@drugs:unconfirmed", "|sync@drugs:unconfirmed"},
		{licence, "|sync@drugs:missing:张三", "|sync@drugs"},
		{licence, "|sync@张三:missing", "|"},
		{licence, crlTag + "|keyCompromise", "|"},
		{licence, "|2", "|"},
		{seal, "遗失|2", "遗失|2"},
		{seal, "张三|张三", "|"},
		{certificate, crlTag + "|keyCompromise", crlTag + "|keyCompromise"},
		{certificate, crlTag + " delta 2027-01-05T08:00:00Z|", crlTag + " delta 2027-01-05T08:00:00Z|"},
		{certificate, crlTag + " 张三|张三", "|"},
		{statuslog.KindCRL, crlDigest + "|17", crlDigest + "|17"},
	} {
		e := statuslog.Event{Kind: test.kind}
		e.Reason, e.SourceStatusCode, _ = strings.Cut(test.remarks, "|")
		hasFreeText := test.remarks != test.want
		if err := statement.CheckRemarks(&e); (err != nil) != hasFreeText {
			t.Errorf("CheckRemarks(%s %q) = %v, want an error: %t", test.kind, test.remarks, err, hasFreeText)
		}

		hasDropped := statement.DropFreeText(&e)
		if got := e.Reason + "|" + e.SourceStatusCode; got != test.want || hasDropped != hasFreeText {
			t.Errorf("DropFreeText(%s %q) = %t, leaving %q; want %q",
				test.kind, test.remarks, hasDropped, got, test.want)
		}
	}
}

func TestARefusedReasonGetsTheTerms(t *testing.T) {
	err := statement.CheckReason("张三")
	if !errors.Is(err, statement.ErrUnknownReason) {
		t.Fatalf("CheckReason() = %v, want ErrUnknownReason", err)
	}

	text := err.Error()
	if strings.Contains(text, "张三") || !strings.Contains(text, strings.Join(statement.Reasons, " ")) {
		t.Errorf("CheckReason() = %q, want all terms and not the reason", text)
	}
}
