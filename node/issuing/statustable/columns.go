package statustable

import (
	"slices"

	"github.com/hutong-project/hutong/node/base/sheet"
	"github.com/hutong-project/hutong/trust/credential/fields"
)

// The columns that the connector's tables have too.
var (
	Identifier       = sheet.Column{NameEN: "identifier", NameZH: "证照标识", Field: fields.Identifier, Optional: true}
	Handle           = sheet.Column{NameEN: "handle", NameZH: "状态句柄", Optional: true}
	Subject          = sheet.Column{NameEN: "subject", NameZH: "主体", Optional: true}
	Status           = sheet.Column{NameEN: "status", NameZH: "状态", Alias: "证照状态"}
	Reason           = sheet.Column{NameEN: "reason", NameZH: "原因", Optional: true}
	SourceStatusCode = sheet.Column{NameEN: "sourceStatusCode", NameZH: "源状态码", Optional: true}
	Effective        = sheet.Column{NameEN: "effective", NameZH: "生效时间", Alias: "生效日期", Optional: true}

	Expires = sheet.Column{
		NameEN:   "expires",
		NameZH:   "证照有效期截止日期",
		Alias:    "有效期截止日期",
		Field:    fields.ExpiryDate,
		Optional: true,
	}
)

// PrintedNumber is a column that no table may have, because a printed number has no status in the log.
var PrintedNumber = sheet.Column{NameEN: "localNumber", NameZH: "本省证照号码", Field: fields.Number}

// ledgerDigests marks a ledger that the console has exported. An old or edited ledger would undo later
// changes.
var ledgerDigests = sheet.Column{NameEN: "Digests", NameZH: "摘要"}

// uploadColumns do not include the subject. A file's digest looks like a subject, but a status
// published under it would have no effect.
var uploadColumns = []sheet.Column{Identifier, Handle, Status, Reason, SourceStatusCode, Effective}

// importColumns add the successor, and the columns of `hutong issuer show --doubts`.
var importColumns = slices.Concat(uploadColumns, []sheet.Column{
	{NameEN: "successor", NameZH: "新证照标识", Optional: true},
	{NameEN: "kind", NameZH: "类别", Optional: true},
	Subject,
	Expires,
})
