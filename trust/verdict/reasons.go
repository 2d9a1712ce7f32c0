package verdict

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/trust/credential"
)

// A Code identifies a finding. Codes are stable: programs compare them, people read the messages.
//
// To add a code, define it below, report it with Verdict.report, add a test row that produces it, and regenerate docs/reference/verdicts.md with
// go test ./trust/verdict -run TestDocs -update.
type Code string

// reasons maps each code to its Reason without a detail. It is read-only after package initialization.
var reasons = map[Code]Reason{}

// define declares a code with its step, its fixed outcome, its messages and its advice.
func define(code Code, step Step, outcome Outcome, zh, en string, advice Advice) Code {
	if _, exists := reasons[code]; exists {
		panic("verdict: code " + code + " is defined twice")
	}
	reasons[code] = Reason{Code: code, Step: step, Outcome: outcome, ZH: zh, EN: en, Advice: advice}
	return code
}

// Message returns the Chinese and English messages of a code, and whether the code exists.
func Message(code Code) (zh, en string, ok bool) {
	r, ok := reasons[code]
	return r.ZH, r.EN, ok
}

// Table returns the reasons of all codes, sorted by step, then by outcome (worst first), then by code.
func Table() []Reason {
	return slices.SortedFunc(maps.Values(reasons), func(a, b Reason) int {
		return cmp.Or(cmp.Compare(a.Step, b.Step), b.Outcome.rank()-a.Outcome.rank(), cmp.Compare(a.Code, b.Code))
	})
}

// The codes of step 1, structure.
var (
	TooLarge           = define("too-large", StepStructure, Unread, "内容超过长度上限", "The input or its decompressed content exceeds the size limit.", smaller)
	NotAQRPayload      = define("not-a-qr-payload", StepStructure, Unread, "不是亮证码内容", "This is not the text of a credential code.", showCredential)
	WrongPrefix        = define("wrong-prefix", StepStructure, Unread, "编码前缀不受支持", "The prefix names a format that is not supported.", showCredential)
	BadBase45          = define("bad-base45", StepStructure, Unread, "Base45 编码错误", "The text is not base45.", scanAgain)
	BadCompression     = define("bad-compression", StepStructure, Unread, "压缩数据错误", "The compressed data is damaged.", scanAgain)
	BadCOSE            = define("bad-cose", StepStructure, Unread, "签名结构不符合格式", "The signed structure breaks the rules of the format.", anotherCode)
	BadClaims          = define("bad-claims", StepStructure, Unread, "证照声明不符合格式", "The signed claims break the rules of the format.", anotherCode)
	Malformed          = define("malformed", StepStructure, Unread, "内容不符合格式", "The content breaks the rules of its format.", sendAgain)
	FormNotAccepted    = define("form-not-accepted", StepStructure, Unread, "文件采用了不被接受的形式；这不等于损坏或伪造", "The file has a form that is not accepted. This does not mean that it is damaged or forged.", otherEvidence)
	Unsigned           = define("unsigned", StepStructure, Unread, "文件没有签名或电子签章", "The file has no signature and no electronic seal.", sealedOriginal)
	NotACredential     = define("not-a-credential", StepStructure, Unread, "不是可核验的证照文件、证照码或其图片", "This is not an OFD or PDF file, the text of a code, or an image of a code.", unpackOrAsk)
	IsAReceipt         = define("is-a-receipt", StepStructure, Unread, "这是回执，不是证照", "This is a receipt, not a credential.", notForReceipt)
	NoCode             = define("no-code", StepStructure, Unread, "图片中没有能识读的二维码", "No QR code can be read in the image.", photographAgain)
	SeveralCodes       = define("several-codes", StepStructure, Unread, "图片中有多个二维码", "The image shows more than one QR code.", oneCode)
	SeveralCredentials = define("several-credentials", StepStructure, Unread, "内容中有多份证照", "The input contains more than one credential.", oneCode)
	PictureFormat      = define("picture-format", StepStructure, Unread, "不支持这种图片格式", "This image format is not supported.", otherImage)
	TooCostly          = define("too-costly", StepStructure, Unknown, "核验所需计算量过大或时间过长，未能完成", "Verification exceeded the work or time limit of one request; nothing was decided.", otherForm)
	PartJudged         = define("part-judged", StepStructure, Passed, "仅核验了其中的证照码或证照文件，未核验其余内容", "Only the code or file inside was judged, not the content around it.", ignoreTheRest)
	ReadingFailed      = define("reading-failed", StepStructure, Unknown, "读取未能完成", "Reading could not be completed.", otherForm)
)

// The codes of step 1 for a PDF.
var (
	ChangedAfterSealing = define("changed-after-sealing", StepStructure, Unknown, "文件在签章之后有改动，签章不涵盖改动的部分", "The file was changed after it was sealed; the seal does not cover the change.", sealedVersion)
	FileRewritten       = define("file-rewritten", StepStructure, Unknown, "文件经软件另存，签章已无法核验", "The file was saved anew by some program, so its seal can no longer be checked.", asIssued)
	FileEncrypted       = define("file-encrypted", StepStructure, Unread, "文件已加密，读不到其中的签名", "The file is encrypted, and no signature can be read in it.", unencrypted)
)

// The codes of step 2, signature.
var (
	NotConfigured          = define("not-configured", StepSignature, Unknown, "本节点尚无国家清单", "This node has no national list.", askOperator)
	ClusterDisagrees       = define("cluster-disagrees", StepSignature, Unknown, "本省各节点的数据不一致，待运维人员处理", "The nodes of this cluster disagree; an operator has to choose.", askOperator)
	TrustListUnavailable   = define("trust-list-unavailable", StepSignature, Unknown, "没有该省份有效的信任清单", "No trust list of the province is in force.", askAgainLater)
	IssuerNotEnrolled      = define("issuer-not-enrolled", StepSignature, Unknown, "签发者尚未登记，无人为其身份担保；这不等于伪造", "The issuer is not enrolled, so nobody vouches for who it is. This does not mean that the credential is forged.", notEnrolled)
	IssuerInDoubt          = define("issuer-in-doubt", StepSignature, Unknown, "签发者未登记，且其自述的身份有疑点", "The signer is not enrolled, and there is cause to doubt who it claims to be.", askWithCare)
	IssuerImpersonated     = define("issuer-impersonated", StepSignature, Failed, "自称由已登记的机关签发，所用密钥却不是该机关的", "It claims to be from a listed authority, but the key is not that authority's.", askTheNamed)
	IssuerRuledOut         = define("issuer-ruled-out", StepSignature, Failed, "该省份已声明登记了此类证照的全部签发机构，其中没有该签发者", "The province states that it has listed all issuers of this type, and this signer is not among them.", issuerToCorrect)
	IssuerUnknownInOldList = define("issuer-unknown-in-old-list", StepSignature, Unknown, "信任清单不是最新，未见该签发机构", "No entry matches the issuer, but the trust list is not current.", askAgainLater)
	AnchorRefused          = define("anchor-refused", StepSignature, Unknown, "签发机构的登记未被接受", "The issuer's entry in the trust list was rejected.", issuersLapse)
	TooManyCandidates      = define("too-many-candidates", StepSignature, Unknown, "可能的签发机构过多", "Too many issuers match to try them all.", askIssuer)
	ChainUnreadable        = define("chain-unreadable", StepSignature, Unknown, "随附证书无法解析", "A certificate that the credential carries cannot be read.", issuersLapse)
	AlgorithmMismatch      = define("algorithm-mismatch", StepSignature, Failed, "签名算法与签发机构的密钥不符", "The signature's algorithm is not that of the issuer's key.", issuerToCorrect)
	AlgorithmNotAccepted   = define("algorithm-not-accepted", StepSignature, Unknown, "不接受该签名算法或密钥长度；这不等于伪造", "The signature's algorithm or key length is not accepted. This does not mean that the credential is forged.", issuersLapse)
	SignatureInvalid       = define("signature-invalid", StepSignature, Failed, "签名验证失败，内容可能被篡改", "The signature does not verify; the content may have been altered.", suspectForgery)
	IssuersDisagree        = define("issuers-disagree", StepSignature, Unknown, "多个登记项符合该签名而结论不一", "Several entries match the signature and lead to different results.", askIssuer)
	SeveralIssuers         = define("several-issuers", StepSignature, Passed, "多个登记项符合该签名，结论一致", "Several entries match the signature and lead to the same result.", nothing)
)

// The codes of step 3, certificate chain.
var (
	CertificateMayNotSign   = define("certificate-may-not-sign", StepChain, Unknown, "证书不得用于签发证照", "The certificate does not allow its key to sign credentials.", issuersLapse)
	CertificateNotInForce   = define("certificate-not-in-force", StepChain, Failed, "签发时证书不在有效期内", "A certificate was not in force at the time of issue.", issuerToCorrect)
	CertificateUsageUnusual = define("certificate-usage-unusual", StepChain, Passed, "证书用途不含签名，而信任清单指定其用于签发", "The certificate's key usage does not name signing; the trust list names it for that.", nothing)
	IssueTimeAbsent         = define("issue-time-absent", StepChain, Passed, "证照未载明签发时间，按查询时间判断", "The credential states no time of issue; the requested time was used.", nothing)
)

// The codes of step 4, standing of the issuer and of its province.
var (
	AnchorNotYetGranted    = define("anchor-not-yet-granted", StepStanding, Unknown, "签发时该机构尚未获得授权", "The issuer was not yet authorized at the time of issue.", issuersLapse)
	AnchorWithdrawn        = define("anchor-withdrawn", StepStanding, Failed, "签发时该机构的授权已撤销", "The issuer had been withdrawn by the time of issue.", reissue)
	AnchorWithdrawnLater   = define("anchor-withdrawn-later", StepStanding, Passed, "该机构的授权在签发之后被撤销", "The issuer was withdrawn after the time of issue.", nothing)
	AnchorSuspended        = define("anchor-suspended", StepStanding, Unknown, "签发时该机构的授权处于暂停", "The issuer was suspended at the time of issue.", askIssuer)
	AnchorSuspendedLater   = define("anchor-suspended-later", StepStanding, Passed, "该机构的授权在签发之后被暂停", "The issuer was suspended after the time of issue.", nothing)
	KeyCompromised         = define("key-compromised", StepStanding, Failed, "签发时间在密钥泄露之后", "The credential was issued at or after the compromise of the key.", reissue)
	KeyCompromisedUnproven = define("key-compromised-unproven", StepStanding, Unknown, "密钥已泄露，无法证明证照签发在先", "The key was compromised and nothing proves that the credential is older.", askIssuer)
	KeyCompromisedLater    = define("key-compromised-later", StepStanding, Passed, "密钥其后泄露，状态日志证明证照签发在先", "The key was compromised later; the status log proves that the credential is older.", nothing)
	KeyCompromisedStamped  = define("key-compromised-stamped", StepStanding, Passed, "密钥其后泄露，时间戳证明签章在先", "The key was compromised later; a time stamp proves that the signature is older.", nothing)
	ProvinceWithdrawn      = define("province-withdrawn", StepStanding, Failed, "签发时该省份或地区已退出", "The province had been withdrawn by the time of issue.", reissue)
	ProvinceSuspended      = define("province-suspended", StepStanding, Unknown, "签发时该省份或地区处于暂停", "The province was suspended at the time of issue.", askIssuer)
)

// The codes of step 5, what the issuer may issue.
var (
	RoleNotGranted       = define("role-not-granted", StepGrant, Unknown, "该登记项不得签发证照", "The entry has no role as an issuer.", issuersLapse)
	TypeNotGranted       = define("type-not-granted", StepGrant, Unknown, "该机构未登记签发此类证照", "The issuer is not listed for this type of credential.", issuersLapse)
	FormatNotGranted     = define("format-not-granted", StepGrant, Unknown, "该机构未登记以此格式签发证照", "The issuer is not listed for this format.", issuersLapse)
	AuthorityMismatch    = define("authority-mismatch", StepGrant, Failed, "证照载明的颁发机构不是该签发机构", "The credential names an authority other than the issuer.", issuerToCorrect)
	AuthorityNonStandard = define("authority-nonstandard", StepGrant, Passed, "证照载明的颁发机构代码不规范", "The authority code that the credential names is not a standard one.", nothing)
	NamedAsOtherType     = define("named-as-other-type", StepGrant, Passed, "证照上的名称属于全国目录中的另一类证照", "The name on the credential belongs to another type in the national catalogue.", notThatType)
)

// The codes of step 6, rules of the format.
var (
	PresentationUnbounded = define("presentation-unbounded", StepFormat, Failed, "展示码没有期限或期限过长", "The presentation code has no expiry or lives too long.", issuerToCorrect)

	SealInvalid       = define(Code(credential.SealInvalid), StepFormat, Failed, "电子印章无效", "The maker's signature on the seal does not verify.", suspectForgery)
	SealMakerLapse    = define(Code(credential.SealMakerLapse), StepFormat, Unknown, "制章时制章者的证书不在有效期内，或用途不符", "The certificate of the seal's maker was not in force, or is meant for another use.", issuersLapse)
	SealMakerUnusual  = define(Code(credential.SealMakerUnusual), StepFormat, Passed, "制章者的证书已过期或用途不符，而信任清单指定其用于制章", "The certificate of the seal's maker had expired or is meant for another use; the trust list names it as a maker's.", nothing)
	SealMakerRevoked  = define(Code(credential.SealMakerRevoked), StepFormat, Failed, "制章者的证书或其 CA 已被吊销，或其密钥已泄露、授权已撤销", "The seal's maker could not sign: its certificate or CA was revoked, its key stolen, or its entry withdrawn.", issuerToCorrect)
	SealNotInForce    = define(Code(credential.SealNotInForce), StepFormat, Failed, "签章时间不在印章有效期内", "The signing time is outside the seal's validity period.", issuerToCorrect)
	SealEndedLater    = define(Code(credential.SealEndedLater), StepFormat, Passed, "印章在签章之后到期", "The seal expired after the signing.", nothing)
	SealOfOthers      = define(Code(credential.SealOfOthers), StepFormat, Failed, "签章人证书不在印章的签章人列表中", "The seal does not list the signer's certificate.", issuerToCorrect)
	SealFileDiffers   = define(Code(credential.SealFileDiffers), StepFormat, Failed, "印章文件与签章中的印章不一致", "The seal file differs from the seal in the signature.", suspectForgery)
	SealUndecided     = define(Code(credential.SealUndecided), StepFormat, Unknown, "印章制作者未登记或无法判定", "The maker of the seal is not listed, or could not be judged.", issuersLapse)
	ContentAltered    = define(Code(credential.ContentAltered), StepFormat, Failed, "文件内容与签章时不一致", "A signed part of the file was altered or removed.", suspectForgery)
	ContentAppended   = define(Code(credential.ContentAppended), StepFormat, Unknown, "签章之后追加了内容", "Something that the signature covers was changed by a later signature.", askIssuer)
	ContentNotCovered = define(Code(credential.ContentNotCovered), StepFormat, Unknown, "签章未覆盖全部内容", "A relevant part of the file is not covered by any signature.", askIssuer)
	ContentUndecided  = define(Code(credential.ContentUndecided), StepFormat, Unknown, "文件内容无法核对", "The file cannot be checked against its signature.", askIssuer)
	TimeStamped       = define(Code(credential.TimeStamped), StepFormat, Passed, "签章带有可信时间戳，以其时间为准", "A time stamp proves when the signature existed; that moment counts as the time of issue.", nothing)
	TimeStampIgnored  = define(Code(credential.TimeStampIgnored), StepFormat, Passed, "时间戳不可采信，以签章人自述时间为准", "The time stamp is unreadable or untrusted; the time stated by the signer applies.", nothing)
	TimeStampInvalid  = define(Code(credential.TimeStampInvalid), StepFormat, Failed, "时间戳无效", "The time stamp covers other data, or its signature does not verify.", suspectForgery)
	OtherSignatureBad = define(Code(credential.OtherSignatureBad), StepFormat, Failed, "文件中另一签名无效", "Another signature of the file is invalid.", suspectForgery)

	OtherSignatureRevoked = define(Code(credential.OtherSignatureRevoked), StepFormat, Failed, "文件中另一签名所用的证书已被吊销，或密钥已泄露、授权已撤销", "Another signature of the file relies on a revoked certificate, a stolen key or a withdrawn entry.", issuerToCorrect)
	OtherSignatureOpen    = define(Code(credential.OtherSignatureOpen), StepFormat, Unknown, "文件中另一签名无法判定", "Another signature of the file could not be judged.", askIssuer)
)

// The codes of step 7, dates. ClockInDoubt also occurs in step 9.
var (
	CodeEnded       = define("code-ended", StepDates, Failed, "证照码已过时，请刷新后再出示；证照本身是否有效，此码不能说明", "This presentation code has expired; the credential itself may still be valid. Ask for a fresh code.", refreshCode)
	AnnotatedCopy   = define("annotated-copy", StepDates, Passed, "这是加注件，仅限所注明的接收方和用途", "This is an annotated copy, only for the receiver and purpose marked on it.", compareMarks)
	PrintedCopy     = define("printed-copy", StepDates, Passed, "仅核验了加注件上的核验码，未核验纸面内容", "Only the code on the copy was judged, not what is printed around it.", comparePrintout)
	CopyEnded       = define("copy-ended", StepDates, Failed, "这份加注件已过有效期；证照本身没有到期", "This single-purpose copy has expired; the credential itself has not.", newCopy)
	Expired         = define("expired", StepDates, Failed, "证照已过有效期", "The credential has expired.", renew)
	NotYetValid     = define("not-yet-valid", StepDates, Failed, "证照尚未生效", "The credential is not yet valid.", waitUntilValid)
	DateUnreadable  = define("date-unreadable", StepDates, Unknown, "证照载明的有效期无法识别", "The period of validity that the credential states cannot be read.", askIssuer)
	ClockInDoubt    = define("clock-in-doubt", StepDates, Unknown, "本节点时钟不可信", "This node's clock is in doubt.", askOperator)
	TimeZoneUnclear = define(Code(credential.TimeZoneUnclear), StepDates, Unknown, "签章时间晚于查询时间，或在证书、印章有效期之外，相差不超过八小时；时区可能标错", "The signing time is up to eight hours ahead, or outside the period of a certificate or seal. A time zone may be mislabelled.", askAgainLater)
)

// The codes of step 8, status of the credential and of the certificates.
var (
	CredentialSuspended          = define("credential-suspended", StepStatus, Failed, "证照已被暂扣", "The credential is suspended.", untilLifted)
	CredentialSuspendedPastGrace = define("credential-suspended-past-grace", StepStatus, Unknown, "证照曾被暂扣，数据过旧，现状不明", "The credential was suspended; the data is too old to tell whether it still is.", askAgainLater)
	CredentialRescinded          = define("credential-rescinded", StepStatus, Failed, "证照已被撤销", "The credential has been rescinded.", ended)
	CredentialCancelled          = define("credential-cancelled", StepStatus, Failed, "证照已注销", "The credential has been cancelled.", ended)
	CredentialLapsed             = define("credential-lapsed", StepStatus, Failed, "证照已失效", "The credential has lapsed.", ended)
	CredentialRevoked            = define("credential-revoked", StepStatus, Failed, "证照已被吊销", "The credential has been revoked.", ended)
	CredentialSuperseded         = define("credential-superseded", StepStatus, Failed, "证照已变更或延续，由新证照取代", "The credential has been replaced by a newer one.", showNewer)
	CredentialTransferred        = define("credential-transferred", StepStatus, Failed, "证照已转出，由转入地的证照取代", "The credential has been transferred and replaced by its successor.", showNewer)
	TransferPending              = define("transfer-pending", StepStatus, Unknown, "证照正在办理转出，转入地尚未确认", "The credential is being transferred; the other side has not confirmed it.", transferring)
	CredentialNotActive          = define("credential-not-active", StepStatus, Failed, "证照未激活", "The credential has not been activated.", activate)
	CredentialStatusOther        = define("credential-status-other", StepStatus, Unknown, "证照状态为其他，无法判断", "The credential's status is one that cannot be judged.", askIssuer)

	CertificateRevoked            = define("certificate-revoked", StepStatus, Failed, "签发所用证书已被吊销", "A certificate in the signer's chain has been revoked.", reissue)
	CertificateSuspended          = define("certificate-suspended", StepStatus, Failed, "签发所用证书已被冻结", "A certificate in the signer's chain is suspended.", reissue)
	CertificateSuspendedPastGrace = define("certificate-suspended-past-grace", StepStatus, Unknown, "签发所用证书曾被冻结，数据过旧，现状不明", "A certificate in the signer's chain was suspended; the data is too old to tell whether it still is.", askAgainLater)
	CertificateStatusOther        = define("certificate-status-other", StepStatus, Unknown, "签发所用证书的状态无法判断", "The status of a certificate in the signer's chain cannot be judged.", askIssuer)
	CertificateRevokedLater       = define("certificate-revoked-later", StepStatus, Passed, "签发所用证书在签发之后被吊销或注销", "A certificate in the signer's chain was revoked or cancelled after the time of issue.", nothing)
	CertificateRevokedUnproven    = define("certificate-revoked-unproven", StepStatus, Unknown, "签发所用证书其后被吊销，无法证明证照签发在先", "A certificate in the signer's chain was revoked later, and nothing proves that the credential is older.", askIssuer)
	CertificateSuspendedLater     = define("certificate-suspended-later", StepStatus, Unknown, "签发所用证书在签发之后被冻结", "A certificate in the signer's chain was suspended after the time of issue.", askIssuer)
	KeyInDoubt                    = define("key-in-doubt", StepStatus, Unknown, "同一密钥的另一证书被吊销或冻结，或登记了该密钥的另一机构或另一省如此声明；密钥可能已泄露", "Another certificate of the signing key is revoked or suspended, or another authority or province that lists the key says so. The key may be stolen.", askIssuer)
	CRLNotChecked                 = define("crl-not-checked", StepStatus, Passed, "签发所用证书载有吊销列表地址，发证省份未获取该列表", "The signer's certificate names a revocation list that its province does not fetch.", crlByOtherMeans)
	CRLStale                      = define("crl-stale", StepStatus, Passed, "证书机构的吊销列表已过更新时间，仍在宽限期内", "The CA's last revocation list is past its next update, within grace.", nothing)
	CRLNotLoaded                  = define("crl-not-loaded", StepStatus, Unknown, "发证省份尚未取得证书机构的吊销列表，与持证人无关", "The issuing province has not yet obtained the CA's revocation list. This is not the holder's fault.", askAgainLater)
	CRLPastGrace                  = define("crl-past-grace", StepStatus, Unknown, "证书机构的吊销列表已超过宽限期，证书现状不明", "The CA's last revocation list is past its grace period; the certificate's status is unknown.", askAgainLater)

	ProvinceWithdrawnLater = define("province-withdrawn-later", StepStatus, Unknown, "该省份或地区已退出：签名无误，证照状态不明", "The province has been withdrawn. The signature is good, and the status is unknown.", askIssuer)
	ProvinceSuspendedLater = define("province-suspended-later", StepStatus, Unknown, "该省份或地区现已暂停：签名无误，证照状态不明", "The province is suspended now. The signature is good, and the status is unknown.", askIssuer)

	FileStatusNotStated = define("file-status-not-stated", StepStatus, Unknown, "文件真实且未被改动，状态不明", "The file is genuine and unchanged; its status is not known.", askWhetherInForce)

	CoverageNone         = define("coverage-none", StepStatus, Passed, "该机构不提供证照状态", "The issuer does not publish the status of its credentials.", statusByOtherMeans)
	StatusInDoubt        = define("status-in-doubt", StepStatus, Unknown, "曾有对该证照或其证书不利的状态记录，现已不被采信，颁发机构尚未重新确认", "An event against the credential or its certificate no longer counts, and the issuer has not stated the status again.", askIssuer)
	StatusNotCovered     = define("status-not-covered", StepStatus, Unknown, "状态日志不涵盖所查询的时间", "The status log does not cover the requested time.", askIssuer)
	AuthorityNotLoaded   = define("authority-not-loaded", StepStatus, Unknown, "发证机关的证照状态尚未全部载入", "The issuing authority has not finished loading the statuses of its credentials.", authorityBehind)
	AuthoritySilent      = define("authority-silent", StepStatus, Unknown, "发证机关未按心跳间隔报送状态，证照现状不明", "The issuing authority has not reported within its heartbeat interval; the current status is unknown.", authorityBehind)
	StatusSubjectMissing = define("status-subject-missing", StepStatus, Unknown, "证照没有可查询状态的标识", "The credential has no handle or identifier for looking up its status.", askIssuer)
	SubjectKeyMissing    = define("subject-key-missing", StepStatus, Unknown, "证照状态不明：本处没有查询所需的主体密钥", "The status is unknown: it is found with the province's subject key, which is not available here.", askOperator)
	IdentifierNotLinked  = define("identifier-not-linked", StepStatus, Unknown, "证照库只给出本省证照号码，无法查询按证照标识声明的状态", "The licence store gave only a local number, so a status under the licence's identifier could not be looked up.", authorityBehind)
	HandleMismatch       = define("handle-mismatch", StepStatus, Unknown, "证照的状态编号与其证照标识不符", "The credential's status handle does not belong to the identifier that it states.", askIssuer)
	StatusNotConfigured  = define("status-not-configured", StepStatus, Unknown, "本节点没有状态日志", "This node has no status log to look in.", askOperator)
	StatusUnavailable    = define("status-unavailable", StepStatus, Unknown, "状态日志无法读取", "The status log could not be read.", askOperator)
	AskOnline            = define("ask-online", StepStatus, Unknown, "证照状态可能有变，需要联网核验", "The credential's status may have changed; ask online.", checkOnline)
	NotKnownOffline      = define("not-known-offline", StepStatus, Unknown, "离线时无法得知该证照的状态", "The credential's status is not known offline.", checkOnline)
	HistoryNotHeld       = define("history-not-held", StepStatus, Unknown, "离线包不含其生成之前的状态记录", "An offline pack has no statuses for a time before it was made.", askIssuer)
	ValidAtInFuture      = define("valid-at-in-future", StepStatus, Unknown, "所查询的时间尚未到来", "The requested time is in the future.", askAboutPast)
)

// The codes of step 9, freshness of the evidence.
var (
	StaleNationalList     = define("stale-national-list", StepFreshness, Unknown, "国家清单已过更新期限", "The national list is past its next update.", askOperator)
	NationalListContested = define("national-list-contested", StepFreshness, Unknown, "出现同一编号的两份国家清单", "Two national lists with one number have been seen.", askOperator)
	NationalListBehind    = define("national-list-behind", StepFreshness, Unknown, "已知有更新的国家清单，尚未取得", "A newer national list exists but has not been received.", askOperator)
	StaleTrustList        = define("stale-trust-list", StepFreshness, Unknown, "该省份的信任清单已过更新期限", "The province's trust list is past its next update.", askAgainLater)
	StaleHead             = define("stale-head", StepFreshness, Unknown, "该省份的数据不够新", "The province's latest head is too old.", askAgainLater)
	ProvinceEquivocating  = define("province-equivocating", StepFreshness, Unknown, "该省份发布了互相矛盾的数据", "The province has published contradicting heads.", askIssuer)
	StaleAccepted         = define("stale-accepted", StepFreshness, Passed, "数据不够新，按查询要求予以接受", "The data is stale and was accepted as requested.", freshIfItMatters)
	PastGrace             = define("past-grace", StepFreshness, Unknown, "数据已超过宽限期", "The data is past its grace period.", askAgainLater)
	EvidenceUnavailable   = define("evidence-unavailable", StepFreshness, Unknown, "没有可用的数据", "There is no data to judge by.", askOperator)
	FormatNotRead         = define("format-not-read", StepFreshness, Unknown, "本节点程序版本过旧，不识别现行格式版本", "This node's program is too old for the format version in force.", askOperator)
)
