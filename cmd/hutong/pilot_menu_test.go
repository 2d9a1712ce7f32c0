//go:build integration && linux

package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A choice of signers that cannot be enrolled is asked for again. The earlier answers are kept.
func TestPilotMenuKeepsAnswers(t *testing.T) {
	t.Parallel()
	s := newStage(t)
	now := trust.TimeOf(time.Now())
	unknownCA := ofdtest.NewRootCA(t, "Unknown CA")
	for number := 1; number <= 4; number++ {
		template := certs.Template{CommonName: "示例局", NotBefore: now - trusttest.Day, NotAfter: now + trusttest.Day}
		if number > 2 { // the menu starts with the signers that have no code
			template.OrganizationCode = trusttest.AuthorityCode("310000", number)
		}

		signature := pdftest.SignatureSpec{Value: ofdtest.Value{Signer: unknownCA.Issue(t, template), Time: now}}
		sample := pdftest.Seal(t, pdftest.Document(), signature)
		s.writeFile("workstation", fmt.Sprintf("samples/%d.pdf", number), sample.Data)
	}

	code := trusttest.AuthorityCode("310000", 1)
	s.answers = []string{
		"192.0.2.1", // not an address of this machine
		s.addresses.Replace("10.31.0.1"),
		"127.0.0.0", // not a range
		"127.0.0.0/8",
		"1 2 4=" + code, // the certificate of signer 4 has a different code
		code,
		"Example University",
		"1", // signer 2 is a second key
		"1 2 3",
		"",
	}
	out := s.runAndExpect(s.person("workstation"), "hutong pilot 310000 samples", cli.ExitOK, anyOutput)
	out = strings.Join(strings.Fields(out), " ")
	if want := "signer 4 cannot be enrolled"; !strings.Contains(out, want) {
		t.Errorf("the output does not contain %q", want)
	}

	var draft province.Draft
	s.must(json.Unmarshal(trusttest.Must(os.ReadFile(s.path("workstation", "pilot/draft.json"))), &draft))
	countsByName := map[string]int{}
	for _, anchor := range draft.Anchors {
		countsByName[anchor.Name]++
	}

	if want := map[string]int{"Example University": 2, "示例局": 1}; !maps.Equal(countsByName, want) {
		t.Errorf("anchors by name = %v, want %v", countsByName, want)
	}
}
