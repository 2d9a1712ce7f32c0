//go:build integration && linux

package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A choice of signers that cannot be enrolled is asked for again. The earlier answers are kept, and
// the rejected choice leaves nothing in the national list, where format 1 keeps its single signers.
func TestPilotMenuKeepsAnswers(t *testing.T) {
	t.Parallel()
	s := newStage(t)
	now := trust.TimeOf(time.Now())
	unknownCA := ofdtest.NewRootCA(t, "Unknown CA")
	var numbers []string
	for number := 1; number <= national.LimitsOf(1).Roots; number++ {
		template := certs.Template{CommonName: "示例局", NotBefore: now - trusttest.Day, NotAfter: now + trusttest.Day}
		if number > 2 { // the menu starts with the signers that have no code
			template.OrganizationCode = trusttest.AuthorityCode("310000", number)
		}

		signature := pdftest.SignatureSpec{Value: ofdtest.Value{Signer: unknownCA.Issue(t, template), Time: now}}
		sample := pdftest.Seal(t, pdftest.Document(), signature)
		s.writeFile("workstation", fmt.Sprintf("samples/%d.pdf", number), sample.Data)
		numbers = append(numbers, strconv.Itoa(number))
	}

	code := trusttest.AuthorityCode("310000", 1)
	s.answers = []string{
		"192.0.2.1", // not an address of this machine
		s.addresses.Replace("10.31.0.1"),
		"127.0.0.0", // not a range
		"127.0.0.0/8",
		strings.Join(numbers, " "), // one too many, because the pilot has a root of its own
		code,
		"Example University",
		"1",              // signer 2 is a second key
		"1 2 60=" + code, // the certificate of signer 60 has a different code
		strings.Join(numbers[:47], " "),
		"",
	}
	out := s.runAndExpect(s.person("workstation"), "hutong pilot 310000 samples --format 1", cli.ExitOK, anyOutput)
	out = strings.Join(strings.Fields(out), " ")
	for _, want := range []string{
		"national list: 63 of 64 Which signers",
		"allows only 64; admit the root of the signers' CA",
		"signer 60 cannot be enrolled",
		"national list: 16 of 64 warning: the places are running out",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("the output does not contain %q", want)
		}
	}

	var draft province.Draft
	s.must(json.Unmarshal(trusttest.Must(os.ReadFile(s.path("workstation", "pilot/draft.json"))), &draft))
	countsByName := map[string]int{}
	for _, anchor := range draft.Anchors {
		countsByName[anchor.Name]++
	}

	if want := map[string]int{"Example University": 2, "示例局": 45}; !maps.Equal(countsByName, want) {
		t.Errorf("anchors by name = %v, want %v", countsByName, want)
	}
}
