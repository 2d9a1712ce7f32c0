package authority_test

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func revocationWithMobileNumber(handle byte) []statuslog.Event {
	events := revocationOfHandle(handle, now)
	events[0].Reason = "13800138000"
	return events
}

func TestSignBatchLeavesOutFreeText(t *testing.T) {
	a, _ := newAuthority(t)
	signedBatch := trusttest.Must(a.SignBatch(revocationWithMobileNumber(1), 1, now))
	if bytes.Contains(signedBatch, []byte("13800138000")) {
		t.Error("SignBatch() has signed the number")
	}
}

// An earlier release has signed a batch with personal data. The cluster has lost it or never received
// it, and refuses it now. Its statuses must arrive, and it must not block later batches.
func TestEarlierBatchIsResentWithoutPersonalData(t *testing.T) {
	for name, c := range map[string]struct {
		file        string
		number      uint64
		keptBatches int
		wantHandles []byte
	}{
		"the last batch was lost":    {"batches/000003.cose", 3, 2, []byte{1, 2, 9, 5}},
		"several batches were lost":  {"batches/000002.cose", 2, 0, []byte{1, 9, 3, 5}},
		"the batch is in the outbox": {"outbox/batch.cose", 4, 3, []byte{1, 2, 3, 9, 5}},
	} {
		t.Run(name, func(t *testing.T) {
			a, dir, cluster := newAuthorityWithThreeBatches(t)
			cluster.accepted = cluster.accepted[:c.keptBatches]
			earlier := statuslog.Batch{
				Province:  a.Province,
				Authority: a.Authority,
				Number:    c.number,
				Time:      now,
				Events:    revocationWithMobileNumber(9),
			}
			key := trusttest.Must(keyfile.LoadSM2(filepath.Join(dir, "keys/status.pem"), protector))
			signedBatch := trusttest.Must(earlier.Sign(key))
			trusttest.Must(0, keydir.WriteFile(filepath.Join(dir, c.file), signedBatch))

			_, err := a.Push(revocationOfHandle(5, now), now, func(signed []byte) error {
				if trusttest.Must(statuslog.ReadBatch(signed)).Events[0].Reason != "" {
					return trust.Refuse(trust.Malformed, "personal data")
				}

				return cluster.send(signed)
			})
			if err != nil {
				t.Fatalf("Push() = %v", err)
			}

			var got, want []string
			for _, signed := range cluster.accepted {
				got = append(got, fmt.Sprint(trusttest.Must(statuslog.ReadBatch(signed)).Events[0].Subject))
			}

			for _, handle := range c.wantHandles {
				want = append(want, fmt.Sprint(revocationOfHandle(handle, now)[0].Subject))
			}

			if !slices.Equal(got, want) {
				t.Errorf("subjects in the log = %v, want %v", got, want)
			}
		})
	}
}
