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

// A ConsoleLine is the last line of --serve --json.
type ConsoleLine struct {
	StepLine        // Step is "console"; At is the province
	URL      string `json:"url"`
	// Phone is the URL of the page that simulates the holder's phone.
	Phone string `json:"phone,omitempty"`
	// Documents is the directory of the files to drop on the page.
	Documents string `json:"documents"`
	// Tokens is the directory that contains operator.token, officer.token, requester.token and
	// holders.token.
	Tokens string `json:"tokens"`
}

// writeTokens writes the tokens for signing in to m's console, and those of the counter scenario,
// into dir.
func (f *demoFederation) writeTokens(m *member, dir string) error {
	operatorProfile, err := profile.Read(m.keyDirPath(profile.FileName))
	if err != nil {
		return err
	}

	return errors.Join(
		keyfile.WriteNew(filepath.Join(dir, "requester.token"), []byte(f.scenario.clerk.token+"\n")),
		keyfile.WriteNew(filepath.Join(dir, "holders.token"), []byte(f.scenario.holderPlatformToken+"\n")),
		keyfile.WriteNew(filepath.Join(dir, "operator.token"), []byte(operatorProfile.Token+"\n")),
		keyfile.WriteNew(filepath.Join(dir, "officer.token"), []byte(m.mainIssuer.token+"\n")))
}

// SharingLine is the line of --serve --json that describes the citizen's title deeds in the store
// of 广东.
type SharingLine struct {
	StepLine          // Step is "sharing"
	URL        string `json:"url"`  // a node of 上海
	Home       string `json:"home"` // a node of 广东
	Identifier string `json:"identifier"`
	Revoked    string `json:"revoked"` // identifier of the revoked title deed
	Type       string `json:"type"`
	Name       string `json:"name"`
	Number     string `json:"number"`
}

// printSharingRequest prints a GB/T 36906 request that 上海 forwards to 广东.
func (s *story) printSharingRequest(tokenDir string) error {
	scenario := &s.scenario
	url := scenario.counterProvince.cluster.Nodes[0].Client.BaseURL()
	if s.format == FormatJSON {
		return json.NewEncoder(s.out.Out).Encode(SharingLine{
			StepLine: StepLine{
				Step: phrase.Word("sharing"),
				From: string(scenario.homeProvince.Code),
				At:   string(scenario.counterProvince.Code),
			},
			URL:        url,
			Home:       scenario.homeProvince.cluster.Nodes[0].Client.BaseURL(),
			Identifier: scenario.validDeedID,
			Revoked:    scenario.revokedDeedID,
			Type:       typeTitleDeed,
			Name:       holderName,
			Number:     holderNumber,
		})
	}

	if s.format == FormatShort {
		return nil
	}

	s.out.Printf(`
Send Shanghai a GB/T 36906 query about %s %s from Guangdong:
  curl -s %s/license/national/queryinfo \
    -H "Authorization: Bearer $(cat %s/officer.token)" \
    -d '{"data":{"certificateIdentifier":"%s"}}'
`, holderName, holderNumber, url, tokenDir, scenario.validDeedID)
	return nil
}

// consoleURL returns the address of m's check page. It names localhost, which browsers treat as secure.
func (m *member) consoleURL() string {
	return strings.Replace(m.cluster.Nodes[0].Client.BaseURL(), "127.0.0.1", "localhost", 1) + console.Path
}

// withLanguage returns the address that opens a page in the language of the terminal.
func (s *story) withLanguage(pageURL string) string {
	return pageURL + "?lang=" + string(s.out.Language)
}

// printConsoleGuide prints what to open, and what to try there.
func (s *story) printConsoleGuide(m *member, tokenDir, phoneURL string) error {
	if s.format == FormatJSON {
		return json.NewEncoder(s.out.Out).Encode(ConsoleLine{
			StepLine:  StepLine{Step: phrase.Word("console"), At: string(m.Code)},
			URL:       m.consoleURL(),
			Phone:     phoneURL,
			Documents: s.saveDir,
			Tokens:    tokenDir,
		})
	}

	if s.format == FormatTable {
		s.out.Printf("\nTokens to sign in with: %s\n  operator.token, officer.token, requester.token\n", tokenDir)
	}

	// The store looks in the same places.
	if fonts, err := fontfiles.Load(); err == nil && !fontfiles.HasChinese(fonts) {
		s.out.Printf("This machine has no well-known Chinese font, so PDF copies show boxes.\n")
	}

	s.out.Printf(`
Now try it yourself; it takes a minute. Ctrl-C stops the demo.
  1. Open the holder's phone: %s
  2. Check in at a hotel, apply online, and see who checked your card.
  3. Press "Revoke a licence" there, and see another province refuse it.
`, s.withLanguage(phoneURL))
	return nil
}

// printGMCommands prints commands for a node of m, because curl and most browsers do not speak
// TLCP.
func (s *story) printGMCommands(m *member) error {
	n := m.cluster.Nodes[0]
	url := "https://" + n.Config.API.Console.Listen + console.Path
	if s.format == FormatJSON {
		return json.NewEncoder(s.out.Out).Encode(ConsoleLine{
			StepLine:  StepLine{Step: phrase.Word("console"), At: string(m.Code)},
			URL:       url,
			Documents: s.saveDir,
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
		s.saveDir,
		n.ConfigFile,
		m.keyDirPath(province.AuditKeysFile),
		n.Config.Keys.Server,
	)
	return nil
}
