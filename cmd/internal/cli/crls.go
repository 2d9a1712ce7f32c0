package cli

import (
	"net"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/base/i18n"
)

// PrintCRLServers prints what a request to open a firewall needs.
func PrintCRLServers(w i18n.Printer, servers []province.CRLServer) {
	PrintIndented(w, 0, "To fetch the CAs' certificate revocation lists (CRLs), every node must reach these servers:")
	table := Table{NoWrap: true}
	table.AddHeader("server", "TCP port", "protocol")
	for _, server := range servers {
		host, port, _ := net.SplitHostPort(server.Address)
		table.AddRow(host, port, strings.Join(server.Protocols, ", "))
	}

	table.Print(w)
	PrintIndented(w, 0, "A licence is indeterminate until its CRLs have arrived. The node needs a direct route or a proxy, which must allow tunnels for LDAP; see docs/reference/crls.md.")
}

// PrintUnfetchedCRLWarning prints the consequence of omitting the CRL addresses.
func PrintUnfetchedCRLWarning(w i18n.Printer) {
	PrintHangingIndent(w, 0, "warning: CRLs will not be fetched, so a seal that its CA revokes stays valid until the authority reports it. Once the nodes have a route or a proxy, run `hutong province set crls` and publish.")
}
