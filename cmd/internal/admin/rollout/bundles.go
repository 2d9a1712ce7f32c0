package rollout

import (
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/api"
)

// A BundleComparison names the machines that may not run the bundle which the key directory would give
// them. A machine is in at most one of the first four lists.
type BundleComparison struct {
	// NotWritten nodes need a bundle that the key directory does not have yet.
	NotWritten []string
	// NotInstalled nodes need the bundle that is in the key directory.
	NotInstalled []string
	// FromOtherCopy nodes run a later bundle than any that this key directory has written.
	FromOtherCopy []string
	// Stale machines have reported no bundle, and their bundle in the key directory is out of date.
	Stale []string

	// Unreported nodes have responded, but do not say which bundle they run.
	Unreported []string
	// NotAsked nodes are not among those whose state was compared.
	NotAsked []string
}

// CompareBundles compares the bundles that p yields with those that the nodes report in states. It
// ignores the states of other servers. It needs no key, and fails like Province.ExpectedBundles.
func CompareBundles(p *province.Province, states []api.NodeState) (*BundleComparison, error) {
	expectedBundles, err := p.ExpectedBundles()
	if err != nil {
		return nil, err
	}

	c := new(BundleComparison)
	for _, expected := range expectedBundles {
		i := slices.IndexFunc(states, func(s api.NodeState) bool {
			return s.Province == p.Code && s.Node == expected.NodeID
		})

		switch {
		case expected.Mirror:
		case i < 0:
			c.NotAsked = append(c.NotAsked, expected.Name)
		case states[i].Bundle == nil:
			c.Unreported = append(c.Unreported, expected.Name)
		default:
			c.compareRunning(expected, states[i].Bundle, p.Serial)
			continue
		}

		if expected.IsStale {
			c.Stale = append(c.Stale, expected.Name)
		}
	}

	return c, nil
}

// compareRunning decides by the digests first, because the serial rises whenever a bundle is written
// again. lastSerial is the highest serial that the key directory has used.
func (c *BundleComparison) compareRunning(
	expected province.ExpectedBundle,
	running *api.BundleState,
	lastSerial uint64,
) {
	switch {
	case running.Inputs == expected.Inputs:
	case running.Serial > lastSerial:
		c.FromOtherCopy = append(c.FromOtherCopy, expected.Name)
	case expected.WrittenSerial > running.Serial:
		c.NotInstalled = append(c.NotInstalled, expected.Name)
	default:
		c.NotWritten = append(c.NotWritten, expected.Name)
	}
}

// mayWrite is false for an old copy of the key directory. Its bundles would get the highest serial, and
// could bring back a stolen key.
func (c *BundleComparison) mayWrite() bool { return len(c.FromOtherCopy) == 0 }

func (c *BundleComparison) needsWriting() bool { return c.mayWrite() && len(c.NotWritten) > 0 }

// states returns the states of the reachable nodes. s may be nil.
func (s *Nodes) states() (states []api.NodeState) {
	if s == nil {
		return nil
	}

	for _, t := range s.Reachable() {
		states = append(states, t.State)
	}

	return states
}

// RecordBundles records a problem for the machines that need a bundle, and warns if that cannot be
// determined. nodes is nil if they were not contacted.
func (r *Report) RecordBundles(d Display, p *province.Province, nodes *Nodes) {
	WarnOfUnusedSettings(d, p)
	c, err := CompareBundles(p, nodes.states())
	if err != nil {
		if _, draftErr := p.DraftSettings(); draftErr == nil { // otherwise the caller has reported the cause
			r.AddFailure(err, "the bundles cannot be compared with the key directory: %s; then run `hutong province pack`",
				ErrorText(err))
		}

		return
	}

	if !c.mayWrite() {
		r.AddPending("another copy of the key directory has made the bundle of %s; use that copy, or see \"Only an old copy is left\" in docs/reference/backup.md",
			joinNames(c.FromOtherCopy))
		return // any other advice would spread the bundles of this copy
	}

	r.recordNeededBundles(c, p)
	if len(c.Unreported) > 0 {
		d.Warnf("warning: cannot tell which bundle runs on %s until a new bundle from `hutong province pack` is installed there\n",
			joinNames(c.Unreported))
	}

	// A node that did not respond has a problem of its own.
	if len(c.NotAsked) > 0 && nodes != nil && len(nodes.Reachable()) == len(nodes.All) {
		d.Warnf("warning: cannot tell which bundle runs on %s; omit --node and $HUTONG_NODE to ask every node\n",
			joinNames(c.NotAsked))
	}
}

func (r *Report) recordNeededBundles(c *BundleComparison, p *province.Province) {
	if len(c.NotWritten) > 0 {
		r.AddPending("a new bundle is needed for %s; run `hutong province publish` to write it, then install it",
			joinNames(c.NotWritten))
	}

	switch {
	case len(c.NotInstalled) == 0:
	case hasUnpublishedOperatorKey(p):
		r.AddPending("the newest bundle is not running on %s; do not install it until the trust list with the new operator key is in force",
			joinNames(c.NotInstalled))
	case p.Placement.Kubernetes != "":
		r.AddPending("the newest bundle is not running on %s; apply the secrets.json that `hutong province publish` writes, and restart the StatefulSet",
			joinNames(c.NotInstalled))
	default:
		r.AddPending("the newest bundle is not running on %s; run `ansible-playbook -i inventory /usr/share/hutong/update.yml -K -e bundles=. --limit %s` in the key directory, or run `hutong node install BUNDLE` and restart the node, one machine at a time",
			joinNames(c.NotInstalled), strings.Join(c.NotInstalled, ","))
	}

	if len(c.Stale) > 0 {
		r.AddPending("the draft changes the bundle of %s; run `hutong province pack`, then run `hutong node install BUNDLE` on each of these machines",
			joinNames(c.Stale))
	}
}

// hasUnpublishedOperatorKey reports whether the bundles have an operator key whose signatures would not
// count yet. A bundle has only the newest operator key.
func hasUnpublishedOperatorKey(p *province.Province) bool {
	lastList := p.TrustList.LastPublished()
	return lastList != nil && len(lastList.OperatorStatusKeys) < len(p.TrustList.Draft.OperatorStatusKeys)
}

func joinNames(names []string) string { return strings.Join(names, ", ") }

// writeBundles writes what the nodes need in order to run the draft. It asks for the passphrase only if
// a bundle is missing, because a second signer may not have the key directory's.
func (r *run) writeBundles(p *province.Province) error {
	c, err := CompareBundles(p, r.nodes.states())
	if err != nil || !c.mayWrite() {
		return nil // RecordBundles reports both
	}

	if c.needsWriting() {
		protector, err := r.Signer.Protector()
		if err != nil {
			return err
		}

		bundles, err := p.WriteNodeBundles(protector, time.Now())
		if err != nil {
			return err
		}

		for _, b := range bundles {
			r.recordWritten(b.File)
		}

		WarnOfUntrustedCertificates(r.Display, p)
	}

	if p.Placement.Kubernetes == "" || len(c.NotWritten)+len(c.NotInstalled) == 0 {
		return nil
	}

	path, err := p.WriteKubernetesSecrets()
	if err != nil {
		return err
	}

	r.recordWritten(path)
	return nil
}

func (r *run) recordWritten(path string) {
	r.Bundles = append(r.Bundles, path)
	r.Display.Printf("wrote %s\n", path)
}

// WarnOfUnusedSettings warns about each section of the settings that has no effect on any machine.
func WarnOfUnusedSettings(d Display, p *province.Province) {
	for _, section := range p.UnusedSettingsSections() {
		d.Warnf("warning: %s has settings for %q, which is neither a node nor a mirror\n",
			province.SettingsFile, section)
	}
}

// WarnOfUntrustedCertificates warns about each machine whose HTTPS certificate existing clients refuse.
func WarnOfUntrustedCertificates(d Display, p *province.Province) {
	names, err := p.MachinesUntrustedByProfiles()
	if err != nil {
		d.Warnf("warning: %s\n", err)
	}

	for _, name := range names {
		d.Warnf("warning: the HTTPS certificate of %s does not chain to the province's CA, so authorities with existing profiles, mirrors and the coordinator cannot connect unless they have its CA. Put that certificate on nginx instead (docs/operate/install.md), remove https.pem and https-key.pem from %s, and pack again.\n",
			name, "nodes/"+name)
	}
}
