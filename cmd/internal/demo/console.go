package demo

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/ceremony/province"
	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/console"
	"github.com/hutong-project/hutong/node/keys/keyfile"
)

// A Console is the last line of --serve --json.
type Console struct {
	Line             // step "console", at: the province
	URL       string `json:"url"`
	Documents string `json:"documents"` // directory of the files to drop on the page
	Tokens    string `json:"tokens"`    // directory of operator.token, officer.token, asker.token and holders.token
}

// writeTokens writes the tokens for signing in to m's console, and those of the visit, into dir. It must run before m's nodes start.
func (w *world) writeTokens(m *member, dir string) error {
	operator, err := access.AddOperatorToken(m.TokensFile(), "operator")
	if err != nil {
		return err
	}
	return errors.Join(
		keyfile.Write(filepath.Join(dir, "asker.token"), []byte(w.visit.clerk.token+"\n")),
		keyfile.Write(filepath.Join(dir, "holders.token"), []byte(w.visit.holdersToken+"\n")),
		keyfile.Write(filepath.Join(dir, "operator.token"), []byte(operator+"\n")),
		keyfile.Write(filepath.Join(dir, "officer.token"), []byte(m.authority.token+"\n")))
}

// Sharing is the line of --serve --json that describes the citizen's titles in the store of 广东.
type Sharing struct {
	Line              // step "sharing"
	URL        string `json:"url"`  // a node of 上海
	Home       string `json:"home"` // a node of 广东
	Identifier string `json:"identifier"`
	Revoked    string `json:"revoked"` // identifier of the revoked title
	Type       string `json:"type"`
	Name       string `json:"name"`
	Number     string `json:"number"`
}

// showSharing prints a request in GB/T 36906 that 上海 forwards to 广东.
func (s *story) showSharing(tokens string) error {
	v := &s.visit
	url := v.away.cluster.Nodes[0].Client.Base()
	if s.json {
		return json.NewEncoder(s.out).Encode(Sharing{
			Line: Line{Step: "sharing", From: string(v.home.Code), At: string(v.away.Code)}, URL: url, Home: v.home.cluster.Nodes[0].Client.Base(),
			Identifier: v.kept, Revoked: v.revoked, Type: typeTitle, Name: holder, Number: holderNumber,
		})
	}
	_, err := fmt.Fprintf(s.out, `
在上海查广东的证照 ask 上海 in GB/T 36906 about %s %s from 广东
  curl -s %s/license/national/queryinfo \
    -H "Authorization: Bearer $(cat %s/officer.token)" \
    -d '{"data":{"certificateIdentifier":"%s"}}'
`, holder, holderNumber, url, tokens, v.kept)
	return err
}

// showConsole prints where m's console is and what to try there. It names localhost, which browsers treat as secure.
func (s *story) showConsole(m *member, tokens string) error {
	url := strings.Replace(m.cluster.Nodes[0].Client.Base(), "127.0.0.1", "localhost", 1) + console.Path
	if s.json {
		return json.NewEncoder(s.out).Encode(Console{Line: Line{Step: "console", At: string(m.Code)}, URL: url, Documents: s.keep, Tokens: tokens})
	}
	if !console.HasVerifier() {
		url += "\n  离线核验页首次打开时要编译一两分钟 the offline page is compiled when first opened, in a minute or two"
	}
	_, err := fmt.Fprintf(s.out, `
控制台 console
  %s

把这些文件拖到页面上 drop these files on it: %s
  sealed.ofd    有效 valid: a licence with an electronic seal
  photo.jpg     有效 valid: a photo of a code
  copy.pdf      有效 valid: an annotated copy (加注件) from 广东
  revoked.jpg   无效 invalid: revoked in another province
  altered.ofd   无效 invalid: forged after sealing

登录令牌 tokens to sign in with: %s
  operator.token, officer.token

Ctrl-C 结束 stops the demo.
`, url, s.keep, tokens)
	return err
}

// showGM prints commands for a node of m, because curl and most browsers do not speak TLCP.
func (s *story) showGM(m *member) error {
	n := m.cluster.Nodes[0]
	url := "https://" + n.Config.API.Console.Listen + console.Path
	if s.json {
		return json.NewEncoder(s.out).Encode(Console{Line: Line{Step: "console", At: string(m.Code)}, URL: url, Documents: s.keep})
	}
	_, err := fmt.Fprintf(s.out, `
试试 try
  export %[1]s
  hutong verify --node %[2]s %[3]s/*
  hutong cluster members --node %[2]s
  hutong doctor --config %[4]s
  hutong audit verify --config %[4]s --trust %[5]s
  hutong keys report --socket %[6]s

Ctrl-C 结束 stops the demo.
`, strings.Join(m.operatorEnv(n), "\n  export "), n.Client.Base(), s.keep, n.ConfigFile, m.path(province.AuditKeysFile), n.Config.Keys.Holder)
	return err
}
