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

// A Code is a value of head.status or of result, with its words.
type Code struct {
	Number int
	Words  string
}

// Codes holds the Code of one meaning in each Dialect.
type Codes [2]Code

// The values of head.status. GB/T 36906 defines 0 to 3; its higher numbers are those of Jiangsu.
var (
	Done     = Codes{{0, "成功"}, {0, "接口调用成功"}}
	BadToken = Codes{{1, "未获得授权"}, {11, "身份验证不通过"}}
	Missing  = Codes{{4, "参数错误"}, {12, "必填参数为空"}}
	Ended    = Codes{{11, "证照当前无效"}, {21, "证照当前无效"}} // not in force, for an unknown reason

	Outcomes = map[query.Outcome]Codes{
		query.NotAllowed:  {{1, "未获得授权"}, {100, "无访问该证权限"}},
		query.TryLater:    {{2, "服务超时"}, {99, "服务暂时不可用"}},
		query.NotFound:    {{3, "未检索到记录"}, {10, "未找到匹配的证照信息"}},
		query.Malformed:   {{4, "参数错误"}, {102, "参数值错误"}},
		query.Limited:     {{16, "访问数量已达到峰值"}, {99, "访问数量已达到峰值"}},
		query.NotProvided: {{17, "服务访问限制"}, {2, "证照源未提供此服务接口"}},
	}

	// NotInForce refuses the data of a licence, by its status.
	NotInForce = map[string]Codes{
		"revoked":       {{11, "已注销"}, {21, "已废止或已注销"}},
		"expired":       {{11, "已过期"}, {22, "已过期"}},
		"suspended":     {{11, "暂时失效"}, {23, "受限使用"}},
		"not-yet-valid": {{11, "未激活"}, {23, "未激活"}},
	}
)

// The values of result in a comparison.
var (
	// Same is the result for equal data, by the status of the licence.
	Same = map[string]Codes{
		"active":        both(0, "信息正确且有效"),
		"not-yet-valid": both(1, "信息正确且未激活"),
		"suspended":     both(2, "信息正确且暂时失效"),
		"revoked":       both(3, "信息正确且证照已失效"),
		"expired":       both(3, "信息正确且证照已失效（已过期）"),
	}

	Matches = map[query.Match]Codes{
		query.CannotTell: both(4, "信息不全无法验证"),
		query.NoRecord:   both(5, "查无此信息"),
		query.Different:  {{6, "信息不一致"}, {7, "部分信息有误或不完整"}},
	}
)

// The values of result in a check of a file.
var (
	FileValid      = both(0, "文件验证通过")
	FileInvalid    = Codes{{1, "文件验证不通过"}, {7, "文件验证不通过"}}
	FileNotRead    = Codes{{2, "文件无法识别"}, {4, "文件无法识别"}}
	FileNotInForce = both(3, "文件当前无效")
	FileCannotTell = both(4, "暂时无法判定")
)

func both(number int, words string) Codes { return Codes{{number, words}, {number, words}} }

// StatusOf looks up a code in NotInForce or Same, and returns "" if it is absent. Where statuses
// share a number, the words decide.
func (d Dialect) StatusOf(table map[string]Codes, c Code) (found string) {
	for _, status := range []string{"revoked", "suspended", "expired", "not-yet-valid", "active"} {
		known, ok := table[status]
		if ok && known[d].Number == c.Number && (found == "" || strings.HasPrefix(c.Words, known[d].Words)) {
			found = status
		}
	}

	return found
}

// Code reads a number, which must be present, and its words.
func (r *Reader) Code(number, words any) Code {
	n, err := strconv.Atoi(r.Text(number))
	if err != nil {
		r.fail(errors.New("a status or result is not a number"))
	}

	return Code{n, r.Text(words)}
}

// Encrypt encrypts the JSON of v as CertShare does: SM2 in the order C1‖C2‖C3, in hexadecimal.
func Encrypt(key *sm2sig.PublicKey, v any) (string, error) {
	plain, err := json.Marshal(v)
	if err != nil {
		return "", err
	}

	encrypted, err := key.Encrypt(plain, sm2sig.C1C2C3)
	return fmt.Sprintf("%X", encrypted), err
}

// Decrypt reverses Encrypt. It returns v itself if v is not encrypted. key may be nil.
func (r *Reader) Decrypt(key *sm2sig.PrivateKey, v any) any {
	text, _ := v.(string)
	if !strings.HasPrefix(text, "04") {
		return v
	}

	encrypted, hexErr := hex.DecodeString(text)
	plain, err := key.Decrypt(encrypted, sm2sig.C1C2C3)
	if errors.Is(err, sm2sig.ErrUnavailable) {
		r.fail(err)
		return nil
	}

	if hexErr != nil || err != nil {
		r.fail(sm2sig.ErrDecryption)
		return nil
	}

	return r.JSON(plain)
}
