package verdict

// The codes of step 7, dates.
var (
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
	CodeEnded = presentationExpired.addFinding("code-ended", StepDates, "亮证码已过期，请刷新后再出示；证照本身可能仍然有效",
		"This presentation code has expired; the credential itself may still be valid. Ask the holder to refresh the code.")
	CopyEnded = presentationExpired.addFinding("copy-ended", StepDates, "这份加注件已过有效期；证照本身没有到期",
		"This annotated copy has expired; the credential itself has not.")

	TimeZoneUnclear = defineCode("time-zone-unclear", Unknown, "签章时间晚于查询时间或超出证书、印章有效期，但相差不超过 8 小时，可能是时区标注有误",
		"The signing time is after the requested time, or outside the validity period of a certificate or seal, by no more than eight hours. The time zone may have been recorded incorrectly.",
		adviceRetryLater).addDefaultFinding(StepDates)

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
)
