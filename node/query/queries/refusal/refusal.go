// Package refusal defines why a query is not answered, and explains answers in Chinese and English.
// The reasons travel between provinces; see docs/formats/query.md.
package refusal

import (
	"cmp"
	"errors"
	"log/slog"

	"github.com/hutong-project/hutong/node/query/relay"
	"github.com/hutong-project/hutong/trust/query"
)

// An Error represents any outcome other than "answered".
type Error struct {
	Outcome query.Outcome
	Reason  string
}

func (e *Error) Error() string { return string(e.Outcome) + ": " + e.Reason }

// IsFinal reports whether err is a refusal that a retry would not change.
func IsFinal(err error) bool {
	r, isRefusal := errors.AsType[*Error](err)
	return isRefusal && r.Outcome != query.TryLater
}

// A FileError is the refusal of a file. The requester learns only the refusal. The message is the
// exact cause, for the log. Neither contains personal data.
type FileError struct {
	refused *Error
	cause   error
}

// ForFile returns e as a *FileError with the given cause.
func (e *Error) ForFile(cause error) error { return &FileError{e, cause} }

// Cause returns the error that was passed to ForFile.
func (e *FileError) Cause() error { return e.cause }

func (e *FileError) Error() string { return e.cause.Error() }
func (e *FileError) Unwrap() error { return e.refused }

type explanation struct{ zh, en string }

// explanations explains outcomes, matches and reasons.
var explanations = map[string]explanation{
	string(query.Answered):    {"已答复", "Answered"},
	string(query.NotFound):    {"发证省未检索到记录", "The home province has no such record"},
	string(query.NotAllowed):  {"未获得授权", "Not allowed"},
	string(query.NotProvided): {"发证省未提供此服务", "The home province does not provide this service"},
	string(query.Malformed):   {"请求格式有误", "The query is malformed"},
	string(query.Limited):     {"请求过多，请稍后再试", "Too many queries; try again later"},
	string(query.TryLater):    {"发证省暂时无法答复，请稍后再试", "The home province cannot answer now; try again later"},
	string(query.Same):        {"信息一致", "The data matches"},
	string(query.Different):   {"信息不一致", "The data does not match"},
	string(query.CannotTell):  {"无法判断", "The home province cannot tell"},

	// Reasons from package relay that need a more specific message than that of their outcome.
	"no-encryption-key": {
		"本省尚未配置加密密钥，无法跨省调用",
		"This province has no encryption key, so it cannot query other provinces",
	},
	"home-has-no-encryption-key": {"发证省尚未开通跨省调用", "The home province has not published an encryption key"},
	"trust-list-unusable": {
		"信任清单当前不可用，请联系运维人员",
		"A trust list is unusable; contact the operator",
	},
	"home-unreachable": {"暂时无法连接发证省，请稍后再试", "The home province is unreachable; try again later"},
	"answer-unusable":  {"发证省的答复未通过校验", "The home province's answer failed validation"},
}

func defineRefusal(outcome query.Outcome, reason, zh, en string) *Error {
	explanations[reason] = explanation{zh, en}
	return &Error{outcome, reason}
}

// The refusals. The English text of each says when it is returned.
var (
	ErrMalformedField = defineRefusal(query.Malformed, "bad-form", "请求中有字段过长或格式有误",
		"A field of the query is too long or malformed")
	ErrStrayLiveCode = defineRefusal(query.Malformed, "stray-code", "有字段中扫入了动态码，请删去后重试",
		"A live code was scanned into a field of the query; remove it")
	ErrMissingField = defineRefusal(query.Malformed, "incomplete", "请求缺少此操作所需的字段",
		"The query is missing a field that the operation requires")
	ErrConflictingValues = defineRefusal(query.Malformed, "two-values", "请求中同一字段有两个不同的值",
		"The query has two different values for one field")
	ErrBadIdentifier = defineRefusal(query.Malformed, "bad-identifier",
		"证照标识有误：应以 1.2.156.3005.2 开头、以校验位结尾，不是证照编号；本省证照号码须同时给出证照类型代码",
		"The identifier is malformed: expected a 证照标识 that starts with 1.2.156.3005.2 and ends with a check character, not the printed number; a local number also requires the type code")
	ErrBadIdentityNumber = defineRefusal(query.Malformed, "bad-number", "公民身份号码的位数、出生日期或校验码有误，请核对",
		"The identity number has an invalid length, date of birth or check character; check the number")
	ErrNameUnclear = defineRefusal(query.Malformed, "name-unclear", "姓名中有丢失的字或自造字，未能检索到；请重新输入该字",
		"Nothing was found, and the name has a missing or private-use character; type that character again")
	ErrPurposeNeeded    = defineRefusal(query.Malformed, "purpose-needed", "请填写用途", "A purpose is required")
	ErrCopyExpiryPassed = defineRefusal(query.Malformed, "expiry-passed", "加注件的截止时间已过",
		"The requested expiry of the copy has passed")
	ErrHomeUnknown = defineRefusal(query.NotProvided, "home-unknown", "无法确定发证省，请指定省份",
		"Cannot determine this issuer's home province from the trust lists; specify the province")
	ErrWrongHome = defineRefusal(query.NotProvided, "wrong-home", "该证照不由此省签发",
		"The credential belongs to another province")
	ErrNotOffered = defineRefusal(query.NotProvided, "not-offered", "发证省未开通此服务；请核验证照文件，或联系签发机关",
		"The home province has not set up this service; verify the licence's file, or contact its issuer")
	ErrBadStoreAnswer = defineRefusal(query.NotProvided, "bad-store-answer", "发证省证照库的数据缺失或无法使用",
		"The licence store's data is missing or unusable")
	ErrStatusUnclear = defineRefusal(query.NotProvided, "status-unclear", "证照可能已失效或已迁出，请联系签发机关",
		"The credential may no longer be in force or may have been transferred; contact its issuer")
	ErrBadCopy = defineRefusal(query.NotProvided, "bad-copy", "发证省证照库提供的文件未通过校验；请持查询编号联系发证省运维人员",
		"The store's file could not be verified; give the query's ID to the home province's operator")
	ErrWrongFile = defineRefusal(query.NotProvided, "wrong-file", "发证省证照库提供的文件不属于该证照；请持查询编号联系发证省运维人员",
		"The store's file belongs to a different licence; give the query's ID to the home province's operator")
	ErrOriginalNotAllowed = defineRefusal(query.NotAllowed, "original-not-allowed",
		"该证照只有原件，没有加注件；调取原件须经持证人同意，已获发证省授权的单位可改为依法调取",
		"Only the original is available, which requires the holder's consent to an original, or a separate right")
	ErrHomeBusy = defineRefusal(query.TryLater, relay.ReasonBusy, "发往发证省的请求过多，请稍后再试；授权码仍可使用",
		"The home province is busy; try again later. The holder's code has not been used")
	ErrNoRoom = defineRefusal(query.TryLater, "no-room", "本节点正在传送的文件过多，请先完成已有的下载再重试；授权码和下载链接仍可使用",
		"This node has too many files in transit; finish your other downloads and try again. The holder's code and the link have not been used")
	ErrNotAuthorized = defineRefusal(query.NotAllowed, "right-needed", "发证省未授予本机关对此类证照的这项查询权限",
		"The home province does not allow this authority to make this query for this credential type")
	ErrRequesterBlocked = defineRefusal(query.NotAllowed, "requester-blocked", "发证省已停止受理本单位的查询，请联系发证省运维人员",
		"The home province has blocked this office; contact that province's operator")
	ErrHolderCodeNeeded = defineRefusal(query.NotAllowed, "code-needed", "需要持证人的授权码",
		"This query requires the holder's code")
	ErrHolderCodeWrong = defineRefusal(query.NotAllowed, "code-wrong", "授权码与证照、机关、用途或操作不符",
		"The code does not match the credential, requester, purpose or operation")
	ErrHolderCodeExpired = defineRefusal(query.NotAllowed, "code-expired", "授权码已过期，请持证人重新授权",
		"The code has expired; ask the holder for a new one")
	ErrHolderCodeUsed = defineRefusal(query.NotAllowed, "code-used", "授权码已使用，请持证人重新授权",
		"The code has already been used; ask the holder for a new one")
	ErrConsentUnknown = defineRefusal(query.NotAllowed, "consent-unknown", "本机关没有这项授权请求",
		"No such consent request exists for this requester")
	ErrNotInForce = defineRefusal(query.NotAllowed, "not-in-force", "证照当前无效，不提供文件",
		"The credential is not in force, so a copy cannot be provided")
	ErrScannedCodeExpired = defineRefusal(query.NotAllowed, query.ReasonCodeEnded, "二维码已过期，请持证人刷新",
		"The scanned code has expired; ask for a fresh one")
	ErrScannedCodeUsed = defineRefusal(query.NotAllowed, query.ReasonCodeSpent, "二维码已使用，请持证人刷新",
		"The scanned code has already been used; ask for a fresh one")
	ErrPatternMismatch = defineRefusal(query.NotProvided, "not-its-code", "此码不符合该省登记的码型",
		"The code does not match the pattern that the province has registered")
	ErrTooManyLicences = defineRefusal(query.NotProvided, "too-many-licences", "此码所示的证照过多，请指定类型",
		"The code shows too many licences; specify a type")
	ErrBadHomeAnswer = defineRefusal(query.NotProvided, "home-overreaches", "发证省的答复格式有误，或涉及其无权作答的证照",
		"The home province's answer is malformed or covers licences outside its authority")
	ErrTooManyGuesses = defineRefusal(query.Limited, "too-many-guesses", "尝试次数过多，请在下一个整点后重试",
		"Too many attempts; try again at the start of the next hour")
	ErrUnavailable = defineRefusal(query.TryLater, "unavailable", "服务暂时不可用，请稍后再试",
		"The service is unavailable; try again later")
	ErrNotFound = &Error{Outcome: query.NotFound}
)

// The reasons that concern the province's stores.
var (
	ErrStoreUnavailable = defineRefusal(query.TryLater, "store-unavailable", "发证省证照库暂时无法访问，请稍后再试",
		"The licence store is unavailable; try again later")
	ErrStoreBusy = defineRefusal(query.TryLater, "store-busy", "发证省证照库繁忙，请稍后再试",
		"The licence store is busy; try again later")
	ErrStoreRefused = defineRefusal(query.NotProvided, "store-refused", "发证省证照库拒绝了请求；请填写事项编码、事项名称和办件编号后重试",
		"The licence store refused the request; specify the matter and the case, and try again")
	ErrNoStore = defineRefusal(query.NotProvided, "no-store", "发证省未接入存放此类证照的证照库；请核验证照文件，或联系签发机关",
		"The home province has not connected a store for such licences; verify the licence's file, or contact its issuer")
	ErrProvinceNotAsked = defineRefusal(query.NotProvided, "province-not-asked", "本省没有该证照，但未查询持证人号码所属的省份；请指定省份后重试",
		"This province has no such licence, but the province in the holder's number was not asked; specify the province, and try again")
	ErrNoResolver = defineRefusal(query.NotProvided, "no-resolver", "发证省尚未接入此种码的验码服务；请持证人出示证照文件",
		"The home province has not connected a resolver for this kind of code; ask the holder for the licence's file")
	ErrUnsupportedByStore = defineRefusal(query.NotProvided, "store-cannot", "发证省证照库不提供这项查询；请改用其他查询方式，或请持证人出示证照文件",
		"The licence store does not offer this kind of query; try a different kind, or ask the holder for the licence's file")
	ErrNoLocalNumbers = defineRefusal(query.NotProvided, "no-local-numbers", "发证省不支持按本省证照号码查询此类证照；请使用证照标识，或按持证人检索",
		"The home province cannot look up such licences by local number; use the 证照标识, or search by holder")
	ErrIssuerNeeded = defineRefusal(query.Malformed, "issuer-needed", "仅凭此号码无法确定证照，请填写颁发机构代码",
		"The number alone does not identify a unique licence; specify the issuer's credit code")
	ErrNoSubjectKey = defineRefusal(query.NotProvided, "no-subject-key", "发证省尚未配置索引密钥，无法查询证照状态；请联系其运维人员",
		"The home province has no subject key, so it cannot look up a status; contact its operator")
)

// originalExplanation accompanies every original, because a node cannot read the name on a page.
var originalExplanation = explanation{
	"这是证照原件，请打开文件，核对持证人姓名",
	"This is the original; compare the name on the page with the holder's",
}

// Explain returns a sentence about an answer, in Chinese and English.
func Explain(a query.Answer) (zh, en string) {
	if a.IsOriginal {
		return originalExplanation.zh, originalExplanation.en
	}

	m := cmp.Or(explanations[a.Reason], explanations[string(a.Outcome)])
	if a.Outcome == query.Answered {
		m = cmp.Or(explanations[string(a.Match)], explanations[string(a.Outcome)])
	}

	return m.zh, m.en
}

// ToAnswer returns answer or, if err is not nil, the answer that represents err. An error other
// than a refusal means "try later".
func ToAnswer(log *slog.Logger, q *query.Query, answer query.Answer, err error) query.Answer {
	if err != nil {
		r, ok := errors.AsType[*Error](err)
		if !ok {
			log.Warn("cannot answer a query", "operation", q.Operation, "error", err)
			r = ErrUnavailable
		}

		answer = query.Answer{Outcome: r.Outcome, Reason: r.Reason}
	}

	answer.ID = q.ID
	return answer
}
