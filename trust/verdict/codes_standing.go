package verdict

import "github.com/hutong-project/hutong/trust/credential"

// The codes of step 4, standing, which also cover the statuses of certificates and seals.
var (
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
	AnchorWithdrawn = signerRevoked.addFinding("anchor-withdrawn", StepStanding, "签发时该机关已被撤销登记",
		"The issuer's authorisation had already been withdrawn when the credential was issued.")
	KeyCompromised = signerRevoked.addFinding("key-compromised", StepStanding, "签发时间在密钥泄露之后",
		"The signing key had already been compromised when the credential was issued.")
	ProvinceWithdrawn = signerRevoked.addFinding("province-withdrawn", StepStanding, "签发时该省份或地区已撤销登记",
		"The province had already left the federation when the credential was issued.")
	CertificateRevoked = signerRevoked.addFinding("certificate-revoked", StepStatus, "签发所用证书已被吊销",
		"A certificate in the signer's chain has been revoked.")
	CertificateSuspended = signerRevoked.addFinding("certificate-suspended", StepStatus, "签发所用证书已被冻结",
		"A certificate in the signer's chain is suspended.")
	SealLost = signerRevoked.addFinding("seal-lost", StepStatus, "签章时该印章已挂失或被吊销",
		"The seal had already been reported lost or revoked when it was used.")
	SealEnded = signerRevoked.addFinding("seal-ended", StepStatus, "签章时该印章已注销或撤销",
		"The seal had already been cancelled or rescinded when it was used.")
	SealSuspended = signerRevoked.addFinding("seal-suspended", StepStatus, "签章时该印章已停用",
		"The seal was used while it was suspended.")
	SealMakerRevoked = signerRevoked.addFinding(Finding(credential.SealMakerRevoked), StepFormat,
		"制章者或其 CA 的证书已被吊销，或制章者的密钥已泄露、登记已撤销",
		"The seal maker's certificate or CA was revoked, its key was compromised, or its authorisation was withdrawn.")
	OtherSignatureRevoked = signerRevoked.addFinding(Finding(credential.OtherSignatureRevoked), StepFormat,
		"文件中其他签名所用的证书已被吊销，或其密钥已泄露、登记已撤销",
		"Another signature in the file relies on a revoked certificate, a compromised key or a withdrawn authorisation.")

	signerEndedLater = defineCode("signer-ended-later", Passed, "签发所用的权限、密钥、证书或印章在证照签发之后才失效或停用",
		"The signer's authorisation, key, certificate or seal became invalid or was suspended, but only after the credential was issued.",
		adviceNoAction)
	AnchorSuspendedLater = signerEndedLater.addFinding("anchor-suspended-later", StepStanding, "该机关的签发权限在签发之后被暂停",
		"The issuer's authorisation was suspended after the credential was issued.")
	AnchorWithdrawnLater = signerEndedLater.addFinding("anchor-withdrawn-later", StepStanding, "该机关在签发之后被撤销登记",
		"The issuer's authorisation was withdrawn after the credential was issued.")
	KeyCompromisedLater = signerEndedLater.addFinding("key-compromised-later", StepStanding, "密钥已泄露，但状态日志证明证照在泄露前签发",
		"The signing key was later compromised, but the status log proves that the credential was issued before then.")
	KeyCompromisedStamped = signerEndedLater.addFinding("key-compromised-stamped", StepStanding,
		"密钥已泄露，但时间戳证明签章发生在泄露之前",
		"The signing key was later compromised, but a timestamp proves that the file was signed before then.")
	CertificateRevokedLater = signerEndedLater.addFinding("certificate-revoked-later", StepStatus, "签发所用证书在签发之后被吊销或注销",
		"A certificate in the signer's chain was revoked or cancelled after the time of issue.")
	SealEndedLater = signerEndedLater.addFinding(Finding(credential.SealEndedLater), StepFormat, "印章在签章之后到期",
		"The seal expired after the file was sealed.")
	SealLostLater = signerEndedLater.addFinding("seal-lost-later", StepStatus, "该印章已挂失或被吊销，但可以证明签章发生在此之前",
		"The seal was later reported lost or revoked, but there is proof that the file was sealed before then.")
	SealSuspendedLater = signerEndedLater.addFinding("seal-suspended-later", StepStatus, "该印章已停用，但可以证明签章发生在停用之前",
		"The seal was later suspended, but there is proof that the file was sealed before then.")
	SealRetiredLater = signerEndedLater.addFinding("seal-retired-later", StepStatus, "该印章在签章之后注销或撤销",
		"The seal was cancelled or rescinded after the file was sealed.")
)
