package statement

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The remarks of an event are its reason and its source status code. The log publishes them to the whole
// country and can never erase them. Readers accept any plain text. No check can recognize a name, so writers
// publish only fixed terms, and the values that Hutong itself reads back.

// Reasons are the terms that a person or a table may give for a change of a licence, a seal, an anchor or
// a member. The console's menu has the same list.
var Reasons = []string{
	"违法", "查验", "材料虚假", "整改完成",
	"停业", "迁出", "申请注销", "到期", "换证", "遗失", "误操作",
	"机构合并", "机构撤销", "行政区划调整",
	"密钥失窃", "已更换密钥", "证书被吊销", "安全检查", "安全事件", "演练",
	"其他",
}

// The errors of CheckRemarks. They do not quote the text.
var (
	ErrUnknownReason = fmt.Errorf(
		"the whole country can read a reason and nobody can erase it, so it must be one of these terms: %s",
		strings.Join(Reasons, " "))
	ErrUnknownStatusCode = errors.New(
		"the whole country can read a source status code and nobody can erase it, so your system's own codes are not published; omit it, or upgrade the connector that has sent it")
)

var (
	// connectorMarks are the words by which a connector says why it has set the status "other".
	connectorMarks = []string{
		HoldMarkWord, BadExpiryWord, "missing", "by-person", "future", "unknown-status", "malformed", "twice",
		"other-authority", "no-licence", "bad-digest", "file-is-url", "unreadable-file",
	}

	// sealListCodes are the values of invalidType in the national list of invalidated seals.
	sealListCodes = []string{"0", "1", "2", "吊销", "撤销", "挂失"}

	// The reasons that package revocation gives to the events of a CRL's entries, and to that of the CRL itself.
	crlEntryReasonPattern = regexp.MustCompile(`^CRL [0-9a-f]{16}( delta [0-9T:-]{19}Z)?$`)
	crlReasonPattern      = regexp.MustCompile(`^SM3 [0-9a-f]{64}( number [0-9]+)?$`)
)

// CheckReason returns ErrUnknownReason unless reason is empty or one of Reasons.
func CheckReason(reason string) error {
	if reason != "" && !slices.Contains(Reasons, reason) {
		return ErrUnknownReason
	}

	return nil
}

// CheckRemarks returns ErrUnknownReason or ErrUnknownStatusCode if e has free text.
func CheckRemarks(e *statuslog.Event) error {
	switch {
	case !mayPublishReason(e):
		return ErrUnknownReason
	case publishedStatusCode(e) != e.SourceStatusCode:
		return ErrUnknownStatusCode
	}

	return nil
}

// DropFreeText removes what CheckRemarks refuses from e, and reports whether there was anything.
func DropFreeText(e *statuslog.Event) bool {
	if CheckRemarks(e) == nil {
		return false
	}

	if !mayPublishReason(e) {
		e.Reason = ""
	}

	e.SourceStatusCode = publishedStatusCode(e)
	return true
}

// WithoutFreeText returns a copy of events after DropFreeText, and reports whether it differs from them.
func WithoutFreeText(events []statuslog.Event) (_ []statuslog.Event, hasDropped bool) {
	events = slices.Clone(events)
	for i := range events {
		if DropFreeText(&events[i]) {
			hasDropped = true
		}
	}

	return events, hasDropped
}

func mayPublishReason(e *statuslog.Event) bool {
	return CheckReason(e.Reason) == nil ||
		(e.Kind == statuslog.KindCertificate && crlEntryReasonPattern.MatchString(e.Reason)) ||
		(e.Kind == statuslog.KindCRL && crlReasonPattern.MatchString(e.Reason))
}

// publishedStatusCode returns the part of the source status code of e that may be published. A connector's
// event keeps the name of its source. It would otherwise count as a person's, which the table cannot lift.
func publishedStatusCode(e *statuslog.Event) string {
	code := e.SourceStatusCode
	switch {
	case code == "", code == fromFileStatusCode, code == UnlistedStatusCode:
		return code
	case e.Kind == statuslog.KindCRL: // rule B2 allows only the CRL's number
		return code
	case e.Kind == statuslog.KindSeal && slices.Contains(sealListCodes, code):
		return code
	case e.Kind == statuslog.KindCertificate && certs.IsReasonName(code):
		return code
	}

	source, mark, _ := strings.Cut(code, ":")
	name, isNamed := strings.CutPrefix(source, ConnectorCodePrefix+"@")
	switch {
	case source != ConnectorCodePrefix && (!isNamed || statuslog.CheckSourceName(name) != nil):
		return ""
	case slices.Contains(connectorMarks, mark), isStatusName(mark):
		return code
	}

	return source
}

// isStatusName reports whether word is a standard name of a status. It says no more than the event's status
// does, so refusing a signed revocation for it would protect nobody.
func isStatusName(word string) bool {
	_, err := statuslog.ParseStatus(word)
	return err == nil || word == "正常"
}
