package verdict

import "github.com/hutong-project/hutong/trust/credential"

// The codes of step 2, signature.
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
	SignatureInvalid = signatureInvalid.addFinding("signature-invalid", StepSignature, "签名验证失败，内容可能被篡改",
		"The signature is invalid; the content may have been altered.")
	ContentAltered = signatureInvalid.addFinding(Finding(credential.ContentAltered), StepFormat, "文件内容与签章时不一致",
		"A signed part of the file was altered or removed.")
	SealInvalid = signatureInvalid.addFinding(Finding(credential.SealInvalid), StepFormat, "电子印章无效",
		"The seal maker's signature on the electronic seal is invalid.")
	SealFileDiffers = signatureInvalid.addFinding(Finding(credential.SealFileDiffers), StepFormat, "印章文件与签章中的印章不一致",
		"The seal file does not match the seal in the signature.")
	TimestampInvalid = signatureInvalid.addFinding(Finding(credential.TimestampInvalid), StepFormat, "时间戳无效",
		"The timestamp applies to different data, or its signature is invalid.")
	OtherSignatureBad = signatureInvalid.addFinding(Finding(credential.OtherSignatureBad), StepFormat, "文件中的其他签名无效",
		"Another signature in the file is invalid.")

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
	NoListAsked       = issuerNotEnrolled.addFinding("no-list-asked", StepSignature, "未查询信任清单，签章单位的身份和吊销情况均未核实；这不等于伪造",
		"No trust list was consulted, so the signer's name is unconfirmed and it is not known whether anything has been revoked. This does not mean that the credential is forged.")
	RenewalNotChecked = issuerNotEnrolled.addFinding("renewal-not-checked", StepChain,
		"签发时所附证书不在有效期内；除非已为同一密钥登记了当时有效的证书，否则节点会判为无效",
		"The attached certificate was not in force at the time of issue. A node rejects the credential unless another certificate for the same key is enrolled and was in force.")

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

	algorithmNotAccepted = defineCode("algorithm-not-accepted", Unknown, "该签名算法或密钥长度不予采信；这不等于伪造",
		"The signature's algorithm or key length is not accepted. This does not mean that the credential is forged.",
		adviceEnrolmentProblem)
	AlgorithmNotAccepted = algorithmNotAccepted.addDefaultFinding(StepSignature)
	// It is reported in StepSignature if the signature itself is weak, and not only its references.
	AlgorithmWeak = algorithmNotAccepted.addFinding(Finding(credential.AlgorithmWeak), StepFormat,
		"签名所用的算法、密钥长度或形式已过时，强度不足以排除伪造；这不等于文件有假",
		"The signature's algorithm, key length or form is obsolete, and too weak to rule out a forgery. This does not mean that the file is forged.")
	SignatureNotChecked = algorithmNotAccepted.addFinding("signature-not-checked", StepSignature,
		"不支持该签名的算法、密钥长度或形式，未能检查文件是否被改动；这不等于文件有假",
		"The signature's algorithm, key length or form is not supported, so it is not known whether the file was altered. This does not mean that the file is forged.")
)
