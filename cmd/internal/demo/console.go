package demo

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/console"
	"github.com/hutong-project/hutong/node/keyfile"
)

// A Console is the last line of --serve --json.
type Console struct {
	Line             // step "console", at: the province
	URL       string `json:"url"`
	Documents string `json:"documents"` // directory of the files to drop on the page
	Tokens    string `json:"tokens"`    // directory of operator.token and officer.token
}

// writeTokens writes the tokens for signing in to m's console into dir. It must run before m's nodes start.
func (m *member) writeTokens(dir string) error {
	operator, err := access.AddOperatorToken(m.TokensFile(), "operator")
	if err != nil {
		return err
	}
	return errors.Join(
		keyfile.Write(filepath.Join(dir, "operator.token"), []byte(operator+"\n")),
		keyfile.Write(filepath.Join(dir, "officer.token"), []byte(m.authority.token+"\n")))
}

// showConsole prints where m's console is and what to try there. It names localhost, which browsers treat as secure.
func (s *story) showConsole(m *member, tokens string) error {
	url := strings.Replace(m.cluster.Nodes[0].Client.Base(), "127.0.0.1", "localhost", 1) + console.Path
	if s.json {
		return json.NewEncoder(s.out).Encode(Console{Line: Line{Step: "console", At: string(m.Code)}, URL: url, Documents: s.keep, Tokens: tokens})
	}
	_, err := fmt.Fprintf(s.out, `
控制台 console
  %s

把这些文件拖到页面上 drop these files on it: %s
  sealed.ofd    有效 valid: a licence with an electronic seal
  photo.jpg     有效 valid: a photo of a code
  revoked.jpg   无效 invalid: revoked in another province
  altered.ofd   无效 invalid: forged after sealing

登录口令 tokens to sign in with: %s
  operator.token, officer.token

Ctrl-C 结束 stops the demo.
`, url, s.keep, tokens)
	return err
}
