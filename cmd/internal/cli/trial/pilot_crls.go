package trial

import (
	"fmt"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/trust/phrase"
)

// A crlChoice says whether the node will fetch CRLs from the servers that the certificates name.
type crlChoice struct {
	Fetch   bool                 `json:"fetch"`
	Servers []province.CRLServer `json:"servers"`
}

// chooseCRLs asks whether the node can reach the CRL servers of rows, and removes the rows' CRL
// addresses if it cannot. It returns nil if there is no CRL to fetch.
//
// The question has no default, and the servers are not probed: an outage, or an attacker who blocks
// the connection, must not be able to turn off the check.
func (p *pilotCommand) chooseCRLs(rows []*enrol.Row) (*crlChoice, error) {
	var addresses []string
	for _, row := range rows {
		if row.Err == nil && row.ChainsToRoot { // nodes fetch no CRL for a signer that is admitted individually
			addresses = append(addresses, row.CRLAddresses...)
		}
	}

	if len(addresses) == 0 {
		return nil, nil
	}

	w := cli.PreviewPrinter(p.cmd)
	choice := &crlChoice{Servers: province.CRLServers(addresses)}
	w.Printf("\n")
	cli.PrintCRLServers(w, choice.Servers)

	question := phrase.New("Can this machine reach these servers? Enter yes, or no to run the pilot without CRLs for now.")
	err := p.prompter.Ask("fetch-crls", question, func(answer string) (err error) {
		choice.Fetch, err = parseYesOrNo(answer)
		return err
	})
	if err != nil {
		return nil, err
	}

	if !choice.Fetch {
		cli.PrintUnfetchedCRLWarning(w)
		for _, row := range rows {
			row.CRLAddresses = nil
		}
	}

	return choice, nil
}

func parseYesOrNo(answer string) (bool, error) {
	switch strings.ToLower(answer) {
	case "yes", "y", "是", "能":
		return true, nil
	case "no", "n", "否", "不能":
		return false, nil
	}

	return false, fmt.Errorf("invalid answer %.20q, must be yes or no", answer)
}
