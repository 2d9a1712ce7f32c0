package verdict

import "github.com/hutong-project/hutong/trust/credential"

// The codes of step 6, format.
var (
	contentUnconfirmed = defineCode("content-unconfirmed", Unknown, "部分内容未经签章，或无法核对",
		"Part of the content is not signed, or cannot be checked.", adviceAskIssuer)
	ContentAppended = contentUnconfirmed.addFinding(Finding(credential.ContentAppended), StepFormat, "签章之后追加了内容",
		"Content was added or changed under a later signature, after the file was sealed.")
	ContentNotCovered = contentUnconfirmed.addFinding(Finding(credential.ContentNotCovered), StepFormat, "签章未覆盖全部内容",
		"A relevant part of the file is not covered by any signature.")
	ContentUndecided = contentUnconfirmed.addFinding(Finding(credential.ContentUndecided), StepFormat, "文件内容无法核对",
		"The file cannot be checked against its signature.")
	OtherSignatureOpen = contentUnconfirmed.addFinding(Finding(credential.OtherSignatureOpen), StepFormat,
		"无法判定文件中的其他签名是否有效", "The validity of another signature in the file could not be determined.")
	DateUnreadable = contentUnconfirmed.addFinding("date-unreadable", StepDates, "证照载明的有效期无法识别",
		"The validity period stated on the credential cannot be read.")
)
