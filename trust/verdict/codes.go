package verdict

import "github.com/hutong-project/hutong/trust/credential"

// This file and the files codes_*.go are the table of reason codes. Each code is followed by its
// findings, and is in the file of the step that usually reports it.
//
// A new finding joins the code whose advice fits. It needs a new code only if somebody must act
// differently on it. Report it with Verdict.report, add a test row that produces it, and regenerate
// the reference pages with go test ./trust/verdict -update.

// The codes whose findings are spread over many steps, including all those of step 3, chain.
var (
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
	AlgorithmMismatch = improperlyIssued.addFinding("algorithm-mismatch", StepSignature, "签名算法与签发机关的密钥不符",
		"The signature algorithm does not match the issuer's key.")
	IssuerRuledOut = improperlyIssued.addFinding("issuer-ruled-out", StepSignature, "该省份已登记此类证照的全部签发机关，该签章单位不在其中",
		"The province states that it has listed all issuers of this credential type, and this signer is not among them.")
	CertificateNotInForce = improperlyIssued.addFinding("certificate-not-in-force", StepChain, "签发时证书不在有效期内",
		"A certificate was not in force at the time of issue.")
	AuthorityMismatch = improperlyIssued.addFinding("authority-mismatch", StepGrant, "证照载明的签发机关与实际签名的机关不一致",
		"The authority named on the credential is not the authority that signed it.")
	PresentationUnbounded = improperlyIssued.addFinding("presentation-unbounded", StepFormat, "亮证码未设有效期或有效期过长",
		"The presentation code has no expiry time, or its validity period is too long.")
	SealNotInForce = improperlyIssued.addFinding(Finding(credential.SealNotInForce), StepFormat, "签章时间不在印章有效期内",
		"The signing time is outside the seal's validity period.")
	SealOfOthers = improperlyIssued.addFinding(Finding(credential.SealOfOthers), StepFormat, "签章单位的证书不在该印章允许使用的证书之列",
		"The signer's certificate is not on the seal's list of permitted signers.")

	enrolmentIncomplete = defineCode("enrolment-incomplete", Unknown, "这份证照超出签发机关或制章者的登记范围或证书用途",
		"The enrolment or certificates of the issuer or the seal maker do not cover this credential.",
		adviceEnrolmentProblem)
	AnchorRefused = enrolmentIncomplete.addFinding("anchor-refused", StepSignature, "签发机关的登记未通过校验",
		"The issuer's entry in the trust list was rejected.")
	AnchorUnreadable = enrolmentIncomplete.addFinding("anchor-unreadable", StepSignature, "当前软件版本无法解析已登记的证书",
		"This release of the software cannot read a certificate in the trust list.")
	ChainUnreadable = enrolmentIncomplete.addFinding("chain-unreadable", StepSignature, "随附证书无法解析",
		"A certificate included in the credential cannot be read.")
	CertificateMayNotSign = enrolmentIncomplete.addFinding("certificate-may-not-sign", StepChain, "该证书不得用于签发证照",
		"The signing certificate is not permitted to issue credentials.")
	RenewalNotListed = enrolmentIncomplete.addFinding("renewal-not-listed", StepChain,
		"印章可能已续期：已登记的证书在签发时不在有效期内，证照所附的同一密钥的证书尚未登记；这不等于伪造",
		"The seal may have been renewed. The enrolled certificate was not in force at the time of issue, and the attached certificate for the same key is not enrolled yet. This does not mean that the credential is forged.")
	AnchorNotYetGranted = enrolmentIncomplete.addFinding("anchor-not-yet-granted", StepStanding, "签发时该机关尚未取得签发权限",
		"The issuer was not yet authorised at the time of issue.")
	RoleNotGranted = enrolmentIncomplete.addFinding("role-not-granted", StepGrant, "该登记项没有签发证照的权限",
		"The signer's entry in the trust list does not permit it to issue credentials.")
	TypeNotGranted = enrolmentIncomplete.addFinding("type-not-granted", StepGrant, "该机关未登记此类证照的签发权限",
		"The issuer is not enrolled to issue this type of credential.")
	FormatNotGranted = enrolmentIncomplete.addFinding("format-not-granted", StepGrant, "该机关未登记此格式证照的签发权限",
		"The issuer is not enrolled to issue credentials in this format.")
	SealMakerLapse = enrolmentIncomplete.addFinding(Finding(credential.SealMakerLapse), StepFormat,
		"制章时制章者的证书不在有效期内，或用途不符",
		"The seal maker's certificate was not in force when the seal was made, or is intended for a different purpose.")
	SealUndecided = enrolmentIncomplete.addFinding(Finding(credential.SealUndecided), StepFormat, "制章者未登记，或印章情况无法判定",
		"The seal maker is not enrolled, or its status could not be determined.")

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
	TooManyCandidates = signerUnconfirmed.addFinding("too-many-candidates", StepSignature, "可能的签发机关过多，无法逐一核对",
		"There are too many possible issuers to check them all.")
	IssuersDisagree = signerUnconfirmed.addFinding("issuers-disagree", StepSignature, "有多个登记项与该签名匹配，但结论不一致",
		"Several trust list entries match the signature, and they give different results.")
	CAReplaced = signerUnconfirmed.addFinding("ca-replaced", StepStatus, "CA 证书已被替换或被吊销（未注明原因），发证省尚未登记其新证书",
		"A CA's certificate was superseded, or revoked with no stated reason, and the issuing province has not yet listed the CA's new certificate.")
	CertificateReplaced = signerUnconfirmed.addFinding("certificate-replaced", StepStatus,
		"印章可能已续期：已登记的证书在签发前已终止或被吊销（未注明原因），证照附有同一密钥的较新证书；这不等于伪造",
		"The seal may have been renewed. The enrolled certificate had been ended, or revoked with no stated reason, and a newer certificate for the same key is attached. This does not mean that the credential is forged.")
	AnchorSuspended = signerUnconfirmed.addFinding("anchor-suspended", StepStanding, "签发时该机关的签发权限已暂停",
		"The credential was issued while the issuer's authorisation was suspended.")
	ProvinceSuspended = signerUnconfirmed.addFinding("province-suspended", StepStanding, "签发时该省份或地区已被暂停",
		"The credential was issued while the province was suspended.")
	KeyCompromisedUnproven = signerUnconfirmed.addFinding("key-compromised-unproven", StepStanding,
		"密钥已泄露，且无法证明证照在泄露前签发",
		"The signing key was compromised, and there is no proof that the credential was issued before then.")
	KeyInDoubt = signerUnconfirmed.addFinding("key-in-doubt", StepStatus,
		"签名密钥可能已泄露：同一密钥的其他证书已被吊销或冻结，或登记了该密钥的其他机关、省份报告了此类情况",
		"The signing key may be compromised. Another certificate for the same key is revoked or suspended, or another authority or province that lists the key has reported it as such.")
	CertificateRevokedUnproven = signerUnconfirmed.addFinding("certificate-revoked-unproven", StepStatus,
		"签发所用证书已被吊销，且无法证明证照在吊销前签发",
		"A certificate in the signer's chain was later revoked, and there is no proof that the credential was issued before then.")
	CertificateSuspendedLater = signerUnconfirmed.addFinding("certificate-suspended-later", StepStatus,
		"签发所用证书在签发之后被冻结", "A certificate in the signer's chain was suspended after the time of issue.")
	CertificateStatusOther = signerUnconfirmed.addFinding("certificate-status-other", StepStatus, "签发所用证书的状态无法判断",
		"The status of a certificate in the signer's chain cannot be determined.")
	SealLostUnproven = signerUnconfirmed.addFinding("seal-lost-unproven", StepStatus, "该印章已挂失或被吊销，且无法证明签章发生在此之前",
		"The seal was later reported lost or revoked, and there is no proof that the file was sealed before then.")
	SealSuspendedUnproven = signerUnconfirmed.addFinding("seal-suspended-unproven", StepStatus, "该印章已停用，且无法证明签章发生在停用之前",
		"The seal was later suspended, and there is no proof that the file was sealed before then.")
	SealStatusOther = signerUnconfirmed.addFinding("seal-status-other", StepStatus, "该印章的状态无法判断",
		"The status of the seal cannot be determined.")

	plainNote = defineCode("note", Passed, "关于签发时间、时间戳、证书或登记项的附注，不影响结论",
		"This is a note about the time of issue, a timestamp, a certificate or a trust list entry. It does not affect the result.",
		adviceNoAction)
	SeveralIssuers = plainNote.addFinding("several-issuers", StepSignature, "有多个登记项与该签名匹配，结论一致",
		"Several trust list entries match the signature, and they all give the same result.")
	CertificateUsageUnusual = plainNote.addFinding("certificate-usage-unusual", StepChain, "证书用途不含签名，但信任清单已指定其用于签发",
		"The certificate's key usage does not include signing, but the trust list designates it for issuing credentials.")
	CACertifiedLater = plainNote.addFinding("ca-certified-later", StepChain, "CA 证书的有效期在签发之后才开始",
		"A CA's certificate only became valid after the credential was issued.")
	SingleSignerCRL = plainNote.addFinding("single-signer-crl", StepStatus, "签章单位的证书为单独准入，不检查其 CA 的证书吊销列表",
		"The signer's certificate was admitted individually, so its CA's revocation list is not checked.")
	IssueTimeAbsent = plainNote.addFinding("issue-time-absent", StepChain, "证照未载明签发时间，按查询时间判断",
		"The credential does not state when it was issued, so the requested time was used instead.")
	AuthorityNonStandard = plainNote.addFinding("authority-nonstandard", StepGrant, "证照载明的签发机关代码不规范",
		"The authority code on the credential is not in the standard format.")
	SealMakerUnusual = plainNote.addFinding(Finding(credential.SealMakerUnusual), StepFormat,
		"制章者的证书已过期或用途不符，但信任清单已指定其用于制章",
		"The seal maker's certificate had expired or is intended for a different purpose, but the trust list designates it for making seals.")
	Timestamped = plainNote.addFinding(Finding(credential.Timestamped), StepFormat, "签章带有可信时间戳，以其时间为准",
		"The signature has a trusted timestamp, which is used as the time of issue.")
	TimestampIgnored = plainNote.addFinding(Finding(credential.TimestampIgnored), StepFormat, "时间戳不可采信，以签章单位自述的时间为准",
		"The timestamp is unreadable or untrusted, so the time stated by the signer is used instead.")
	PhotoOmitted = plainNote.addFinding("photo-omitted", StepStatus, "持证人照片过大或无法读取，已略去",
		"The holder's photo was omitted because it is too large or unreadable.")
	CRLStale = plainNote.addFinding("crl-stale", StepStatus, "CA 的证书吊销列表已过更新时间，但仍在宽限期内",
		"The CA's latest revocation list is overdue for an update, but is still within its grace period.")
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
