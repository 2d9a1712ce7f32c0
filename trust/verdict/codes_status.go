package verdict

import "github.com/hutong-project/hutong/trust/credential"

// The codes of step 8, status.
var (
	CredentialRevoked = defineCode("credential-revoked", Failed, "证照已被吊销", "The credential has been revoked.",
		adviceDoNotAccept).addDefaultFinding(StepStatus)

	CredentialSuspended = defineCode("credential-suspended", Failed, "证照已被暂扣", "The credential is suspended.", Advice{
		"目前不予接受。请持证人联系签发机关；恢复之后可以再次核验。",
		"Do not accept the credential for now. Refer the holder to the issuing authority. You can check the credential again once the suspension has been lifted.",
	}).addDefaultFinding(StepStatus)

	credentialTerminated = defineCode("credential-terminated", Failed, "证照已注销、被撤销或已失效",
		"The credential has been cancelled or rescinded, or has lapsed.", adviceDoNotAccept)
	CredentialCancelled = credentialTerminated.addFinding("credential-cancelled", StepStatus, "证照已注销",
		"The credential has been cancelled.")
	CredentialRescinded = credentialTerminated.addFinding("credential-rescinded", StepStatus, "证照已被撤销",
		"The credential has been rescinded.")
	CredentialLapsed = credentialTerminated.addFinding("credential-lapsed", StepStatus, "证照已失效",
		"The credential has lapsed.")

	credentialSuperseded = defineCode(
		"credential-superseded",
		Failed,
		"证照已变更、延续或转出，由新证照取代",
		"The credential was amended, renewed or transferred, and has been replaced by a newer one.",
		Advice{
			"请持证人出示新证照。",
			"Ask the holder for the new credential that replaces this one.",
		},
	)
	CredentialSuperseded = credentialSuperseded.addFinding("credential-superseded", StepStatus, "证照已变更或延续，由新证照取代",
		"The credential has been replaced by a newer one.")

	CredentialNotActive = defineCode(
		"credential-not-active",
		Failed,
		"证照未激活",
		"The credential has not been activated.",
		Advice{
			"请持证人先激活证照，再重新出示。",
			"Ask the holder to activate the credential and then present it again.",
		},
	).addDefaultFinding(StepStatus)

	statusUnknown = defineCode("status-unknown", Unknown, "无法确定证照的状态", "The credential's status cannot be determined.",
		adviceAskIssuer)
	CredentialStatusOther = statusUnknown.addFinding("credential-status-other", StepStatus, "证照状态登记为“其他”，无法判断是否有效",
		"The credential's status is recorded as other, so its validity cannot be determined.")
	StatusInDoubt = statusUnknown.addFinding("status-in-doubt", StepStatus, "该证照或其证书曾有暂扣、吊销等记录，该记录已作废，签发机关尚未重新声明状态",
		"An adverse status was once recorded for the credential or its certificate. That record is no longer trusted, and the issuing authority has not yet reconfirmed the status.")
	VersionNotStated = statusUnknown.addFinding("version-not-stated", StepStatus, "该证照的旧版本已被暂扣、吊销或撤销，签发机关尚未声明本版本的状态",
		"An earlier version of the credential is suspended, revoked or rescinded, and the issuing authority has not yet stated the status of this version.")
	StatusNotCovered = statusUnknown.addFinding("status-not-covered", StepStatus, "所查询的时间不在状态日志的记录范围内",
		"The status log does not cover the requested time.")
	LicenceNotListed = statusUnknown.addFinding("licence-not-listed", StepStatus,
		"签发机关尚未登记本证照；本证照可能刚刚签发，也可能已经失效",
		"The issuing authority has not listed this licence. The licence may simply be new, or it may no longer be in force.")
	ExpiryUnknown = statusUnknown.addFinding("expiry-unknown", StepStatus,
		"文件和签发机关均未提供可核验的有效期截止日期，证照可能已经过期；请查看证面日期",
		"Neither the file nor its issuing authority provides an expiry date that can be checked, so the licence may have expired. Read the date on the page.")
	StatusSubjectMissing = statusUnknown.addFinding("status-subject-missing", StepStatus, "证照缺少用于查询状态的标识",
		"The credential has no handle or identifier for looking up its status.")
	HandleMismatch = statusUnknown.addFinding("handle-mismatch", StepStatus, "证照的状态编号与其证照标识不符",
		"The credential's status handle does not match its identifier.")
	ProvinceSuspendedLater = statusUnknown.addFinding("province-suspended-later", StepStatus, "该省份或地区现已暂停：签名无误，证照状态不明",
		"The province is currently suspended. The signature is correct, but the credential's status is unknown.")
	ProvinceWithdrawnLater = statusUnknown.addFinding("province-withdrawn-later", StepStatus, "该省份或地区已撤销登记：签名无误，证照状态不明",
		"The province has left the federation. The signature is correct, but the credential's status is unknown.")

	statusNotReported = defineCode(
		"status-not-reported",
		Unknown,
		"签发机关心跳超时，或状态数据报送不全",
		"The issuing authority's heartbeat is overdue, or its status data is incomplete.",
		Advice{
			"这是签发机关的数据报送问题，与证照本身无关，请勿因此拒绝持证人。请向签发机关核实，或稍后再试。",
			"The problem lies with the issuing authority's reporting, not with the credential, so do not turn the holder away because of it. Check with the issuing authority, or try again later.",
		},
	)
	HeartbeatOverdue = statusNotReported.addFinding("heartbeat-overdue", StepStatus, "签发机关心跳超时，证照现状不明",
		"The issuing authority's heartbeat is overdue, so the credential's current status is unknown.")
	AuthorityNotLoaded = statusNotReported.addFinding("authority-not-loaded", StepStatus, "签发机关的证照状态尚未全部载入",
		"The issuing authority has not finished loading the statuses of its credentials.")
	StatusesMayBeLost = statusNotReported.addFinding("statuses-may-be-lost", StepStatus,
		"发证省刚完成数据恢复，签发机关的状态变更可能尚未补报",
		"The issuing province has restored its data, and the authority may not have repeated its latest changes yet.")
	IdentifierNotLinked = statusNotReported.addFinding("identifier-not-linked", StepStatus,
		"证照库只返回了本省的证照号码，无法按证照标识查询状态",
		"The licence store returned only a provincial licence number, so any status recorded under the national identifier could not be looked up.")

	FileStatusNotStated = defineCode(
		"file-status-not-stated",
		Unknown,
		"文件真实且未被改动，状态不明",
		"The file is genuine and unchanged, but its status is unknown.",
		Advice{
			"签发机关未声明这份文件是否仍然有效。请阅读文件内容；如需确认现状，请向该机关核实。",
			"The authority that sealed this file has not stated whether it is still in force. Read the file, and check with that authority if you need to confirm its current status.",
		},
	).addDefaultFinding(StepStatus)

	TransferPending = defineCode(
		"transfer-pending",
		Unknown,
		"证照正在办理转出，签发机关尚未声明结果",
		"The credential is being transferred, and the issuing authority has not yet stated the outcome.",
		Advice{
			"请稍后再试，或向转出地和转入地的机关核实。",
			"Try again later, or check with both the transferring and the receiving authority.",
		},
	).addDefaultFinding(StepStatus)

	crlUnavailable = defineCode("crl-unavailable", Unknown, "尚未取得 CA 的证书吊销列表，或该列表已超过宽限期",
		"The CA's revocation list is missing or past its grace period.", adviceRetryLater)
	CRLNotLoaded = crlUnavailable.addFinding("crl-not-loaded", StepStatus, "发证省尚未取得 CA 的证书吊销列表，与持证人无关",
		"The issuing province has not yet obtained the CA's revocation list. This is not the holder's fault.")
	CRLPastGrace = crlUnavailable.addFinding("crl-past-grace", StepStatus, "CA 的证书吊销列表已超过宽限期，证书现状不明",
		"The CA's latest revocation list is past its grace period, so the certificate's current status is unknown.")
	SealMakerCRLUnavailable = crlUnavailable.addFinding(Finding(credential.SealMakerCRLUnavailable), StepFormat,
		"尚未取得制章者的 CA 的证书吊销列表，或该列表已超过宽限期，与持证人无关",
		"The revocation list of the seal maker's CA is missing or past its grace period. This is not the holder's fault.")
	OtherSignatureCRLUnavailable = crlUnavailable.addFinding(Finding(credential.OtherSignatureCRLUnavailable),
		StepFormat, "尚未取得核验文件中其他签名所需的证书吊销列表，或该列表已超过宽限期，与持证人无关",
		"A revocation list that is needed for another signature in the file is missing or past its grace period. This is not the holder's fault.")
	// For a PDF, it is reported in StepStructure, in place of ChangedAfterSealing.
	LaterSignatureCRLUnavailable = crlUnavailable.addFinding("later-signature-crl-unavailable", StepFormat,
		"尚未取得 CA 的证书吊销列表，或该列表已超过宽限期，因此暂时无法确认签发机关的后续签名及随之加入的内容",
		"A CA's revocation list is missing or past its grace period, so the issuer's later signature, and any content added with it, cannot be confirmed yet.")

	ValidAtInFuture = defineCode(
		"valid-at-in-future",
		Unknown,
		"所查询的时间尚未到来",
		"The requested time is in the future.",
		Advice{
			"请指定当前或过去的时间。",
			"Specify the current time or a time in the past.",
		},
	).addDefaultFinding(StepStatus)

	// For a signed credential, the detail names the parameter.
	requirementNotMet = defineCode(
		"requirement-not-met",
		Unknown,
		"持证人、证照类型或发证省与所要求的不符",
		"The holder, credential type or issuing province does not match what was required.",
		Advice{
			"请核对填写的姓名、号码、证照类型和省份，并请持证人出示本人的该类证照。这不代表证照有假。",
			"Check the name, number, credential type and province that you entered, and ask the holder to present their own credential of that type. This does not mean that the credential is forged.",
		},
	)
	RequirementNotMet = requirementNotMet.addFinding("requirement-not-met", StepStatus, "证照的持证人、类型或发证省与所要求的不符",
		"The credential's holder, type or issuing province does not match the request.")
	CodeOfAnother = requirementNotMet.addFinding("code-of-another", StepStatus, "此码无法证实所查询的持证人或证照",
		"The code does not confirm the holder or credential that you specified.")

	RequirementNotChecked = defineCode(
		"requirement-not-checked",
		Unknown,
		"无法根据已签名的内容核对所要求的持证人或证照类型",
		"The required holder or credential type cannot be checked against the signed content.",
		Advice{
			"请去掉这项要求再核验一次，然后阅读证照内容，自行核对。请勿因此拒绝持证人。",
			"Verify the credential again without this requirement, then read it and compare the details yourself. Do not turn the holder away because of this result.",
		},
	).addDefaultFinding(StepStatus)

	StatusNotPublished = defineCode(
		"status-not-published",
		Passed,
		"该签发机关不提供证照状态",
		"The issuer does not publish the status of its credentials.",
		Advice{
			"重要事项请向签发机关核实证照现状。",
			"For important matters, ask the issuing authority whether the credential is still valid.",
		},
	).addDefaultFinding(StepStatus)

	CRLNotChecked = defineCode(
		"crl-not-checked",
		Passed,
		"签章单位或制章者的证书载有吊销列表地址，但发证省未获取该列表",
		"The certificate of a signer or seal maker refers to a revocation list that the issuing province does not fetch.",
		Advice{
			"重要事项请向签发机关核实其证书未被吊销。",
			"For important matters, ask the issuing authority whether its certificate has been revoked.",
		},
	).addDefaultFinding(StepStatus)
)
