package verdict

// Advice tells the person who checks a credential what to do about a finding.
type Advice struct {
	ZH string `json:"zh"`
	EN string `json:"en"`
}

// Advice for unreadable input. Nothing was judged, so the holder is not suspected of forgery.
var (
	scanAgain = Advice{
		"请重新扫描，或重新发送完整内容，不要手工抄录。仍读不出时，请持证人刷新证照码，或出示带电子签章的证照文件。",
		"Scan the code again, or send all of it again; do not copy it by hand. If it still cannot be read, ask for a fresh code or for the sealed file.",
	}
	anotherCode = Advice{
		"码已完整读到，重读无用。请持证人刷新证照码，或出示带电子签章的证照文件。",
		"The code was read whole, so reading it once more will not help. Ask for a fresh code or for the sealed file.",
	}
	sendAgain = Advice{
		"请出示者重新下载，并原样发送完整的文件或图片。仍读不出时，请其出示证照码，或向发证机关核实。",
		"Ask for the file or image once more, whole and as it was downloaded. If it still cannot be read, ask for the credential's code, or ask the issuing authority.",
	}
	otherEvidence = Advice{
		"文件若经重新打包，请出示者提供签发时的原文件。否则请其出示证照码，或向发证机关核实。",
		"If the file was packed anew, ask for it as it was issued. Otherwise ask for the credential's code, or ask the issuing authority.",
	}
	unpackOrAsk = Advice{
		"如果是压缩包或邮件，请取出其中的证照文件单独核验。否则请持证人打开证照自己的二维码，或出示带电子签章的证照文件。",
		"If it is an archive or an e-mail, unpack the credential's file and check that. Otherwise ask the holder to open the credential's own code, or for the sealed file.",
	}
	smaller = Advice{
		"请出示证照码，或换用较小的文件或照片。",
		"Ask for the credential's code, or use a smaller file or image.",
	}
	showCredential = Advice{
		"请持证人打开证照自己的二维码，或出示带电子签章的证照文件。",
		"Ask the holder to open the credential's own code, or for the sealed file.",
	}
	notForReceipt = Advice{
		"回执不能代替证照，请持证人出示证照本身。要查回执的真伪，请联网在核验页单独提交它。",
		"A receipt does not replace the credential, so ask for that. To learn whether the receipt is genuine, give it alone to the online check page.",
	}
	sealedOriginal = Advice{
		"没有签章的文件不能证明任何内容。请持证人出示带电子签章的原始文件，或证照码。",
		"A file without a seal proves nothing. Ask for the original file with its electronic seal, or for the credential's code.",
	}
	photographAgain = Advice{
		"请重拍：二维码完整、清晰、光线均匀，并占画面三分之一以上。",
		"Take the photo again: the whole code, sharp, evenly lit, and filling a third of the image.",
	}
	otherImage = Advice{
		"请直接扫描二维码，或发送截图，或改存为 JPEG、PNG 后再试（苹果手机：设置 › 相机 › 格式 › 兼容性最佳）。",
		"Scan the code itself, send a screenshot, or save the image as JPEG or PNG (iPhone: Settings › Camera › Formats › Most Compatible).",
	}
	oneCode = Advice{
		"请一次只出示一份证照、一个二维码。",
		"Show one credential, or one code, at a time.",
	}
)

// Advice for a PDF that is not as it was issued. A third of real files are such, so nobody is suspected.
var (
	sealedVersion = Advice{
		"不要采信文件现在显示的内容。请出示者提供下载时的原文件，或只核验并阅读签章时的版本。阅读软件保存文件也会造成这种改动。",
		"Do not rely on what the file shows now. Ask for the file as it was downloaded, or check and read only its sealed version. Saving it in a viewer can cause this.",
	}
	asIssued = Advice{
		"请出示者提供签发时的原文件：重新下载，不要另存、压缩、合并或打印成 PDF。这种情况很常见，不说明内容有假。",
		"Ask for the file as it was issued: downloaded again, and not saved anew, compressed, merged or printed to PDF. This is common, and does not show that the content is false.",
	}
	unencrypted = Advice{
		"请出示者提供签发时未加密的原文件。签发时即已加密的，请向签发机关核实。",
		"Ask for the file as it was issued, without encryption. If it was issued encrypted, ask the authority that issued it.",
	}
)

// Advice for undecided findings, which justify neither accepting nor rejecting the credential.
var (
	otherForm = Advice{
		"请再试一次，或请持证人改用证照码或另一份文件。仍不行时，请联系本节点的运维人员。",
		"Try once more, or ask for the credential's code or another copy of the file. If that does not help, tell the operator of this node.",
	}
	askOperator = Advice{
		"问题在本节点，不在证照，请勿因此拒绝持证人。请联系本节点的运维人员，其间用其他办法核实。",
		"This is about the node, not about the credential: do not turn the holder away for it. Tell the operator of this node, and check by other means until then.",
	}
	askAgainLater = Advice{
		"请稍后再试。急需办理时，请向发证机关核实。",
		"Try again later. If it is urgent, ask the authority that issued the credential.",
	}
	authorityBehind = Advice{
		"问题在发证机关的数据报送，不在证照，请勿因此拒绝持证人。请向发证机关核实，或稍后再试。",
		"This is about the authority's data, not about the credential: do not turn the holder away for it. Ask the authority that issued it, or try again later.",
	}
	askIssuer = Advice{
		"请向发证机关核实后再办理。",
		"Ask the authority that issued the credential before you proceed.",
	}
	notEnrolled = Advice{
		"不要仅凭此结果接受或拒绝。请按原有办法核实：通过发证机关的官方网站或公开电话查询，不要使用证照上给出的联系方式。",
		"Neither accept nor refuse it on this result alone. Check it as you did before: on the issuing authority's official site or public number, not through contact details on the credential.",
	}
	askWithCare = Advice{
		"发证机关确认之前不要接受。请通过其官方网站或公开电话核实，不要使用证照上给出的联系方式。持证人未必有过错。",
		"Do not accept it until the issuing authority confirms it. Use its official site or public number, not contact details on the credential. The holder may not be at fault.",
	}
	issuersLapse = Advice{
		"问题在发证机关的登记或证书，不说明持证人有过错。请向发证机关核实后再办理。",
		"This is about the authority's entry or certificates and is no evidence against the holder. Ask the authority that issued the credential before you proceed.",
	}
	askWhetherInForce = Advice{
		"盖章机构没有声明这份文件是否仍然有效。请阅读文件内容；如需确认现状，请向该机构核实。",
		"The authority that sealed it has not stated whether it is in force. Read what it says, and ask that authority if its status matters.",
	}
	checkOnline = Advice{
		"请联网核验，或请能联网的同事代查。不要仅凭这个结果认定证照无效。",
		"Check it online, or ask a colleague who has a network. This result alone does not make it invalid.",
	}
	transferring = Advice{
		"请稍后再试，或向转出地和转入地的机关核实。",
		"Try again later, or ask the authorities on both sides of the transfer.",
	}
	askAboutPast = Advice{
		"请查询现在或过去的时间。",
		"Request the current time or a time in the past.",
	}
)

// Advice for credentials that must be rejected.
var (
	suspectForgery = Advice{
		"不予接受。请持证人重新出示原始证照码或原始文件；结果仍相同时，按本单位关于涉嫌伪造的规定处理。",
		"Do not accept it. Ask once more for the original code or file; if the answer is the same, follow your office's rules for suspected forgeries.",
	}
	askTheNamed = Advice{
		"不予接受。请通过官方渠道向证照所称的机关核实；该机关否认签发时，按本单位关于涉嫌伪造的规定处理。",
		"Do not accept it. Ask the authority that it names, through its official channels; if that denies it, follow your office's rules for suspected forgeries.",
	}
	issuerToCorrect = Advice{
		"不予接受。持证人有异议时，请其联系发证机关：只有发证机关能更正自己的登记或重新签发。",
		"Do not accept it. If the holder objects, refer them to the issuing authority: only it can correct its entry or reissue the credential.",
	}
	reissue = Advice{
		"不予接受。请持证人向现在的发证机关申请重新签发。",
		"Do not accept it. The holder can have it reissued by the authority that is now responsible.",
	}
	refreshCode = Advice{
		"请持证人在自己的证照应用中刷新证照码，再扫一次。",
		"Ask the holder to refresh the code in their own app, and scan it again.",
	}
	compareMarks = Advice{
		"请核对加注的接收方和用途是否与本次办理相符。",
		"Check that the marked receiver and purpose match this matter.",
	}
	comparePrintout = Advice{
		"请核对码中的持证人、证照编号和接收方与纸面一致。其余内容须核验加注件的 PDF 文件。",
		"Compare the holder, the number and the receiver in the code with the paper. For anything else, check the copy's PDF file.",
	}
	newCopy = Advice{
		"请持证人为本次用途重新出具加注件，或出示证照码。",
		"Ask the holder for a new copy, made for this purpose, or for the credential's own code.",
	}
	renew = Advice{
		"不予接受。请持证人出示有效的证照，或向发证机关办理延续。",
		"Do not accept it. Ask for one that is in force; the authority that issued it can renew it.",
	}
	waitUntilValid = Advice{
		"生效之后才能接受。日期有误时，请持证人联系发证机关。",
		"It can be accepted from its first day on. If the date is wrong, the authority that issued it can correct it.",
	}
	untilLifted = Advice{
		"目前不予接受。请持证人联系发证机关；恢复之后可以再次核验。",
		"Do not accept it now. The holder can ask the authority that issued it; once the suspension is lifted, check again.",
	}
	ended = Advice{
		"不予接受。持证人有异议时，请其联系发证机关。",
		"Do not accept it. If the holder objects, refer them to the issuing authority.",
	}
	showNewer = Advice{
		"请持证人出示取代它的新证照。",
		"Ask for the newer credential that replaced it.",
	}
	activate = Advice{
		"请持证人先激活证照，再重新出示。",
		"Ask the holder to activate the credential and to show it again.",
	}
)

// Advice for findings that pass with a note.
var (
	nothing = Advice{
		"无需处理。",
		"Nothing needs to be done.",
	}
	notThatType = Advice{
		"请以核验结果中的证照类型为准，不要按证照上的名称采信。",
		"Rely on the type that this result shows, not on the name on the credential.",
	}
	ignoreTheRest = Advice{
		"请以核验结果中的内容为准，不要采信图片、邮件或压缩包中的其他内容。",
		"Rely on what this result shows, not on anything else in the image, e-mail or archive.",
	}
	statusByOtherMeans = Advice{
		"重要事项请向发证机关核实证照现状。",
		"For important matters, ask the issuing authority whether it is still valid.",
	}
	crlByOtherMeans = Advice{
		"重要事项请向发证机关核实其证书未被吊销。",
		"For important matters, ask the issuing authority whether its certificate has been revoked.",
	}
	freshIfItMatters = Advice{
		"重要事项请在数据更新后再次核验。",
		"For important matters, check again when the data is fresh.",
	}
)
