package coordinator_test

import (
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A list that changes the keys must meet both thresholds. Nodes then accept it. Here keys 1 and 2
// are dropped, key 3 stays, and one key is added.
func TestRotatedKeysNeedBothThresholds(t *testing.T) {
	c, dir := newCoordinator(t)
	signWithKeys(t, c, twoOfThreeKeys, now)
	if err := c.MarkPublished(); err != nil {
		t.Fatal(err)
	}

	first, err := c.ListToPublish()
	if err != nil {
		t.Fatal(err)
	}

	drop := []string{first.Keys[0].Key.ID().String(), first.Keys[1].Key.ID().String()[:8]}
	result, err := c.RotateKeys(coordinator.KeyRotation{NewKeyCount: 1, DropKeyPrefixes: drop}, protector, now)
	if err != nil {
		t.Fatalf("RotateKeys(): %v", err)
	}

	if len(result.Keys) != 2 {
		t.Fatalf("RotateKeys(): len(Keys) = %v, want 2", len(result.Keys))
	}

	if result.Threshold != 2 {
		t.Fatalf("RotateKeys(): Threshold = %v, want 2", result.Threshold)
	}

	if len(result.Dropped) != 2 {
		t.Fatalf("RotateKeys(): len(Dropped) = %v, want 2", len(result.Dropped))
	}

	steps := []struct {
		file                 string
		byNewKeys, byOldKeys int
		complete             bool
		wantRefusal          trust.RefusalCode
	}{
		{filepath.Join(dir, "keys/national-3.pem"), 1, 1, false, trust.ThresholdMissed},
		{result.Added[0], 2, 1, false, trust.ThresholdMissed},
		{filepath.Join(dir, "keys/national-1.pem"), 2, 2, true, ""},
	}
	for _, step := range steps {
		s, err := c.Sign(step.file, protector, now+1, signing.DefaultLifetimeDays)
		if err != nil {
			t.Fatal(err)
		}

		if s.Signatures != step.byNewKeys {
			t.Errorf("Sign(%s): Signatures = %v, want %v", filepath.Base(step.file), s.Signatures, step.byNewKeys)
		}

		if s.Before != step.byOldKeys {
			t.Errorf("Sign(%s): Before = %v, want %v", filepath.Base(step.file), s.Before, step.byOldKeys)
		}

		if s.BeforeThreshold != 2 {
			t.Errorf("Sign(%s): BeforeThreshold = %v, want 2", filepath.Base(step.file), s.BeforeThreshold)
		}

		if s.Complete != step.complete {
			t.Errorf("Sign(%s): Complete = %v, want %v", filepath.Base(step.file), s.Complete, step.complete)
		}

		if _, err := c.ListToPublish(); refusalCode(err) != step.wantRefusal {
			t.Errorf("ListToPublish() after %s = %v, want %q", filepath.Base(step.file), err, step.wantRefusal)
		}
	}

	second, err := c.ListToPublish()
	if err != nil {
		t.Fatal(err)
	}

	if err := second.CheckFollows(first); err != nil {
		t.Errorf("CheckFollows(the list before) = %v, want no error", err)
	}
}

// Repeated calls before publication start only one epoch.
func TestNewEpoch(t *testing.T) {
	c, _ := newCoordinator(t)
	admit(t, c, newProvinceRequest(t, "310000"))
	signWithKeys(t, c, twoOfThreeKeys, now)
	if err := c.MarkPublished(); err != nil {
		t.Fatal(err)
	}

	empty := national.LogState{Root: statuslog.EmptyRoot()}
	sevenLeaves := national.LogState{Size: 7, Root: trust.Digest{7}}
	for _, state := range []national.LogState{empty, sevenLeaves} {
		e, err := c.StartEpoch("310000", state, now+1)
		if err != nil {
			t.Fatalf("StartEpoch(): %v", err)
		}

		if e.Epoch != 2 {
			t.Fatalf("StartEpoch(): Epoch = %v, want 2", e.Epoch)
		}

		if *e.LogState != state {
			t.Fatalf("StartEpoch(): *LogState = %v, want %v", *e.LogState, state)
		}
	}

	signWithKeys(t, c, twoOfThreeKeys, now+1)
	if err := c.MarkPublished(); err != nil {
		t.Fatal(err)
	}

	if e, err := c.StartEpoch("310000", sevenLeaves, now+2); err != nil || e.Epoch != 3 {
		t.Errorf("StartEpoch() after publishing = %+v, %v, want epoch 3", e, err)
	}

	_, err := c.StartEpoch("310000", national.LogState{Size: 1, Root: statuslog.EmptyRoot()}, now+2)
	if refusalCode(err) != trust.Contradiction {
		t.Errorf("StartEpoch(a state that no log has) = %v, want %s", err, trust.Contradiction)
	}
}

// While a head key is being replaced, nodes still hold heads signed by the key that the draft
// drops.
func TestCheckHeadWhileAKeyIsReplaced(t *testing.T) {
	c, _ := newCoordinator(t)
	newHeadSignedBy := func(dir string) *head.Document {
		t.Helper()
		key, err := keyfile.LoadSM2(filepath.Join(dir, "keys/head-1.pem"), protector)
		if err != nil {
			t.Fatal(err)
		}

		h := head.Head{
			Version:      1,
			Province:     "310000",
			Epoch:        1,
			Sequence:     1,
			Issued:       now,
			TrustList:    head.ListRef{Number: 1, Digest: trust.Digest{1}},
			Log:          national.LogState{Root: statuslog.EmptyRoot()},
			NationalList: head.NationalRef{Sequence: 1, Digest: trust.Digest{1}},
		}
		raw, err := h.Sign(key)
		if err != nil {
			t.Fatal(err)
		}

		d, err := head.Read(raw)
		if err != nil {
			t.Fatal(err)
		}

		return d
	}

	stolen, first := newProvinceDir(t, "310000")
	admit(t, c, first)
	signWithKeys(t, c, twoOfThreeKeys, now)
	if err := c.MarkPublished(); err != nil {
		t.Fatal(err)
	}

	replacement, second := newProvinceDir(t, "310000")
	if _, err := c.Admit(second, coordinator.AdmissionTerms{ReplaceAllKeys: true}, protector, now); err != nil {
		t.Fatal(err)
	}

	outsider, _ := newProvinceDir(t, "310000")
	for _, test := range []struct {
		name, dir string
		want      trust.RefusalCode
	}{
		{"the published key", stolen, ""},
		{"the draft's key", replacement, ""},
		{"another key", outsider, trust.UnknownKey},
	} {
		err := c.CheckHead("310000", newHeadSignedBy(test.dir))
		if refusalCode(err) != test.want || (err == nil) != (test.want == "") {
			t.Errorf("CheckHead(signed by %s) = %v, want %q", test.name, err, test.want)
		}
	}
}
