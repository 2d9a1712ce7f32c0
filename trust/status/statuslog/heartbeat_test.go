package statuslog_test

import (
	"crypto/rand"
	"os"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

var exampleHeartbeat = statuslog.Heartbeat{
	Version:    1,
	Province:   "310000",
	Authority:  "11310000MB0000000A",
	Source:     "main",
	Generation: 1795334400,
	Time:       1795338000,
	Batch:      17,
}

func TestOnlyTheAuthorityCanSignAHeartbeat(t *testing.T) {
	own := trusttest.NewKey()
	other := trusttest.NewKey()
	operator := trusttest.NewKey()
	l := &list.List{
		OperatorStatusKeys: []list.StatusKey{{Key: operator.Public()}},
		Anchors: []list.Anchor{
			{Authority: exampleHeartbeat.Authority, StatusKeys: []list.StatusKey{{Key: own.Public()}}},
			{Authority: "another", StatusKeys: []list.StatusKey{{Key: other.Public()}}},
		},
	}
	for name, key := range map[string]*sm2sig.PrivateKey{
		"the authority":     own,
		"another authority": other,
		"the operator":      operator,
	} {
		t.Run(name, func(t *testing.T) {
			s := trusttest.Must(statuslog.ReadHeartbeat(trusttest.Must(exampleHeartbeat.Sign(key))))
			id, err := s.VerifyUnder(l)
			if (err == nil) != (key == own) {
				t.Errorf("VerifyUnder() = %v, want success: %t", err, key == own)
			}

			if err == nil && id != own.Public().ID() {
				t.Errorf("VerifyUnder() = key %s, want %s", id, own.Public().ID())
			}

			if s.Heartbeat != exampleHeartbeat {
				t.Errorf("Heartbeat = %v, want %v", s.Heartbeat, exampleHeartbeat)
			}
		})
	}
}

func TestHeartbeatPageHasThePayload(t *testing.T) {
	e := trusttest.Must(dsse.Parse(
		trusttest.Must(exampleHeartbeat.Sign(trusttest.NewKey())),
		statuslog.MaxHeartbeatBytes,
	))
	page := trusttest.Must(os.ReadFile("../../../docs/formats/issuer-heartbeat.md"))
	if !strings.Contains(string(page), string(e.Payload)) {
		t.Errorf("the page is missing the payload %s", e.Payload)
	}
}

func TestHeartbeatVersions(t *testing.T) {
	for payload, want := range map[string]trust.RefusalCode{
		`{"formatVersion":2,"new":true}`: trust.UnsupportedVersion,
		`{"province":"310000","authority":"A","generation":1,"time":"2026-11-22T09:00:00Z","batch":0}`: trust.Malformed,
	} {
		t.Run(string(want), func(t *testing.T) {
			envelope := trusttest.Must(dsse.New(statuslog.HeartbeatType, []byte(payload)).Marshal())
			_, err := statuslog.ReadHeartbeat(envelope)
			if got, ok := trust.AsRefusal(err); !ok || got.Code != want {
				t.Errorf("ReadHeartbeat(%s) = %v, want %s", payload, err, want)
			}
		})
	}

	unsigned := exampleHeartbeat
	unsigned.Version = 2
	if got, ok := trust.AsRefusal(unsigned.Check()); !ok || got.Code != trust.UnsupportedVersion {
		t.Errorf("Check() of version 2 = %v, want unsupported-version", got)
	}
}

func FuzzReadHeartbeat(f *testing.F) {
	f.Add(trusttest.Must(exampleHeartbeat.Sign(trusttest.Must(sm2sig.Generate(rand.Reader)))))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if s, err := statuslog.ReadHeartbeat(raw); err == nil && s.Check() != nil {
			t.Errorf("ReadHeartbeat() accepts %+v", s.Heartbeat)
		}
	})
}

func TestHeartbeatFields(t *testing.T) {
	for name, change := range map[string]func(*statuslog.Heartbeat){
		"unchanged": func(*statuslog.Heartbeat) {},
		"province":  func(h *statuslog.Heartbeat) { h.Province = "31" },
		"time":      func(h *statuslog.Heartbeat) { h.Time = 0 },
		"action":    func(h *statuslog.Heartbeat) { h.Action = "pause" },
		"source":    func(h *statuslog.Heartbeat) { h.Source = "a_b" },
	} {
		t.Run(name, func(t *testing.T) {
			h := statuslog.Heartbeat{Version: 1, Province: "310000", Authority: "police", Source: "main", Time: 1}
			change(&h)
			if err := h.Check(); (err == nil) != (name == "unchanged") {
				t.Errorf("Check() = %v", err)
			}
		})
	}
}

func TestSourceNameHasAtMostSixteenCharacters(t *testing.T) {
	for name, want := range map[string]bool{"abcdefghijklmnop": true, "abcdefghijklmnopq": false} {
		if got := statuslog.CheckSourceName(name) == nil; got != want {
			t.Errorf("CheckSourceName(%q) accepts the name: %t, want %t", name, got, want)
		}
	}
}

func TestHeartbeatActions(t *testing.T) {
	h := exampleHeartbeat
	for _, action := range []statuslog.SourceAction{"", statuslog.AnnounceSource, statuslog.RetireSource} {
		h.Action = action
		if err := h.Check(); err != nil {
			t.Errorf("action %q: Check() = %v, want nil", h.Action, err)
		}
	}
}
