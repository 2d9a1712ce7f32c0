package verdict

// The codes of step 9, freshness, and the others for which the verifier's data is at fault. Clients
// use those that are Unknown to decide whether to try another address.
var (
	staleData = defineCode("stale-data", Unknown, "该省份的数据或信任清单未及时更新",
		"The province's data or trust list is out of date.", adviceRetryLater)
	StaleHead = staleData.addFinding("stale-head", StepFreshness, "该省份的数据未及时更新",
		"The latest data from the province is out of date.")
	StaleTrustList = staleData.addFinding("stale-trust-list", StepFreshness, "该省份的信任清单已过更新期限",
		"The province's trust list is overdue for an update.")
	IssuerUnknownInOldList = staleData.addFinding("issuer-unknown-in-old-list", StepSignature, "未查到该签发机关，但信任清单未及时更新",
		"The issuer was not found, but the trust list is out of date.")

	dataPastGrace = defineCode("data-past-grace", Unknown, "数据已超过宽限期，现状不明",
		"The data is past its grace period, so the current status is unknown.", adviceRetryLater)
	PastGrace = dataPastGrace.addFinding("past-grace", StepFreshness, "数据已超过宽限期",
		"The data is past its grace period.")
	CredentialSuspendedPastGrace = dataPastGrace.addFinding("credential-suspended-past-grace", StepStatus,
		"证照曾被暂扣，数据过旧，现状不明",
		"The credential was suspended, and the data is too old to show whether the suspension still applies.")
	CertificateSuspendedPastGrace = dataPastGrace.addFinding("certificate-suspended-past-grace", StepStatus,
		"签发所用证书曾被冻结，数据过旧，现状不明",
		"A certificate in the signer's chain was suspended, and the data is too old to show whether the suspension still applies.")
	SealSuspendedPastGrace = dataPastGrace.addFinding("seal-suspended-past-grace", StepStatus, "该印章曾被停用，数据过旧，现状不明",
		"The seal was suspended, and the data is too old to show whether the suspension still applies.")

	TrustListUnavailable = defineCode("trust-list-unavailable", Unknown, "没有该省份有效的信任清单",
		"No valid trust list is available for the province.", adviceRetryLater).addDefaultFinding(StepSignature)

	equivocation = defineCode(
		"equivocation",
		Unknown,
		"该省份的数据或国家清单出现互相矛盾的版本",
		"There are conflicting versions of the province's data or of the national list.",
		Advice{
			"此问题与证照本身无关，请勿因此拒绝持证人。请向签发机关核实后再办理，并告知本节点的运维人员。",
			"The problem is not with the credential, so do not turn the holder away because of it. Check with the issuing authority before you proceed, and inform the operator of this node.",
		},
	)
	ProvinceEquivocating = equivocation.addFinding("province-equivocating", StepFreshness, "该省份发布了互相矛盾的数据",
		"The province has published conflicting data.")
	NationalListContested = equivocation.addFinding("national-list-contested", StepFreshness, "出现两份编号相同、内容不同的国家清单",
		"Two different national lists have the same number.")

	verifierNotReady = defineCode("verifier-not-ready", Unknown, "本节点缺少所需的数据或密钥，或需要运维处理",
		"This node is missing data or keys, or needs attention from its operator.", adviceAskOperator)
	NotConfigured = verifierNotReady.addFinding("not-configured", StepSignature, "本节点尚无国家清单",
		"This node has no national list.")
	ClusterDisagrees = verifierNotReady.addFinding("cluster-disagrees", StepSignature, "本省各节点的数据不一致，待运维人员处理",
		"This province's nodes have inconsistent data, which an operator must resolve.")
	StatusNotConfigured = verifierNotReady.addFinding("status-not-configured", StepStatus, "本节点没有状态日志",
		"This node has no status log.")
	StatusUnavailable = verifierNotReady.addFinding("status-unavailable", StepStatus, "状态日志无法读取",
		"The status log could not be read.")
	SubjectKeyMissing = verifierNotReady.addFinding("subject-key-missing", StepStatus, "缺少查询所需的索引密钥，证照状态不明",
		"The credential's status is unknown, because the subject key needed to look it up is not available here.")
	StaleNationalList = verifierNotReady.addFinding("stale-national-list", StepFreshness, "国家清单已过更新期限",
		"The national list is overdue for an update.")
	NationalListBehind = verifierNotReady.addFinding("national-list-behind", StepFreshness, "国家清单已有新版本，本节点尚未取得",
		"A newer national list exists but has not been received.")
	EvidenceUnavailable = verifierNotReady.addFinding("evidence-unavailable", StepFreshness, "没有可用的数据",
		"No data is available to check the credential against.")
	FormatNotRead = verifierNotReady.addFinding("format-not-read", StepFreshness, "本节点程序版本过旧，无法识别现行数据格式",
		"This node's software is too old to read the current format version.")

	ClockInDoubt = defineCode("clock-in-doubt", Unknown, "本节点时钟异常", "This node's clock is unreliable.",
		adviceAskOperator).addDefaultFinding(StepDates)

	StaleAccepted = defineCode(
		"stale-accepted",
		Passed,
		"数据未及时更新，已按查询要求采用",
		"The data is out of date, but was accepted as requested.",
		Advice{
			"重要事项请在数据更新后再次核验。",
			"For important matters, check again after the data has been updated.",
		},
	).addDefaultFinding(StepFreshness)
)
