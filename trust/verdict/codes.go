package verdict

import "github.com/hutong-project/hutong/trust/credential"

// This file is the table of reason codes, each followed by its findings.
//
// A new finding joins the code whose advice fits. It needs a new code only if somebody must act
// differently on it. Report it with Verdict.report, add a test row that produces it, and regenerate
// the reference pages with go test ./trust/verdict -update.

// The codes for input that could not be read. Nothing was judged, so the holder is not suspected of
// forgery.
var (
	scanIncomplete = defineCode(
		"scan-incomplete",
		Unread,
		"证照码不完整或已损坏",
		"The code is incomplete or damaged.",
		Advice{
			"请重新扫描，或重新发送完整内容，不要手工抄录。仍读不出时，请持证人刷新证照码，或出示带电子签章的证照文件。",
			"Scan the code again, or resend it in full; do not copy it by hand. If it still cannot be read, ask the holder to refresh the code or to show the electronically sealed file.",
		},
	)
	BadBase45 = scanIncomplete.addFinding(
		"bad-base45",
		StepStructure,
		"Base45 编码错误",
		"The text is not valid Base45.",
	)
	BadCompression = scanIncomplete.addFinding(
		"bad-compression",
		StepStructure,
		"压缩数据错误",
		"The compressed data is corrupt.",
	)

	unreadableInput = defineCode(
		"unreadable",
		Unread,
		"内容格式有误、形式不受支持或已加密",
		"The content is malformed, encrypted, or in a form that is not accepted.",
		Advice{
			"重复提交同一内容无法解决问题。请持证人刷新证照码，或重新下载签发时的原文件并完整发送，不要重新打包或加密。仍无法读取的，请向签发机关核实。",
			"Trying the same input again will not help. Ask the holder to refresh the code, or to send the complete original file without repacking or encrypting it. If it still cannot be read, check with the issuing authority.",
		},
	)
	BadCOSE = unreadableInput.addFinding(
		"bad-cose",
		StepStructure,
		"签名结构不符合格式",
		"The signature structure is malformed.",
	)
	BadClaims = unreadableInput.addFinding(
		"bad-claims",
		StepStructure,
		"证照的签名内容不符合格式",
		"The signed claims are malformed.",
	)
	Malformed = unreadableInput.addFinding(
		"malformed",
		StepStructure,
		"内容不符合格式",
		"The content is malformed.",
	)
	FormNotAccepted = unreadableInput.addFinding(
		"form-not-accepted",
		StepStructure,
		"不支持文件所用的形式；这不等于文件损坏或伪造",
		"The file is in a form that is not accepted. This does not mean that it is damaged or forged.",
	)
	FileEncrypted = unreadableInput.addFinding(
		"file-encrypted",
		StepStructure,
		"文件已加密，未能从中读到签名",
		"The file is encrypted, and no signature can be read from it.",
	)

	notACredential = defineCode(
		"not-a-credential",
		Unread,
		"不是证照码，也不是带签章的证照文件",
		"This is not a credential code or a sealed credential file.",
		Advice{
			"请持证人打开证照自己的二维码，或出示带电子签章的原始文件。如果是压缩包或邮件，请取出其中的证照文件单独核验。本身不带签章的文件，请到出具单位的官方网站查验。",
			"Ask the holder for the credential's own QR code, or for the original file with its electronic seal. If this is an archive or an e-mail, extract the credential file and check it separately. If the document is never sealed, check it on its issuer's official website.",
		},
	)
	NotACredential = notACredential.addFinding(
		"not-a-credential",
		StepStructure,
		"不是可核验的证照文件、证照码或其图片",
		"This is not an OFD or PDF file, the text of a code, or an image of a code.",
	)
	OnlyANumber = notACredential.addFinding(
		"only-a-number",
		StepStructure,
		"仅凭号码无法核验；请提供证照的二维码，或带电子签章的 OFD、PDF 文件",
		"A number alone cannot be verified. Provide the credential's QR code, or its sealed OFD or PDF file.",
	)
	NotAQRPayload = notACredential.addFinding(
		"not-a-qr-payload",
		StepStructure,
		"不是证照码的内容",
		"This is not the text of a credential code.",
	)
	WrongPrefix = notACredential.addFinding(
		"wrong-prefix",
		StepStructure,
		"编码前缀不受支持",
		"The code's prefix indicates an unsupported format.",
	)

	// The advice is the only place that names websites. An address in a document is never shown,
	// because a forger chooses it.
	unsigned = defineCode(
		"unsigned",
		Unread,
		"没有签名或电子签章，本系统无法确认真伪",
		"The document has no signature and no electronic seal, so it cannot be confirmed here.",
		Advice{
			"不要仅凭此结果接受或拒绝：数电发票、成绩报告单、参保证明等文件，出具时就可能不带签章。请到出具单位的官方网站查验：发票为 inv-veri.chinatax.gov.cn，英语四六级成绩为 www.neea.edu.cn。请手工输入网址，不要使用文件中的链接或二维码。如该单位的文件通常带有电子签章，请出示者提供下载时的原文件。",
			"Do not accept or refuse the document on this result alone: some issuers do not sign, as with fully digital tax invoices, score reports and social-insurance proofs. Check it on the issuer's official website: inv-veri.chinatax.gov.cn for invoices, or www.neea.edu.cn for CET scores. Type the address yourself, and do not follow a link or QR code in the document. If this issuer normally seals its documents, ask for the file as it was downloaded.",
		},
	)
	Unsigned = unsigned.addFinding(
		"unsigned",
		StepStructure,
		"文件没有签名或电子签章，本系统无法确认其真伪",
		"The file has no signature and no electronic seal, so it cannot be confirmed here.",
	)
	InvoiceCode = unsigned.addFinding(
		"invoice-code",
		StepStructure,
		"内容符合发票二维码的格式；这种码不带签名，本系统无法确认发票真伪",
		"This has the form of a tax invoice's QR code. Such a code has no signature, so the invoice cannot be confirmed here.",
	)

	IsAReceipt = defineCode("is-a-receipt", Unread, "这是回执，不是证照", "This is a receipt, not a credential.", Advice{
		"回执不能代替证照，请持证人出示证照本身。如需查验回执真伪，请在联网的核验页单独提交回执。",
		"A receipt is not a substitute for the credential; ask the holder for the credential itself. To find out whether the receipt is genuine, submit it separately on the online check page.",
	}).addDefaultFinding(StepStructure)

	NoQRCode = defineCode("no-qr-code", Unread, "图片中没有可识别的二维码", "The image contains no readable QR code.", Advice{
		"请重新拍摄，确保二维码完整、清晰、光线均匀，并占画面三分之一以上。",
		"Take the photo again. Make sure that the whole code is visible, in focus and evenly lit, and that it fills at least a third of the image.",
	}).addDefaultFinding(StepStructure)

	UnsupportedImage = defineCode(
		"unsupported-image",
		Unread,
		"不支持这种图片格式",
		"This image format is not supported.",
		Advice{
			"请直接扫描二维码，或发送截图，或改存为 JPEG、PNG 后再试（苹果手机：设置 › 相机 › 格式 › 兼容性最佳）。",
			"Scan the code directly, send a screenshot, or save the image as JPEG or PNG (iPhone: Settings › Camera › Formats › Most Compatible).",
		},
	).addDefaultFinding(StepStructure)

	severalCredentials = defineCode(
		"several-credentials",
		Unread,
		"内容中有多份证照或多个二维码",
		"The input contains more than one credential or QR code.",
		Advice{
			"请一次只出示一份证照、一个二维码。",
			"Present only one credential or QR code at a time.",
		},
	)
	SeveralCredentials = severalCredentials.addFinding(
		"several-credentials",
		StepStructure,
		"内容中有多份证照",
		"The input contains more than one credential.",
	)
	SeveralCodes = severalCredentials.addFinding(
		"several-codes",
		StepStructure,
		"图片中有多个二维码",
		"The image shows more than one QR code.",
	)

	TooLarge = defineCode(
		"too-large",
		Unread,
		"内容大小超过上限",
		"The input or its decompressed content exceeds the size limit.",
		Advice{
			"请出示证照码，或换用较小的文件或照片。",
			"Ask for the credential's code, or use a smaller file or image.",
		},
	).addDefaultFinding(StepStructure)
)

// The codes that make a credential invalid.
var (
	signatureInvalid = defineCode(
		"signature-invalid",
		Failed,
		"签名、印章或时间戳验证失败，或内容已被改动",
		"A signature, seal or timestamp is invalid, or the signed content has been altered.",
		Advice{
			"不予接受。请持证人重新出示原始证照码或原始文件；结果仍相同时，按本单位关于涉嫌伪造的规定处理。",
			"Do not accept the credential. Ask the holder to present the original code or file again. If the result is the same, follow your office's procedure for suspected forgeries.",
		},
	)
	SignatureInvalid = signatureInvalid.addFinding(
		"signature-invalid",
		StepSignature,
		"签名验证失败，内容可能被篡改",
		"The signature is invalid; the content may have been altered.",
	)
	ContentAltered = signatureInvalid.addFinding(
		Finding(credential.ContentAltered),
		StepFormat,
		"文件内容与签章时不一致",
		"A signed part of the file was altered or removed.",
	)
	SealInvalid = signatureInvalid.addFinding(
		Finding(credential.SealInvalid),
		StepFormat,
		"电子印章无效",
		"The seal maker's signature on the electronic seal is invalid.",
	)
	SealFileDiffers = signatureInvalid.addFinding(
		Finding(credential.SealFileDiffers),
		StepFormat,
		"印章文件与签章中的印章不一致",
		"The seal file does not match the seal in the signature.",
	)
	TimestampInvalid = signatureInvalid.addFinding(
		Finding(credential.TimestampInvalid),
		StepFormat,
		"时间戳无效",
		"The timestamp applies to different data, or its signature is invalid.",
	)
	OtherSignatureBad = signatureInvalid.addFinding(
		Finding(credential.OtherSignatureBad),
		StepFormat,
		"文件中的其他签名无效",
		"Another signature in the file is invalid.",
	)

	IssuerImpersonated = defineCode(
		"issuer-impersonated",
		Failed,
		"证照自称由已登记的签发机关签发，但所用密钥不属于该机关",
		"The credential claims to come from a listed authority, but was not signed with that authority's key.",
		Advice{
			"不予接受。请通过官方渠道向证照所称的机关核实；该机关否认签发时，按本单位关于涉嫌伪造的规定处理。",
			"Do not accept the credential. Contact the authority named on it through official channels. If the authority denies issuing it, follow your office's procedure for suspected forgeries.",
		},
	).addDefaultFinding(StepSignature)

	improperlyIssued = defineCode(
		"improperly-issued",
		Failed,
		"签发不合规：签发机关、算法或期限不符，或证书、印章在签发时不可用",
		"The credential was not issued properly, for example because it came from the wrong authority or its certificate or seal was not in force.",
		Advice{
			"不予接受。持证人有异议时，请其联系签发机关，由签发机关更正登记或重新签发。",
			"Do not accept the credential. If the holder objects, refer them to the issuing authority. Only that authority can correct its enrolment or reissue the credential.",
		},
	)
	AlgorithmMismatch = improperlyIssued.addFinding(
		"algorithm-mismatch",
		StepSignature,
		"签名算法与签发机关的密钥不符",
		"The signature algorithm does not match the issuer's key.",
	)
	IssuerRuledOut = improperlyIssued.addFinding(
		"issuer-ruled-out",
		StepSignature,
		"该省份已登记此类证照的全部签发机关，该签章单位不在其中",
		"The province states that it has listed all issuers of this credential type, and this signer is not among them.",
	)
	CertificateNotInForce = improperlyIssued.addFinding(
		"certificate-not-in-force",
		StepChain,
		"签发时证书不在有效期内",
		"A certificate was not in force at the time of issue.",
	)
	AuthorityMismatch = improperlyIssued.addFinding(
		"authority-mismatch",
		StepGrant,
		"证照载明的签发机关与实际签名的机关不一致",
		"The authority named on the credential is not the authority that signed it.",
	)
	PresentationUnbounded = improperlyIssued.addFinding(
		"presentation-unbounded",
		StepFormat,
		"亮证码未设有效期或有效期过长",
		"The presentation code has no expiry time, or its validity period is too long.",
	)
	SealNotInForce = improperlyIssued.addFinding(
		Finding(credential.SealNotInForce),
		StepFormat,
		"签章时间不在印章有效期内",
		"The signing time is outside the seal's validity period.",
	)
	SealOfOthers = improperlyIssued.addFinding(
		Finding(credential.SealOfOthers),
		StepFormat,
		"签章单位的证书不在该印章允许使用的证书之列",
		"The signer's certificate is not on the seal's list of permitted signers.",
	)

	signerRevoked = defineCode(
		"signer-revoked",
		Failed,
		"签发机关已被撤销登记，或签发所用的密钥、证书、印章已泄露、吊销或停用",
		"The authorisation, key, certificate or seal used to issue the credential was withdrawn, compromised, revoked or suspended.",
		Advice{
			"不予接受。问题出在签发环节，持证人未必知情。请持证人向现行签发机关核实，并申请重新签发。",
			"Do not accept the credential. The problem lies with the issuer, and the holder may be unaware of it. Ask the holder to apply to the current issuing authority to have the credential reissued.",
		},
	)
	AnchorWithdrawn = signerRevoked.addFinding(
		"anchor-withdrawn",
		StepStanding,
		"签发时该机关已被撤销登记",
		"The issuer's authorisation had already been withdrawn when the credential was issued.",
	)
	KeyCompromised = signerRevoked.addFinding(
		"key-compromised",
		StepStanding,
		"签发时间在密钥泄露之后",
		"The signing key had already been compromised when the credential was issued.",
	)
	ProvinceWithdrawn = signerRevoked.addFinding(
		"province-withdrawn",
		StepStanding,
		"签发时该省份或地区已退出",
		"The province had already left the federation when the credential was issued.",
	)
	CertificateRevoked = signerRevoked.addFinding(
		"certificate-revoked",
		StepStatus,
		"签发所用证书已被吊销",
		"A certificate in the signer's chain has been revoked.",
	)
	CertificateSuspended = signerRevoked.addFinding(
		"certificate-suspended",
		StepStatus,
		"签发所用证书已被冻结",
		"A certificate in the signer's chain is suspended.",
	)
	SealLost = signerRevoked.addFinding(
		"seal-lost",
		StepStatus,
		"签章时该印章已挂失或被吊销",
		"The seal had already been reported lost or revoked when it was used.",
	)
	SealEnded = signerRevoked.addFinding(
		"seal-ended",
		StepStatus,
		"签章时该印章已注销或撤销",
		"The seal had already been cancelled or rescinded when it was used.",
	)
	SealSuspended = signerRevoked.addFinding(
		"seal-suspended",
		StepStatus,
		"签章时该印章已停用",
		"The seal was used while it was suspended.",
	)
	SealMakerRevoked = signerRevoked.addFinding(
		Finding(credential.SealMakerRevoked),
		StepFormat,
		"制章者或其 CA 的证书已被吊销，或制章者的密钥已泄露、登记已撤销",
		"The seal maker's certificate or CA was revoked, its key was compromised, or its authorisation was withdrawn.",
	)
	OtherSignatureRevoked = signerRevoked.addFinding(
		Finding(credential.OtherSignatureRevoked),
		StepFormat,
		"文件中其他签名所用的证书已被吊销，或其密钥已泄露、登记已撤销",
		"Another signature in the file relies on a revoked certificate, a compromised key or a withdrawn authorisation.",
	)

	Expired = defineCode("expired", Failed, "证照已过有效期", "The credential has expired.", Advice{
		"不予接受。请持证人出示有效的证照，或向签发机关办理延续。",
		"Do not accept the credential. Ask the holder to present a valid credential, or to renew this one with the issuing authority.",
	}).addDefaultFinding(StepDates)

	NotYetValid = defineCode("not-yet-valid", Failed, "证照尚未生效", "The credential is not yet valid.", Advice{
		"生效前不予接受。日期有误的，请持证人联系签发机关。",
		"Do not accept the credential before its start date. If the date is wrong, refer the holder to the issuing authority.",
	}).addDefaultFinding(StepDates)

	presentationExpired = defineCode(
		"presentation-expired",
		Failed,
		"亮证码或加注件已过期；证照本身可能仍然有效",
		"The presented code or copy has expired; the credential itself may still be valid.",
		Advice{
			"请持证人在本人的证照应用中刷新证照码后重新扫描；出示的是加注件的，请其按本次用途重新申领。",
			"Ask the holder to refresh the code in their own app, then scan it again. For an annotated copy, ask for a new copy made for this purpose.",
		},
	)
	CodeEnded = presentationExpired.addFinding(
		"code-ended",
		StepDates,
		"亮证码已过期，请刷新后再出示；证照本身可能仍然有效",
		"This presentation code has expired; the credential itself may still be valid. Ask the holder to refresh the code.",
	)
	CopyEnded = presentationExpired.addFinding(
		"copy-ended",
		StepDates,
		"这份加注件已过有效期；证照本身没有到期",
		"This annotated copy has expired; the credential itself has not.",
	)

	CredentialRevoked = defineCode(
		"credential-revoked",
		Failed,
		"证照已被吊销",
		"The credential has been revoked.",
		adviceDoNotAccept,
	).addDefaultFinding(StepStatus)

	CredentialSuspended = defineCode("credential-suspended", Failed, "证照已被暂扣", "The credential is suspended.", Advice{
		"目前不予接受。请持证人联系签发机关；恢复之后可以再次核验。",
		"Do not accept the credential for now. Refer the holder to the issuing authority. You can check the credential again once the suspension has been lifted.",
	}).addDefaultFinding(StepStatus)

	credentialTerminated = defineCode(
		"credential-terminated",
		Failed,
		"证照已注销、被撤销或已失效",
		"The credential has been cancelled or rescinded, or has lapsed.",
		adviceDoNotAccept,
	)
	CredentialCancelled = credentialTerminated.addFinding(
		"credential-cancelled",
		StepStatus,
		"证照已注销",
		"The credential has been cancelled.",
	)
	CredentialRescinded = credentialTerminated.addFinding(
		"credential-rescinded",
		StepStatus,
		"证照已被撤销",
		"The credential has been rescinded.",
	)
	CredentialLapsed = credentialTerminated.addFinding(
		"credential-lapsed",
		StepStatus,
		"证照已失效",
		"The credential has lapsed.",
	)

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
	CredentialSuperseded = credentialSuperseded.addFinding(
		"credential-superseded",
		StepStatus,
		"证照已变更或延续，由新证照取代",
		"The credential has been replaced by a newer one.",
	)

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
)

// The codes that leave a credential indeterminate. They justify neither accepting nor rejecting it.
var (
	// A third of real PDFs have been changed since they were issued, so nobody is suspected.
	ChangedAfterSealing = defineCode(
		"changed-after-sealing",
		Unknown,
		"文件在签章之后有改动，签章不涵盖改动的部分",
		"The file was changed after it was sealed; the seal does not cover the change.",
		Advice{
			"不要采信文件现在显示的内容。请出示者提供下载时的原文件，或只核验并阅读签章时的版本。阅读软件保存文件也会造成这种改动。",
			"Do not rely on what the file shows now. Ask for the original file as it was downloaded, or check and read only the sealed version. Simply saving the file in a viewer can cause this kind of change.",
		},
	).addDefaultFinding(StepStructure)

	FileRewritten = defineCode(
		"file-rewritten",
		Unknown,
		"文件经软件另存，签章已无法核验",
		"The file has been re-saved by other software, so its seal can no longer be verified.",
		Advice{
			"请出示者重新下载签发时的原文件，不要另存、压缩、合并或打印成 PDF。这种情况很常见，不代表内容有假。",
			"Ask for the original file. It must be downloaded again, and not re-saved, compressed, merged or printed to PDF. This is a common problem and does not mean that the content is false.",
		},
	).addDefaultFinding(StepStructure)

	verificationAborted = defineCode(
		"verification-aborted",
		Unknown,
		"读取或核验未能完成",
		"Reading or verification could not be completed.",
		Advice{
			"请重试，或请持证人改用证照码或另一份文件。仍无法核验的，请联系本节点的运维人员。",
			"Try again, or ask the holder for the credential's code or another copy of the file. If that does not help, contact the operator of this node.",
		},
	)
	TooCostly = verificationAborted.addFinding(
		"too-costly",
		StepStructure,
		"核验所需计算量过大或时间过长，未能完成",
		"Verification could not be completed because it needed too much processing or took too long.",
	)
	ReadingFailed = verificationAborted.addFinding(
		"reading-failed",
		StepStructure,
		"读取未能完成",
		"Reading could not be completed.",
	)

	issuerNotEnrolled = defineCode(
		"issuer-not-enrolled",
		Unknown,
		"签章单位尚未登记，身份未经核实；这不等于伪造",
		"The issuer is not enrolled, so nobody vouches for its identity. This does not mean that the credential is forged.",
		Advice{
			"不要仅凭此结果接受或拒绝。请按原有办法核实：通过签发机关的官方网站或公开电话查询，不要使用证照上给出的联系方式。",
			"Do not accept or refuse the credential on this result alone. Follow your existing procedure: check through the issuing authority's official website or published phone number. Do not use the contact details on the credential.",
		},
	)
	IssuerNotEnrolled = issuerNotEnrolled.addDefaultFinding(StepSignature)
	NoListAsked       = issuerNotEnrolled.addFinding(
		"no-list-asked",
		StepSignature,
		"未查询信任清单，签章单位的身份和吊销情况均未核实；这不等于伪造",
		"No trust list was consulted, so the signer's name is unconfirmed and it is not known whether anything has been revoked. This does not mean that the credential is forged.",
	)

	IssuerInDoubt = defineCode(
		"issuer-in-doubt",
		Unknown,
		"签章单位未登记，且其自称的身份存在疑点",
		"The signer is not enrolled, and there is reason to doubt its claimed identity.",
		Advice{
			"签发机关确认之前不要接受。请通过其官方网站或公开电话核实，不要使用证照上给出的联系方式。持证人未必有过错。",
			"Do not accept the credential until the issuing authority confirms it. Use the authority's official website or published phone number, not the contact details on the credential. The holder is not necessarily at fault.",
		},
	).addDefaultFinding(StepSignature)

	algorithmNotAccepted = defineCode(
		"algorithm-not-accepted",
		Unknown,
		"该签名算法或密钥长度不予采信；这不等于伪造",
		"The signature's algorithm or key length is not accepted. This does not mean that the credential is forged.",
		adviceEnrolmentProblem,
	)
	AlgorithmNotAccepted = algorithmNotAccepted.addDefaultFinding(StepSignature)
	// It is reported in StepSignature if the signature itself is weak, and not only its references.
	AlgorithmWeak = algorithmNotAccepted.addFinding(
		Finding(credential.AlgorithmWeak),
		StepFormat,
		"签名所用的算法、密钥长度或形式已过时，强度不足以排除伪造；这不等于文件有假",
		"The signature's algorithm, key length or form is obsolete, and too weak to rule out a forgery. This does not mean that the file is forged.",
	)
	SignatureNotChecked = algorithmNotAccepted.addFinding(
		"signature-not-checked",
		StepSignature,
		"不支持该签名的算法、密钥长度或形式，未能检查文件是否被改动；这不等于文件有假",
		"The signature's algorithm, key length or form is not supported, so it is not known whether the file was altered. This does not mean that the file is forged.",
	)

	enrolmentIncomplete = defineCode(
		"enrolment-incomplete",
		Unknown,
		"这份证照超出签发机关或制章者的登记范围或证书用途",
		"The enrolment or certificates of the issuer or the seal maker do not cover this credential.",
		adviceEnrolmentProblem,
	)
	AnchorRefused = enrolmentIncomplete.addFinding(
		"anchor-refused",
		StepSignature,
		"签发机关的登记未通过校验",
		"The issuer's entry in the trust list was rejected.",
	)
	ChainUnreadable = enrolmentIncomplete.addFinding(
		"chain-unreadable",
		StepSignature,
		"随附证书无法解析",
		"A certificate included in the credential cannot be read.",
	)
	CertificateMayNotSign = enrolmentIncomplete.addFinding(
		"certificate-may-not-sign",
		StepChain,
		"该证书不得用于签发证照",
		"The signing certificate is not permitted to issue credentials.",
	)
	AnchorNotYetGranted = enrolmentIncomplete.addFinding(
		"anchor-not-yet-granted",
		StepStanding,
		"签发时该机关尚未取得签发权限",
		"The issuer was not yet authorised at the time of issue.",
	)
	RoleNotGranted = enrolmentIncomplete.addFinding(
		"role-not-granted",
		StepGrant,
		"该登记项没有签发证照的权限",
		"The signer's entry in the trust list does not permit it to issue credentials.",
	)
	TypeNotGranted = enrolmentIncomplete.addFinding(
		"type-not-granted",
		StepGrant,
		"该机关未登记此类证照的签发权限",
		"The issuer is not enrolled to issue this type of credential.",
	)
	FormatNotGranted = enrolmentIncomplete.addFinding(
		"format-not-granted",
		StepGrant,
		"该机关未登记此格式证照的签发权限",
		"The issuer is not enrolled to issue credentials in this format.",
	)
	SealMakerLapse = enrolmentIncomplete.addFinding(
		Finding(credential.SealMakerLapse),
		StepFormat,
		"制章时制章者的证书不在有效期内，或用途不符",
		"The seal maker's certificate was not in force when the seal was made, or is intended for a different purpose.",
	)
	SealUndecided = enrolmentIncomplete.addFinding(
		Finding(credential.SealUndecided),
		StepFormat,
		"制章者未登记，或印章情况无法判定",
		"The seal maker is not enrolled, or its status could not be determined.",
	)

	signerUnconfirmed = defineCode(
		"signer-unconfirmed",
		Unknown,
		"无法确认签章单位，或无法确认其权限、密钥、证书、印章在签发时可用",
		"It is not possible to confirm who signed the credential, or that their authorisation, key, certificate and seal were valid at the time.",
		Advice{
			"问题出在签发机关的权限、证书或印章，不代表持证人有过错。请向签发机关核实后再办理。",
			"The problem lies with the issuer's authorisation, certificate or seal, and does not mean that the holder is at fault. Check with the issuing authority before you proceed.",
		},
	)
	TooManyCandidates = signerUnconfirmed.addFinding(
		"too-many-candidates",
		StepSignature,
		"可能的签发机关过多，无法逐一核对",
		"There are too many possible issuers to check them all.",
	)
	IssuersDisagree = signerUnconfirmed.addFinding(
		"issuers-disagree",
		StepSignature,
		"有多个登记项与该签名匹配，但结论不一致",
		"Several trust list entries match the signature, and they give different results.",
	)
	CAReplaced = signerUnconfirmed.addFinding(
		"ca-replaced",
		StepStatus,
		"CA 证书已被替换或被吊销（未注明原因），发证省尚未登记其新证书",
		"A CA's certificate was superseded, or revoked with no stated reason, and the issuing province has not yet listed the CA's new certificate.",
	)
	AnchorSuspended = signerUnconfirmed.addFinding(
		"anchor-suspended",
		StepStanding,
		"签发时该机关的签发权限已暂停",
		"The credential was issued while the issuer's authorisation was suspended.",
	)
	ProvinceSuspended = signerUnconfirmed.addFinding(
		"province-suspended",
		StepStanding,
		"签发时该省份或地区已被暂停",
		"The credential was issued while the province was suspended.",
	)
	KeyCompromisedUnproven = signerUnconfirmed.addFinding(
		"key-compromised-unproven",
		StepStanding,
		"密钥已泄露，且无法证明证照在泄露前签发",
		"The signing key was compromised, and there is no proof that the credential was issued before then.",
	)
	KeyInDoubt = signerUnconfirmed.addFinding(
		"key-in-doubt",
		StepStatus,
		"签名密钥可能已泄露：同一密钥的其他证书已被吊销或冻结，或登记了该密钥的其他机关、省份报告了此类情况",
		"The signing key may be compromised. Another certificate for the same key is revoked or suspended, or another authority or province that lists the key has reported it as such.",
	)
	CertificateRevokedUnproven = signerUnconfirmed.addFinding(
		"certificate-revoked-unproven",
		StepStatus,
		"签发所用证书已被吊销，且无法证明证照在吊销前签发",
		"A certificate in the signer's chain was later revoked, and there is no proof that the credential was issued before then.",
	)
	CertificateSuspendedLater = signerUnconfirmed.addFinding(
		"certificate-suspended-later",
		StepStatus,
		"签发所用证书在签发之后被冻结",
		"A certificate in the signer's chain was suspended after the time of issue.",
	)
	CertificateStatusOther = signerUnconfirmed.addFinding(
		"certificate-status-other",
		StepStatus,
		"签发所用证书的状态无法判断",
		"The status of a certificate in the signer's chain cannot be determined.",
	)
	SealLostUnproven = signerUnconfirmed.addFinding(
		"seal-lost-unproven",
		StepStatus,
		"该印章已挂失或被吊销，且无法证明签章发生在此之前",
		"The seal was later reported lost or revoked, and there is no proof that the file was sealed before then.",
	)
	SealSuspendedUnproven = signerUnconfirmed.addFinding(
		"seal-suspended-unproven",
		StepStatus,
		"该印章已停用，且无法证明签章发生在停用之前",
		"The seal was later suspended, and there is no proof that the file was sealed before then.",
	)
	SealStatusOther = signerUnconfirmed.addFinding(
		"seal-status-other",
		StepStatus,
		"该印章的状态无法判断",
		"The status of the seal cannot be determined.",
	)

	contentUnconfirmed = defineCode(
		"content-unconfirmed",
		Unknown,
		"部分内容未经签章，或无法核对",
		"Part of the content is not signed, or cannot be checked.",
		adviceAskIssuer,
	)
	ContentAppended = contentUnconfirmed.addFinding(
		Finding(credential.ContentAppended),
		StepFormat,
		"签章之后追加了内容",
		"Content was added or changed under a later signature, after the file was sealed.",
	)
	ContentNotCovered = contentUnconfirmed.addFinding(
		Finding(credential.ContentNotCovered),
		StepFormat,
		"签章未覆盖全部内容",
		"A relevant part of the file is not covered by any signature.",
	)
	ContentUndecided = contentUnconfirmed.addFinding(
		Finding(credential.ContentUndecided),
		StepFormat,
		"文件内容无法核对",
		"The file cannot be checked against its signature.",
	)
	OtherSignatureOpen = contentUnconfirmed.addFinding(
		Finding(credential.OtherSignatureOpen),
		StepFormat,
		"无法判定文件中的其他签名是否有效",
		"The validity of another signature in the file could not be determined.",
	)
	DateUnreadable = contentUnconfirmed.addFinding(
		"date-unreadable",
		StepDates,
		"证照载明的有效期无法识别",
		"The validity period stated on the credential cannot be read.",
	)

	TimeZoneUnclear = defineCode(
		"time-zone-unclear",
		Unknown,
		"签章时间晚于查询时间或超出证书、印章有效期，但相差不超过 8 小时，可能是时区标注有误",
		"The signing time is after the requested time, or outside the validity period of a certificate or seal, by no more than eight hours. The time zone may have been recorded incorrectly.",
		adviceRetryLater,
	).addDefaultFinding(StepDates)

	statusUnknown = defineCode(
		"status-unknown",
		Unknown,
		"无法确定证照的状态",
		"The credential's status cannot be determined.",
		adviceAskIssuer,
	)
	CredentialStatusOther = statusUnknown.addFinding(
		"credential-status-other",
		StepStatus,
		"证照状态登记为“其他”，无法判断是否有效",
		"The credential's status is recorded as other, so its validity cannot be determined.",
	)
	StatusInDoubt = statusUnknown.addFinding(
		"status-in-doubt",
		StepStatus,
		"该证照或其证书曾有暂扣、吊销等记录，该记录已作废，签发机关尚未重新声明状态",
		"An adverse status was once recorded for the credential or its certificate. That record is no longer trusted, and the issuing authority has not yet reconfirmed the status.",
	)
	VersionNotStated = statusUnknown.addFinding(
		"version-not-stated",
		StepStatus,
		"该证照的旧版本已被暂扣、吊销或撤销，签发机关尚未声明本版本的状态",
		"An earlier version of the credential is suspended, revoked or rescinded, and the issuing authority has not yet stated the status of this version.",
	)
	StatusNotCovered = statusUnknown.addFinding(
		"status-not-covered",
		StepStatus,
		"所查询的时间不在状态日志的记录范围内",
		"The status log does not cover the requested time.",
	)
	LicenceNotListed = statusUnknown.addFinding(
		"licence-not-listed",
		StepStatus,
		"签发机关实行全量登记，但尚未登记本证照；本证照可能刚刚签发，也可能已经失效",
		"The issuing authority lists all its licences, but has not listed this one. The licence may simply be new, or it may no longer be in force.",
	)
	StatusSubjectMissing = statusUnknown.addFinding(
		"status-subject-missing",
		StepStatus,
		"证照缺少用于查询状态的标识",
		"The credential has no handle or identifier for looking up its status.",
	)
	HandleMismatch = statusUnknown.addFinding(
		"handle-mismatch",
		StepStatus,
		"证照的状态编号与其证照标识不符",
		"The credential's status handle does not match its identifier.",
	)
	ProvinceSuspendedLater = statusUnknown.addFinding(
		"province-suspended-later",
		StepStatus,
		"该省份或地区现已暂停：签名无误，证照状态不明",
		"The province is currently suspended. The signature is correct, but the credential's status is unknown.",
	)
	ProvinceWithdrawnLater = statusUnknown.addFinding(
		"province-withdrawn-later",
		StepStatus,
		"该省份或地区已退出：签名无误，证照状态不明",
		"The province has left the federation. The signature is correct, but the credential's status is unknown.",
	)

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
	HeartbeatOverdue = statusNotReported.addFinding(
		"heartbeat-overdue",
		StepStatus,
		"签发机关心跳超时，证照现状不明",
		"The issuing authority's heartbeat is overdue, so the credential's current status is unknown.",
	)
	AuthorityNotLoaded = statusNotReported.addFinding(
		"authority-not-loaded",
		StepStatus,
		"签发机关的证照状态尚未全部载入",
		"The issuing authority has not finished loading the statuses of its credentials.",
	)
	IdentifierNotLinked = statusNotReported.addFinding(
		"identifier-not-linked",
		StepStatus,
		"证照库只返回了本省的证照号码，无法按证照标识查询状态",
		"The licence store returned only a provincial licence number, so any status recorded under the national identifier could not be looked up.",
	)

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

	crlUnavailable = defineCode(
		"crl-unavailable",
		Unknown,
		"尚未取得 CA 的证书吊销列表，或该列表已超过宽限期",
		"The CA's revocation list is missing or past its grace period.",
		adviceRetryLater,
	)
	CRLNotLoaded = crlUnavailable.addFinding(
		"crl-not-loaded",
		StepStatus,
		"发证省尚未取得 CA 的证书吊销列表，与持证人无关",
		"The issuing province has not yet obtained the CA's revocation list. This is not the holder's fault.",
	)
	CRLPastGrace = crlUnavailable.addFinding(
		"crl-past-grace",
		StepStatus,
		"CA 的证书吊销列表已超过宽限期，证书现状不明",
		"The CA's latest revocation list is past its grace period, so the certificate's current status is unknown.",
	)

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
	RequirementNotMet = requirementNotMet.addFinding(
		"requirement-not-met",
		StepStatus,
		"证照的持证人、类型或发证省与所要求的不符",
		"The credential's holder, type or issuing province does not match the request.",
	)
	CodeOfAnother = requirementNotMet.addFinding(
		"code-of-another",
		StepStatus,
		"此码无法证实所查询的持证人或证照",
		"The code does not confirm the holder or credential that you specified.",
	)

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

	// From here to clock-in-doubt, the verifier's data is at fault. Clients use these codes to
	// decide whether to try another address.
	staleData = defineCode(
		"stale-data",
		Unknown,
		"该省份的数据或信任清单未及时更新",
		"The province's data or trust list is out of date.",
		adviceRetryLater,
	)
	StaleHead = staleData.addFinding(
		"stale-head",
		StepFreshness,
		"该省份的数据未及时更新",
		"The latest data from the province is out of date.",
	)
	StaleTrustList = staleData.addFinding(
		"stale-trust-list",
		StepFreshness,
		"该省份的信任清单已过更新期限",
		"The province's trust list is overdue for an update.",
	)
	IssuerUnknownInOldList = staleData.addFinding(
		"issuer-unknown-in-old-list",
		StepSignature,
		"未查到该签发机关，但信任清单未及时更新",
		"The issuer was not found, but the trust list is out of date.",
	)

	dataPastGrace = defineCode(
		"data-past-grace",
		Unknown,
		"数据已超过宽限期，现状不明",
		"The data is past its grace period, so the current status is unknown.",
		adviceRetryLater,
	)
	PastGrace = dataPastGrace.addFinding(
		"past-grace",
		StepFreshness,
		"数据已超过宽限期",
		"The data is past its grace period.",
	)
	CredentialSuspendedPastGrace = dataPastGrace.addFinding(
		"credential-suspended-past-grace",
		StepStatus,
		"证照曾被暂扣，数据过旧，现状不明",
		"The credential was suspended, and the data is too old to show whether the suspension still applies.",
	)
	CertificateSuspendedPastGrace = dataPastGrace.addFinding(
		"certificate-suspended-past-grace",
		StepStatus,
		"签发所用证书曾被冻结，数据过旧，现状不明",
		"A certificate in the signer's chain was suspended, and the data is too old to show whether the suspension still applies.",
	)
	SealSuspendedPastGrace = dataPastGrace.addFinding(
		"seal-suspended-past-grace",
		StepStatus,
		"该印章曾被停用，数据过旧，现状不明",
		"The seal was suspended, and the data is too old to show whether the suspension still applies.",
	)

	TrustListUnavailable = defineCode(
		"trust-list-unavailable",
		Unknown,
		"没有该省份有效的信任清单",
		"No valid trust list is available for the province.",
		adviceRetryLater,
	).addDefaultFinding(StepSignature)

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
	ProvinceEquivocating = equivocation.addFinding(
		"province-equivocating",
		StepFreshness,
		"该省份发布了互相矛盾的数据",
		"The province has published conflicting data.",
	)
	NationalListContested = equivocation.addFinding(
		"national-list-contested",
		StepFreshness,
		"出现两份编号相同、内容不同的国家清单",
		"Two different national lists have the same number.",
	)

	verifierNotReady = defineCode(
		"verifier-not-ready",
		Unknown,
		"本节点缺少所需的数据或密钥，或需要运维处理",
		"This node is missing data or keys, or needs attention from its operator.",
		adviceAskOperator,
	)
	NotConfigured = verifierNotReady.addFinding(
		"not-configured",
		StepSignature,
		"本节点尚无国家清单",
		"This node has no national list.",
	)
	ClusterDisagrees = verifierNotReady.addFinding(
		"cluster-disagrees",
		StepSignature,
		"本省各节点的数据不一致，待运维人员处理",
		"This province's nodes have inconsistent data, which an operator must resolve.",
	)
	StatusNotConfigured = verifierNotReady.addFinding(
		"status-not-configured",
		StepStatus,
		"本节点没有状态日志",
		"This node has no status log.",
	)
	StatusUnavailable = verifierNotReady.addFinding(
		"status-unavailable",
		StepStatus,
		"状态日志无法读取",
		"The status log could not be read.",
	)
	SubjectKeyMissing = verifierNotReady.addFinding(
		"subject-key-missing",
		StepStatus,
		"缺少查询所需的索引密钥，证照状态不明",
		"The credential's status is unknown, because the subject key needed to look it up is not available here.",
	)
	StaleNationalList = verifierNotReady.addFinding(
		"stale-national-list",
		StepFreshness,
		"国家清单已过更新期限",
		"The national list is overdue for an update.",
	)
	NationalListBehind = verifierNotReady.addFinding(
		"national-list-behind",
		StepFreshness,
		"国家清单已有新版本，本节点尚未取得",
		"A newer national list exists but has not been received.",
	)
	EvidenceUnavailable = verifierNotReady.addFinding(
		"evidence-unavailable",
		StepFreshness,
		"没有可用的数据",
		"No data is available to check the credential against.",
	)
	FormatNotRead = verifierNotReady.addFinding(
		"format-not-read",
		StepFreshness,
		"本节点程序版本过旧，无法识别现行数据格式",
		"This node's software is too old to read the current format version.",
	)

	ClockInDoubt = defineCode(
		"clock-in-doubt",
		Unknown,
		"本节点时钟异常",
		"This node's clock is unreliable.",
		adviceAskOperator,
	).addDefaultFinding(StepDates)

	// The remaining codes concern a province's own code.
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
	CodeNeedsHome = codeNeedsHome.addFinding(
		"code-needs-home",
		StepStatus,
		"这是省份或部委自行发放的码，须联网向发码方核验",
		"This is a province's or ministry's own code. It must be checked online with the body that issued it.",
	)
	CodeMayNeedHome = codeNeedsHome.addFinding(
		"code-may-need-home",
		StepStatus,
		"如果这是某省自行发放的码，则只能通过节点向该省核验",
		"If this is a province's own code, only that province can check it, and the request must go through a node.",
	)
	CodeNeedsPurpose = codeNeedsHome.addFinding(
		"code-needs-purpose",
		StepStatus,
		"未填写用途（办理事项），此码未发往发证省",
		"No purpose was stated, so the code was not sent to its home province.",
	)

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
	CodeUnknown = codeNeedsRefresh.addFinding(
		"code-unknown",
		StepStatus,
		"发证省查不到此码",
		"The home province has no record of this code.",
	)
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
)

// The codes of steps that passed with a note.
var (
	PartJudged = defineCode(
		"part-judged",
		Passed,
		"仅核验了其中的证照码或证照文件，未核验其余内容",
		"Only the embedded code or credential file was checked, not the surrounding content.",
		Advice{
			"请以核验结果中的内容为准，不要采信图片、邮件或压缩包中的其他内容。",
			"Rely on what this result shows, not on anything else in the image, e-mail or archive.",
		},
	).addDefaultFinding(StepStructure)

	LaterSignature = defineCode(
		"later-signature",
		Passed,
		"文件中有事后追加的签章或签名，不能认定为签发机关所加，未予采信",
		"The file has a seal or signature that was added later. It cannot be attributed to the issuer and was ignored.",
		Advice{
			"请只采信签发机关签署的内容。追加的签章可能遮盖内容，请以本系统显示的内容为准。",
			"Rely only on what the issuer signed. A seal that was added later can hide content, so read the file as it is displayed in this system.",
		},
	).addDefaultFinding(StepStructure)

	TypeNameMismatch = defineCode(
		"type-name-mismatch",
		Passed,
		"证照上的名称属于全国目录中的另一类证照",
		"The name on the credential belongs to a different credential type in the national catalogue.",
		Advice{
			"请以核验结果中的证照类型为准，不要按证照上的名称采信。",
			"Rely on the credential type shown in this result, not on the name on the credential.",
		},
	).addDefaultFinding(StepGrant)

	ExpiryNotStated = defineCode(
		"expiry-not-stated",
		Passed,
		"系统未掌握此文件的有效期截止日期",
		"No expiry date is known for this file.",
		Advice{
			"请核对文件上写明的日期。",
			"Check the dates shown in the file.",
		},
	).addDefaultFinding(StepDates)

	AnnotatedCopy = defineCode(
		"annotated-copy",
		Passed,
		"这是加注件，仅限所注明的接收方和用途",
		"This is an annotated copy. It may be used only by the recipient and for the purpose stated on it.",
		Advice{
			"请核对加注的接收方和用途是否与本次办理相符。",
			"Check that the recipient and purpose stated on the copy match the matter that you are handling.",
		},
	).addDefaultFinding(StepDates)

	PrintedCopy = defineCode(
		"printed-copy",
		Passed,
		"仅核验了加注件上的核验码，未核验纸面内容",
		"Only the code on the annotated copy was checked, not the printed content.",
		Advice{
			"请核对码中的持证人、证照编号和接收方与纸面一致。其余内容须核验加注件的 PDF 文件。",
			"Check that the holder, credential number and recipient in the code match the printout. To verify anything else, check the copy's PDF file.",
		},
	).addDefaultFinding(StepDates)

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
		"签发所用证书载有吊销列表地址，但发证省未获取该列表",
		"The signer's certificate refers to a revocation list that the issuing province does not fetch.",
		Advice{
			"重要事项请向签发机关核实其证书未被吊销。",
			"For important matters, ask the issuing authority whether its certificate has been revoked.",
		},
	).addDefaultFinding(StepStatus)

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

	HomeConfirmed = defineCode(
		"home-confirmed",
		Passed,
		"本结论的依据是发证省的在线答复，而非签名",
		"This result is based on an online response from the home province, not on a signature.",
		adviceNoAction,
	).addDefaultFinding(StepStatus)

	signerEndedLater = defineCode(
		"signer-ended-later",
		Passed,
		"签发所用的权限、密钥、证书或印章在证照签发之后才失效或停用",
		"The signer's authorisation, key, certificate or seal became invalid or was suspended, but only after the credential was issued.",
		adviceNoAction,
	)
	AnchorSuspendedLater = signerEndedLater.addFinding(
		"anchor-suspended-later",
		StepStanding,
		"该机关的签发权限在签发之后被暂停",
		"The issuer's authorisation was suspended after the credential was issued.",
	)
	AnchorWithdrawnLater = signerEndedLater.addFinding(
		"anchor-withdrawn-later",
		StepStanding,
		"该机关在签发之后被撤销登记",
		"The issuer's authorisation was withdrawn after the credential was issued.",
	)
	KeyCompromisedLater = signerEndedLater.addFinding(
		"key-compromised-later",
		StepStanding,
		"密钥已泄露，但状态日志证明证照在泄露前签发",
		"The signing key was later compromised, but the status log proves that the credential was issued before then.",
	)
	KeyCompromisedStamped = signerEndedLater.addFinding(
		"key-compromised-stamped",
		StepStanding,
		"密钥已泄露，但时间戳证明签章发生在泄露之前",
		"The signing key was later compromised, but a timestamp proves that the file was signed before then.",
	)
	CertificateRevokedLater = signerEndedLater.addFinding(
		"certificate-revoked-later",
		StepStatus,
		"签发所用证书在签发之后被吊销或注销",
		"A certificate in the signer's chain was revoked or cancelled after the time of issue.",
	)
	SealEndedLater = signerEndedLater.addFinding(
		Finding(credential.SealEndedLater),
		StepFormat,
		"印章在签章之后到期",
		"The seal expired after the file was sealed.",
	)
	SealLostLater = signerEndedLater.addFinding(
		"seal-lost-later",
		StepStatus,
		"该印章已挂失或被吊销，但可以证明签章发生在此之前",
		"The seal was later reported lost or revoked, but there is proof that the file was sealed before then.",
	)
	SealSuspendedLater = signerEndedLater.addFinding(
		"seal-suspended-later",
		StepStatus,
		"该印章已停用，但可以证明签章发生在停用之前",
		"The seal was later suspended, but there is proof that the file was sealed before then.",
	)
	SealRetiredLater = signerEndedLater.addFinding(
		"seal-retired-later",
		StepStatus,
		"该印章在签章之后注销或撤销",
		"The seal was cancelled or rescinded after the file was sealed.",
	)

	plainNote = defineCode(
		"note",
		Passed,
		"关于签发时间、时间戳、证书或登记项的附注，不影响结论",
		"This is a note about the time of issue, a timestamp, a certificate or a trust list entry. It does not affect the result.",
		adviceNoAction,
	)
	SeveralIssuers = plainNote.addFinding(
		"several-issuers",
		StepSignature,
		"有多个登记项与该签名匹配，结论一致",
		"Several trust list entries match the signature, and they all give the same result.",
	)
	CertificateUsageUnusual = plainNote.addFinding(
		"certificate-usage-unusual",
		StepChain,
		"证书用途不含签名，但信任清单已指定其用于签发",
		"The certificate's key usage does not include signing, but the trust list designates it for issuing credentials.",
	)
	CACertifiedLater = plainNote.addFinding(
		"ca-certified-later",
		StepChain,
		"CA 证书的有效期在签发之后才开始",
		"A CA's certificate only became valid after the credential was issued.",
	)
	SingleSignerCRL = plainNote.addFinding(
		"single-signer-crl",
		StepStatus,
		"签章单位的证书为单独准入，不检查其 CA 的证书吊销列表",
		"The signer's certificate was admitted individually, so its CA's revocation list is not checked.",
	)
	IssueTimeAbsent = plainNote.addFinding(
		"issue-time-absent",
		StepChain,
		"证照未载明签发时间，按查询时间判断",
		"The credential does not state when it was issued, so the requested time was used instead.",
	)
	AuthorityNonStandard = plainNote.addFinding(
		"authority-nonstandard",
		StepGrant,
		"证照载明的签发机关代码不规范",
		"The authority code on the credential is not in the standard format.",
	)
	SealMakerUnusual = plainNote.addFinding(
		Finding(credential.SealMakerUnusual),
		StepFormat,
		"制章者的证书已过期或用途不符，但信任清单已指定其用于制章",
		"The seal maker's certificate had expired or is intended for a different purpose, but the trust list designates it for making seals.",
	)
	Timestamped = plainNote.addFinding(
		Finding(credential.Timestamped),
		StepFormat,
		"签章带有可信时间戳，以其时间为准",
		"The signature has a trusted timestamp, which is used as the time of issue.",
	)
	TimestampIgnored = plainNote.addFinding(
		Finding(credential.TimestampIgnored),
		StepFormat,
		"时间戳不可采信，以签章单位自述的时间为准",
		"The timestamp is unreadable or untrusted, so the time stated by the signer is used instead.",
	)
	PhotoOmitted = plainNote.addFinding(
		"photo-omitted",
		StepStatus,
		"持证人照片过大或无法读取，已略去",
		"The holder's photo was omitted because it is too large or unreadable.",
	)
	CRLStale = plainNote.addFinding(
		"crl-stale",
		StepStatus,
		"CA 的证书吊销列表已过更新时间，但仍在宽限期内",
		"The CA's latest revocation list is overdue for an update, but is still within its grace period.",
	)
)

// Advice that several codes share.
var (
	adviceDoNotAccept = Advice{
		"不予接受。持证人有异议时，请其联系签发机关。",
		"Do not accept the credential. If the holder objects, refer them to the issuing authority.",
	}
	adviceEnrolmentProblem = Advice{
		"问题出在签发机关的登记或证书，不代表持证人有过错。请向签发机关核实后再办理。",
		"The problem lies with the issuing authority's enrolment or certificates, and does not mean that the holder is at fault. Check with the issuing authority before you proceed.",
	}
	adviceAskIssuer = Advice{
		"请向签发机关核实后再办理。",
		"Check with the issuing authority before you proceed.",
	}
	adviceRetryLater = Advice{
		"请稍后再试。急需办理时，请向签发机关核实。",
		"Try again later. If the matter is urgent, check with the issuing authority.",
	}
	adviceAskOperator = Advice{
		"这是本节点的问题，与证照本身无关，请勿因此拒绝持证人。请联系本节点的运维人员，并暂用其他方式核实。",
		"The problem lies with this node, not with the credential, so do not turn the holder away because of it. Contact the operator of this node, and check the credential by other means in the meantime.",
	}
	adviceNoAction = Advice{
		"无需处理。",
		"No action is needed.",
	}
)
