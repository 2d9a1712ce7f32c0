package dialect

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/query"
)

// A Dialect is one of the two interfaces.
type Dialect int

// The dialects.
const (
	National Dialect = iota // GB/T 36906
	CertShare
)

// A ResponseCode is a value of head.status or of result, with its message.
type ResponseCode struct {
	Number  int
	Message string
}

// CodesByDialect holds the equivalent Code for each Dialect.
type CodesByDialect [2]ResponseCode

// The values of head.status. GB/T 36906 defines 0 to 3; the higher numbers in that dialect come
// from Jiangsu.
var (
	Success               = CodesByDialect{{0, "成功"}, {0, "接口调用成功"}}
	BadToken              = CodesByDialect{{1, "未获得授权"}, {11, "身份验证不通过"}}
	MissingParameter      = CodesByDialect{{4, "参数错误"}, {12, "必填参数为空"}}
	NotInForceUnspecified = CodesByDialect{{11, "证照当前无效"}, {21, "证照当前无效"}} // not in force, for an unknown reason

	OutcomeCodes = map[query.Outcome]CodesByDialect{
		query.NotAllowed:  {{1, "未获得授权"}, {100, "无访问该证权限"}},
		query.TryLater:    {{2, "服务超时"}, {99, "服务暂时不可用"}},
		query.NotFound:    {{3, "未检索到记录"}, {10, "未找到匹配的证照信息"}},
		query.Malformed:   {{4, "参数错误"}, {102, "参数值错误"}},
		query.Limited:     {{16, "访问数量已达到峰值"}, {99, "访问数量已达到峰值"}},
		query.NotProvided: {{17, "服务访问限制"}, {2, "证照源未提供此服务接口"}},
	}

	// NotInForceCodes maps the status of a licence to the codes with which a request for its data
	// is refused.
	NotInForceCodes = map[string]CodesByDialect{
		"revoked":       {{11, "已注销"}, {21, "已废止或已注销"}},
		"expired":       {{11, "已过期"}, {22, "已过期"}},
		"suspended":     {{11, "暂时失效"}, {23, "受限使用"}},
		"not-yet-valid": {{11, "未激活"}, {23, "未激活"}},
	}
)

// The values of result in a comparison.
var (
	// MatchResultsByStatus maps the status of a licence to the result that is returned if the data
	// matches.
	MatchResultsByStatus = map[string]CodesByDialect{
		"active":        inBothDialects(0, "信息正确且有效"),
		"not-yet-valid": inBothDialects(1, "信息正确且未激活"),
		"suspended":     inBothDialects(2, "信息正确且暂时失效"),
		"revoked":       inBothDialects(3, "信息正确且证照已失效"),
		"expired":       inBothDialects(3, "信息正确且证照已失效（已过期）"),
	}

	MatchResults = map[query.Match]CodesByDialect{
		query.CannotTell: inBothDialects(4, "信息不全无法验证"),
		query.NoRecord:   inBothDialects(5, "查无此信息"),
		query.Different:  {{6, "信息不一致"}, {7, "部分信息有误或不完整"}},
	}
)

// The values of result when a file is verified.
var (
	FileValid      = inBothDialects(0, "文件验证通过")
	FileInvalid    = CodesByDialect{{1, "文件验证不通过"}, {7, "文件验证不通过"}}
	FileNotRead    = CodesByDialect{{2, "文件无法识别"}, {4, "文件无法识别"}}
	FileNotInForce = inBothDialects(3, "文件当前无效")
	FileCannotTell = inBothDialects(4, "暂时无法判定")
)

func inBothDialects(number int, message string) CodesByDialect {
	return CodesByDialect{{number, message}, {number, message}}
}

// LicenceStatusOf returns the licence status that c stands for in table, which is NotInForceCodes
// or MatchResultsByStatus, or "" if there is none. If several statuses share a number, the message
// decides.
func (d Dialect) LicenceStatusOf(table map[string]CodesByDialect, c ResponseCode) (matchedStatus string) {
	for _, status := range []string{"revoked", "suspended", "expired", "not-yet-valid", "active"} {
		codes, ok := table[status]
		matchesNumber := ok && codes[d].Number == c.Number
		if matchesNumber && (matchedStatus == "" || strings.HasPrefix(c.Message, codes[d].Message)) {
			matchedStatus = status
		}
	}

	return matchedStatus
}

// Code reads a number, which must be present, and its message.
func (r *Reader) Code(number, message any) ResponseCode {
	n, err := strconv.Atoi(r.Text(number))
	if err != nil {
		r.fail(errors.New("a status or result is not a number"))
	}

	return ResponseCode{n, r.Text(message)}
}

// Encrypt encrypts the JSON of v as CertShare does: SM2 in the order C1‖C2‖C3, in hexadecimal.
func Encrypt(key *sm2sig.PublicKey, v any) (string, error) {
	plaintext, err := json.Marshal(v)
	if err != nil {
		return "", err
	}

	ciphertext, err := key.Encrypt(plaintext, sm2sig.C1C2C3)
	return fmt.Sprintf("%X", ciphertext), err
}

// Decrypt reverses Encrypt. It returns v itself if v is not encrypted. key may be nil.
func (r *Reader) Decrypt(key *sm2sig.PrivateKey, v any) any {
	text, _ := v.(string)
	if !strings.HasPrefix(text, "04") {
		return v
	}

	ciphertext, hexErr := hex.DecodeString(text)
	plaintext, err := key.Decrypt(ciphertext, sm2sig.C1C2C3)
	if errors.Is(err, sm2sig.ErrUnavailable) {
		r.fail(err)
		return nil
	}

	if hexErr != nil || err != nil {
		r.fail(sm2sig.ErrDecryption)
		return nil
	}

	return r.JSON(plaintext)
}
