package verdict

// The codes for a province's own code, which only its home can judge.
var (
	codeNeedsHome = defineCode(
		"code-needs-home",
		Unknown,
		"此码须登录并填写用途后，联网向发码方核验",
		"This code must be checked online with the body that issued it. You need to sign in and state a purpose.",
		Advice{
			"请以本单位身份登录联网的核验页，填写办理事项后单独扫描此码。请勿打开、拍摄或转发此码，以免他人冒用持证人身份。",
			"Scan this code on its own on the online check page, signed in for your office, and state the purpose. Do not open, photograph or forward the code: anyone who has it can impersonate the holder.",
		},
	)
	CodeNeedsHome = codeNeedsHome.addFinding("code-needs-home", StepStatus, "这是省份或部委自行发放的码，须联网向发码方核验",
		"This is a province's or ministry's own code. It must be checked online with the body that issued it.")
	CodeMayNeedHome = codeNeedsHome.addFinding("code-may-need-home", StepStatus, "如果这是某省自行发放的码，则只能通过节点向该省核验",
		"If this is a province's own code, only that province can check it, and the request must go through a node.")
	CodeNeedsPurpose = codeNeedsHome.addFinding("code-needs-purpose", StepStatus, "未填写用途（办理事项），此码未发往发证省",
		"No purpose was stated, so the code was not sent to its home province.")

	CodeAmbiguous = defineCode(
		"code-ambiguous",
		Unknown,
		"无法确定此码的来源，未发往任何省份",
		"The origin of this code could not be determined, so it was not sent to any province.",
		Advice{
			"请询问持证人使用的是哪个地区的应用，从列表中选定后再核验。请勿逐个尝试。",
			"Ask the holder which region's app they are using, select it from the list, and check again. Do not try each option in turn.",
		},
	).addDefaultFinding(StepStructure)

	CodeNeedsApp = defineCode(
		"code-needs-app",
		Unknown,
		"发码的部委尚未接入，此码须用其官方应用核验",
		"The ministry that issued this code has not joined yet, so the code must be checked with the ministry's official app.",
		Advice{
			"请用这里列出的官方应用或网站核验，请勿因此拒绝持证人。",
			"Check the code with the official app or website listed here. Do not turn the holder away because of this result.",
		},
	).addDefaultFinding(StepStatus)

	CodeNotServed = defineCode(
		"code-not-served",
		Unknown,
		"发码方目前不受理这种码的核验",
		"The body that issued this code does not currently verify codes of this kind.",
		Advice{
			"请重新扫描一次。结果相同时，请持证人出示带电子签章的证照文件，或向签发机关核实。请勿因此拒绝持证人，也不要打开码中的网址。",
			"Scan the code again. If the result is the same, ask the holder for the electronically sealed file, or check with the issuing authority. Do not turn the holder away because of this result, and do not open the link in the code.",
		},
	).addDefaultFinding(StepStatus)

	CodeNotAllowed = defineCode(
		"code-not-allowed",
		Unknown,
		"发证省未向本单位开放此码所示的证照",
		"The home province has not given your office access to the credentials shown by this code.",
		Advice{
			"此问题与证照本身无关，请勿因此拒绝持证人。请改用其他方式核实；本单位可向发证省申请权限。",
			"The problem is not with the credential, so do not turn the holder away because of it. Check the credential by other means. Your office can apply to the home province for access.",
		},
	).addDefaultFinding(StepStatus)

	CodeRateLimited = defineCode(
		"code-rate-limited",
		Unknown,
		"本单位提交的无效码过多，发证省已暂停答复",
		"Your office has submitted too many unknown codes, so the home province has temporarily stopped responding.",
		Advice{
			"请在下一个整点后再试，并告知本节点的运维人员。在此期间请用其他方式核实。",
			"Try again after the start of the next hour, and inform the operator of this node. In the meantime, check credentials by other means.",
		},
	).addDefaultFinding(StepStatus)

	codeNeedsRefresh = defineCode(
		"code-needs-refresh",
		Unknown,
		"此码已经用过，或发证省查不到",
		"This code has already been used, or its home province has no record of it.",
		Advice{
			"请持证人在本人的证照应用中刷新证照码后重新扫描。仍无法核验的，请向签发机关核实。",
			"Ask the holder to refresh the code in their own app, then scan it again. If that also fails, check with the issuing authority.",
		},
	)
	CodeUnknown = codeNeedsRefresh.addFinding("code-unknown", StepStatus, "发证省查不到此码",
		"The home province has no record of this code.")
	CodeUsed = codeNeedsRefresh.addFinding("code-used", StepStatus, "此码已经用过", "This code has already been used.")

	HomeUnavailable = defineCode(
		"home-unavailable",
		Unknown,
		"发证省未返回可用的答复",
		"The home province did not return a usable response.",
		Advice{
			"刚才的码可能已失效，请持证人刷新后重新扫描。仍无法核验的，请向签发机关核实。",
			"Ask the holder to refresh the code, then scan it again; the previous code may have been used up. If that also fails, check with the issuing authority.",
		},
	).addDefaultFinding(StepStatus)

	StatusesDiffer = defineCode(
		"statuses-differ",
		Unknown,
		"此码所示的几份证照状态不一",
		"The credentials shown by this code have different statuses.",
		Advice{
			"请逐一查看下列证照的状态，只采信其中有效的证照。",
			"Read the status of each credential below, and rely only on those that are valid.",
		},
	).addDefaultFinding(StepStatus)

	CodePrinted = defineCode(
		"code-printed",
		Unknown,
		"这是印刷的码，没有签名，不能证明纸件真实",
		"This is a printed code with no signature. It does not prove that the paper document is genuine.",
		Advice{
			"请在联网的核验页上，以本单位的身份单独扫描此码，将登记簿与纸件逐项核对；或请持证人出示电子证照。请勿打开码中的网址。",
			"Scan this code on its own on the online check page, signed in for your office, and compare each field in the register with the paper document. Alternatively, ask the holder for the electronic credential. Do not open the link in the code.",
		},
	).addDefaultFinding(StepSignature)

	RegisterHasRecord = defineCode(
		"register-has-record",
		Unknown,
		"登记簿中有这条记录；印刷的码人人可以复制，不能证明纸件真实",
		"The register contains this record. However, anyone can copy a printed code, so this does not prove that the paper document is genuine.",
		Advice{
			"请逐项核对纸件与这里列出的内容，并查验纸件本身。",
			"Compare each field shown here with the paper document, and inspect the document itself.",
		},
	).addDefaultFinding(StepSignature)

	RegisterShowsNothing = defineCode(
		"register-shows-nothing",
		Unknown,
		"登记簿中没有这条记录，或未向本单位开放此类证照",
		"The register has no such record, or your office does not have access to this type of credential.",
		Advice{
			"请向签发机关核实这份纸件。仅凭这一结果不能认定纸件是伪造的。",
			"Check this paper document with the issuing authority. This result alone does not mean that the document is forged.",
		},
	).addDefaultFinding(StepStatus)

	HomeConfirmed = defineCode("home-confirmed", Passed, "本结论的依据是发证省的在线答复，而非签名",
		"This result is based on an online response from the home province, not on a signature.",
		adviceNoAction).addDefaultFinding(StepStatus)
)
