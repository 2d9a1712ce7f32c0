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

// A list that changes the keys must meet both thresholds. Nodes then accept it.
func TestRotatedKeysNeedBothThresholds(t *testing.T) {
	c, dir := create(t)
	sign(t, c, 2, now)
	if err := c.MarkPublished(); err != nil {
		t.Fatal(err)
	}

	first, err := c.ListToPublish()
	if err != nil {
		t.Fatal(err)
	}

	drop := []string{first.Keys[0].Key.ID().String(), first.Keys[1].Key.ID().String()[:8]}
	done, err := c.RotateKeys(coordinator.KeyRotation{NewKeyCount: 1, DropKeyPrefixes: drop}, protector, now)
	if err != nil || len(done.Keys) != 2 || done.Threshold != 2 || len(done.Dropped) != 2 {
		t.Fatalf("Rotate() = %+v, %v, want 2 of 2 keys", done, err)
	}

	steps := []struct {
		file           string
		signed, before int
		complete       bool
		refusedToLeave trust.RefusalCode
	}{
		{filepath.Join(dir, "keys/national-3.pem"), 1, 1, false, trust.ThresholdMissed},
		{done.Added[0], 2, 1, false, trust.ThresholdMissed},
		{filepath.Join(dir, "keys/national-1.pem"), 2, 2, true, ""},
	}
	for _, step := range steps {
		s, err := c.Sign(step.file, protector, now+1, signing.DefaultLifetimeDays)
		if err != nil {
			t.Fatal(err)
		}

		if s.Signatures != step.signed ||
			s.Before != step.before ||
			s.BeforeThreshold != 2 ||
			s.Complete != step.complete {
			t.Errorf("after %s: %d of its own keys, %d of %d before, complete %v; want %d, %d of 2, %v",
				filepath.Base(step.file), s.Signatures, s.Before, s.BeforeThreshold, s.Complete, step.signed,
				step.before, step.complete)
		}

		if _, err := c.ListToPublish(); codeOf(err) != step.refusedToLeave {
			t.Errorf("ListToPublish() after %s = %v, want %q", filepath.Base(step.file), err, step.refusedToLeave)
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
	c, _ := create(t)
	admit(t, c, request(t, "310000"))
	sign(t, c, 2, now)
	if err := c.MarkPublished(); err != nil {
		t.Fatal(err)
	}

	empty := national.LogState{Root: statuslog.EmptyRoot()}
	stands := national.LogState{Size: 7, Root: trust.Digest{7}}
	for _, state := range []national.LogState{empty, stands} {
		e, err := c.StartEpoch("310000", state, now+1)
		if err != nil || e.Epoch != 2 || *e.LogState != state {
			t.Fatalf("StartEpoch() = %+v, %v, want epoch 2 with the state named last", e, err)
		}
	}

	sign(t, c, 2, now+1)
	if err := c.MarkPublished(); err != nil {
		t.Fatal(err)
	}

	if e, err := c.StartEpoch("310000", stands, now+2); err != nil || e.Epoch != 3 {
		t.Errorf("StartEpoch() after publishing = %+v, %v, want epoch 3", e, err)
	}

	_, err := c.StartEpoch("310000", national.LogState{Size: 1, Root: statuslog.EmptyRoot()}, now+2)
	if codeOf(err) != trust.Contradiction {
		t.Errorf("StartEpoch(a state that no log has) = %v, want %s", err, trust.Contradiction)
	}
}

// TestCheckHeadWhileAKeyIsReplaced: nodes hold heads of the key that the draft no longer has.
func TestCheckHeadWhileAKeyIsReplaced(t *testing.T) {
	c, _ := create(t)
	signedBy := func(dir string) *head.Document {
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

	stolen, first := provinceFolder(t, "310000")
	admit(t, c, first)
	sign(t, c, 2, now)
	if err := c.MarkPublished(); err != nil {
		t.Fatal(err)
	}

	replacement, second := provinceFolder(t, "310000")
	if _, err := c.Admit(second, coordinator.AdmissionTerms{ReplaceAllKeys: true}, protector, now); err != nil {
		t.Fatal(err)
	}

	outsider, _ := provinceFolder(t, "310000")
	for _, test := range []struct {
		name, dir string
		want      trust.RefusalCode
	}{
		{"the published key", stolen, ""},
		{"the draft's key", replacement, ""},
		{"another key", outsider, trust.UnknownKey},
	} {
		err := c.CheckHead("310000", signedBy(test.dir))
		if codeOf(err) != test.want || (err == nil) != (test.want == "") {
			t.Errorf("CheckHead(signed by %s) = %v, want %q", test.name, err, test.want)
		}
	}
}
