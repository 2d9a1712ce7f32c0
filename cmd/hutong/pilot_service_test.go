//go:build integration && linux

package main

import (
	"fmt"
	"math/rand/v2"
	"net"
	"regexp"
	"strings"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// runConnectorService plays systemd for the connector's unit. It then loses the state directory, so
// that the service has to ask for a confirmation.
func (p *pilotTest) runConnectorService() {
	authority := p.person("authority")
	p.waitForServiceStatus(p.startConnectorUnit("lost-state"), "up to date")
	p.stopJob(authority)

	systemd := p.startConnectorUnit("state")
	confirmCommand := p.waitForServiceStatus(systemd, "WAITING FOR CONFIRMATION: .*`(.*)`")[1]
	p.runAndExpect(authority, confirmCommand, cli.ExitOK, anyOutput)
	p.waitForServiceStatus(systemd, "up to date")
}

// startConnectorUnit runs the unit's command, and returns the socket that receives its notifications.
func (p *pilotTest) startConnectorUnit(stateDir string) net.PacketConn {
	unit := readUnit(p.T, "../../deploy/hutong-sync.service")
	if unit["Service.NotifyAccess"] == nil {
		p.Fatal("the connector's unit has no NotifyAccess, so systemd would not show its status")
	}

	socket := fmt.Sprint("@hutong-test-", rand.Uint64())
	systemd := trusttest.Must(net.ListenPacket("unixgram", socket))
	p.Cleanup(func() { systemd.Close() })

	replacer := strings.NewReplacer("/usr/bin/", "", "/var/lib/hutong-sync", stateDir, "$OPTIONS", "")
	p.startJob(p.person("authority"), replacer.Replace(unit["Service.ExecStart"][0]), "NOTIFY_SOCKET="+socket)
	return systemd
}

// waitForServiceStatus returns the submatches of the next status that starts with pattern.
func (p *pilotTest) waitForServiceStatus(systemd net.PacketConn, pattern string) []string {
	p.Helper()
	p.must(systemd.SetDeadline(time.Now().Add(3 * time.Minute)))
	status := regexp.MustCompile("^STATUS=" + pattern)
	message := make([]byte, 4096)
	for {
		size, _, err := systemd.ReadFrom(message)
		if err != nil {
			p.Fatalf("waiting for the status %q: %v", pattern, err)
		}

		if match := status.FindStringSubmatch(string(message[:size])); match != nil {
			return match
		}
	}
}
