package demo

import (
	"encoding/json"
	"errors"
	"path/filepath"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/profile"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/server/console"
	"github.com/hutong-project/hutong/node/tools/licencestore/fontfiles"
	"github.com/hutong-project/hutong/trust/phrase"
)

// A Console is the last line of --serve --json.
type Console struct {
	Line        // step "console", at: the province
	URL  string `json:"url"`
	// URL of the page that plays the holder's phone
	Phone string `json:"phone,omitempty"`
	// directory of the files to drop on the page
	Documents string `json:"documents"`
	// directory of operator.token, officer.token, requester.token and holders.token
	Tokens string `json:"tokens"`
}

// writeTokens writes the tokens for signing in to m's console, and those of the visit, into dir.
func (w *world) writeTokens(m *member, dir string) error {
	operator, err := profile.Read(m.path(profile.File))
	if err != nil {
		return err
	}

	return errors.Join(
		keyfile.Write(filepath.Join(dir, "requester.token"), []byte(w.visit.clerk.token+"\n")),
		keyfile.Write(filepath.Join(dir, "holders.token"), []byte(w.visit.holdersToken+"\n")),
		keyfile.Write(filepath.Join(dir, "operator.token"), []byte(operator.Token+"\n")),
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
	url := v.away.cluster.Nodes[0].Client.BaseURL()
	if s.form == JSON {
		return json.NewEncoder(s.out.Out).Encode(Sharing{
			Line:       Line{Step: phrase.Word("sharing"), From: string(v.home.Code), At: string(v.away.Code)},
			URL:        url,
			Home:       v.home.cluster.Nodes[0].Client.BaseURL(),
			Identifier: v.kept,
			Revoked:    v.revoked,
			Type:       typeTitle,
			Name:       holder,
			Number:     holderNumber,
		})
	}

	if s.form == Short {
		return nil
	}

	s.out.Printf(`
Ask Shanghai in GB/T 36906 about %s %s from Guangdong:
  curl -s %s/license/national/queryinfo \
    -H "Authorization: Bearer $(cat %s/officer.token)" \
    -d '{"data":{"certificateIdentifier":"%s"}}'
`, holder, holderNumber, url, tokens, v.kept)
	return nil
}

// consoleURL returns the address of m's check page. It names localhost, which browsers treat as secure.
func (m *member) consoleURL() string {
	return strings.Replace(m.cluster.Nodes[0].Client.BaseURL(), "127.0.0.1", "localhost", 1) + console.Path
}

// inLanguage returns the address that opens a page in the language of the terminal.
func (s *story) inLanguage(page string) string { return page + "?lang=" + string(s.out.Language) }

// showConsole prints what to open, and what to try there.
func (s *story) showConsole(m *member, tokens, phone string) error {
	if s.form == JSON {
		return json.NewEncoder(s.out.Out).Encode(Console{
			Line:      Line{Step: phrase.Word("console"), At: string(m.Code)},
			URL:       m.consoleURL(),
			Phone:     phone,
			Documents: s.keep,
			Tokens:    tokens,
		})
	}

	if s.form == Table {
		s.out.Printf("\nTokens to sign in with: %s\n  operator.token, officer.token, requester.token\n", tokens)
	}

	if set, err := fontfiles.Load(); err == nil && !fontfiles.HasChinese(set) { // the store looks in the same places
		s.out.Printf("This machine has no well-known Chinese font, so PDF copies show boxes.\n")
	}

	s.out.Printf(`
Now try it, in a minute. Ctrl-C stops the demo.
  1. Open the holder's phone: %s
  2. Copy the token there, and sign in at the counter: %s
  3. Drop this file on the counter: %s
  4. Press F2 to see the licence. Ask for a copy, and agree on the phone.
  5. Press "Revoke a licence" there, and see another province refuse it.
`, s.inLanguage(phone), s.inLanguage(m.consoleURL()), filepath.Join(s.keep, drivingFile))
	return nil
}

// showGM prints commands for a node of m, because curl and most browsers do not speak TLCP.
func (s *story) showGM(m *member) error {
	n := m.cluster.Nodes[0]
	url := "https://" + n.Config.API.Console.Listen + console.Path
	if s.form == JSON {
		return json.NewEncoder(s.out.Out).Encode(Console{
			Line:      Line{Step: phrase.Word("console"), At: string(m.Code)},
			URL:       url,
			Documents: s.keep,
		})
	}

	s.out.Printf(
		`
Try:
  export %[1]s
  hutong verify --node %[2]s %[3]s/*
  hutong status members --node %[2]s
  hutong doctor --config %[4]s
  hutong audit verify --config %[4]s --trust %[5]s
  hutong keys report --socket %[6]s

Ctrl-C stops the demo.
`,
		strings.Join(m.operatorEnv(n), "\n  export "),
		n.Client.BaseURL(),
		s.keep,
		n.ConfigFile,
		m.path(province.AuditKeysFile),
		n.Config.Keys.Server,
	)
	return nil
}
