package founding

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// What a pilot's directory has in addition to the files of a province's key directory.
const (
	PilotCoordinatorDir = "national"
	PilotProfileDir     = province.ProfileDir
	PilotClerkProfile   = "clerk.profile" // in PilotProfileDir; it has no token, because checks need none
	// PilotOfficerSuffix follows an authority's code in the name of its officer's token and profile.
	PilotOfficerSuffix = "-officer"
)

// PilotOptions describe a federation of one province.
type PilotOptions struct {
	Dir      string // becomes the province's key directory; must not exist
	Province province.Options
	Roots    []*certs.Certificate // if there are none, the coordinator gets a root of its own
	Register *enrol.Register      // may be nil
}

// stagingDir is where a pilot is built. Renaming it to Dir is the last step, so Dir is either
// absent or complete.
func (o PilotOptions) stagingDir() string { return filepath.Clean(o.Dir) + ".incomplete" }

// CheckDir returns an error that says what to remove or choose instead, unless Dir is free.
func (o PilotOptions) CheckDir() error {
	if province.IsKeyDir(o.Dir) {
		return fmt.Errorf("%s already has a province; continue with `hutong node install` (docs/pilot.md), or choose another --dir",
			o.Dir)
	}

	if _, err := os.Lstat(o.Dir); !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s already exists; move it, or choose another --dir", o.Dir)
	}

	if _, err := os.Lstat(o.stagingDir()); !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("an earlier run was interrupted or is still running; if it has ended, remove the directory %s and run the command again",
			o.stagingDir())
	}

	_, err := os.Stat(filepath.Dir(o.stagingDir()))
	return err
}

// CheckProvince validates the province's options, and checks that its nodes could listen on this
// machine.
func (o PilotOptions) CheckProvince() error {
	if err := o.Province.Validate(); err != nil {
		return err
	}

	for _, node := range o.Province.NodeAddresses {
		for _, address := range node.ListenAddresses() {
			listener, err := net.Listen("tcp", address)
			if err != nil {
				return fmt.Errorf("the node could not listen on %s; --host must be an address of this machine, and --base-port selects other ports: %w",
					address, err)
			}

			_ = listener.Close()
		}
	}

	return nil
}

// A Pilot is a federation of one province that is being founded. Its coordinator has a single key.
// Call NewMenu, Admit and Finish in this order, and always call Close.
type Pilot struct {
	options      PilotOptions
	coordinator  *Coordinator
	province     *Province
	initialDraft coordinator.Draft // the draft of the national list before Admit
}

// BeginPilot creates the key directories of the province and the coordinator in a temporary
// directory next to opts.Dir. It signs no list.
func BeginPilot(opts PilotOptions, protector keyfile.Protector, now func() trust.Time) (*Pilot, error) {
	if err := os.Mkdir(opts.stagingDir(), 0o700); err != nil {
		return nil, fmt.Errorf("creating a directory: %w", err)
	}

	p := &Pilot{options: opts}
	if err := p.createKeyDirs(protector, now); err != nil {
		return nil, errors.Join(err, p.Close())
	}

	p.initialDraft = p.coordinator.Draft
	return p, nil
}

func (p *Pilot) createKeyDirs(protector keyfile.Protector, now func() trust.Time) error {
	keyDir, err := province.Create(p.options.stagingDir(), protector, p.options.Province)
	if err != nil {
		return err
	}

	p.province = &Province{keyDir, protector, now}
	opts := coordinator.Options{
		OperatorName: keyDir.NameZH + "试点",
		NewKeyCount:  1,
		Threshold:    1,
		Roots:        p.options.Roots,
	}
	p.coordinator, err = CreateCoordinator(filepath.Join(keyDir.Dir(), PilotCoordinatorDir), protector, opts, now)
	if err != nil {
		return err
	}

	return p.admitProvince(coordinator.AdmissionTerms{AllowSingleSigners: new(true)})
}

// Close removes the temporary directory. After Finish there is nothing to remove.
func (p *Pilot) Close() error { return os.RemoveAll(p.options.stagingDir()) }

// admitProvince admits the province, and lets it plan against the unsigned draft of the national
// list. The first list can then contain everything that the chosen signers need.
func (p *Pilot) admitProvince(terms coordinator.AdmissionTerms) (err error) {
	if err := p.coordinator.AdmitProvince(p.province, terms); err != nil {
		return err
	}

	p.province.NationalList, err = p.coordinator.DraftList(p.province.now())
	return err
}

// NewMenu returns the signers of survey that the pilot can enrol.
func (p *Pilot) NewMenu(survey *enrol.Survey) (*enrol.Menu, error) {
	rows, err := survey.ProposeRows(p.province.Province, enrol.WithoutLog, p.province.now())
	if err != nil {
		return nil, err
	}

	// A new province has nothing to renew, so a row needs a sample.
	rows = slices.DeleteFunc(rows, func(r *enrol.Row) bool { return r.SampleCount == 0 })

	const allowsNoChain = true // see Admit
	menu := enrol.NewMenu(&p.province.TrustList.Draft, rows, survey.Register, allowsNoChain)
	menu.BringsMakersWithoutChain = true
	return menu, nil
}

// Admit changes the draft of the national list so that the province may list rows. It lets the
// province list those without a chain as single signers, and allows RSA and the codes of other
// provinces' authorities if a row needs them. It sets the Err of each row that still cannot be listed,
// and returns the plan for their import. Each call replaces the changes of the previous one.
func (p *Pilot) Admit(rows []*enrol.Row) (*province.ImportPlan, error) {
	p.coordinator.Draft = p.initialDraft

	var terms coordinator.AdmissionTerms
	for _, row := range rows {
		row.Err = nil
		row.AllowSingle = true
		if row.Certificate.CanVerify(certs.RS256) {
			terms.AllowRSA = new(true)
		}

		home, hasHome := identifier.HomeProvince(row.Authority)
		isForeignIssuer := hasHome && home != p.province.Code && slices.Contains(row.Roles, list.RoleIssuer)
		if isForeignIssuer && !slices.Contains(terms.AuthorityPatterns, row.Authority) {
			terms.AuthorityPatterns = append(terms.AuthorityPatterns, row.Authority)
		}
	}

	if err := p.admitProvince(terms); err != nil {
		return nil, err
	}

	return enrol.PlanImport(p.province.TrustList, rows, p.province.now())
}

// Finish enrols the rows without an Err, signs both lists, writes the profiles and the node's
// bundle, and moves everything to its directory. It returns the key directory and the bundle's
// passphrase, which is empty with a key server. `hutong province publish` sends the trust list.
func (p *Pilot) Finish(rows []*enrol.Row) (_ *province.Province, bundlePassphrase string, _ error) {
	if _, err := p.coordinator.SignNationalList(signing.DefaultLifetimeDays); err != nil {
		return nil, "", err
	}

	if err := p.coordinator.DeliverNationalList(p.province); err != nil {
		return nil, "", err
	}

	if err := p.enrol(rows); err != nil {
		return nil, "", err
	}

	if err := p.province.signTrustList(signing.DefaultLifetimeDays); err != nil {
		return nil, "", err
	}

	bundles, err := p.province.WriteBundles(p.province.protector, p.province.now().Std(), nil)
	if err != nil {
		return nil, "", err
	}

	// os.Rename does not replace a directory that has appeared in the meantime.
	if err := os.Rename(p.options.stagingDir(), filepath.Clean(p.options.Dir)); err != nil {
		return nil, "", err
	}

	if err := atomicfile.SyncDir(filepath.Dir(p.options.stagingDir())); err != nil {
		return nil, "", err
	}

	keyDir, err := province.Load(p.options.Dir)
	return keyDir, bundles[0].Passphrase, err
}

// enrol adds rows to the draft of the trust list, and writes the profiles.
func (p *Pilot) enrol(rows []*enrol.Row) error {
	plan, err := enrol.PlanImport(p.province.TrustList, rows, p.province.now())
	if err != nil {
		return err
	}

	if err := plan.Save(p.province.now()); err != nil {
		return err
	}

	authorities, err := p.province.AuthoritiesWithoutToken(plan)
	if err != nil {
		return err
	}

	dir := filepath.Join(p.province.Dir(), PilotProfileDir)
	connectorDir, sheetName := dir, ""
	if register := p.options.Register; register != nil {
		connectorDir = filepath.Join(p.province.Dir(), enrol.RegisterProfileDir)
		sheetName = register.Name
	}

	connected := plan.WithoutBrowserOnly(authorities)
	if err := p.province.CreateAuthorityProfiles(connectorDir, sheetName, connected, func(int) {}); err != nil {
		return err
	}

	var officers []access.Principal
	for _, code := range authorities {
		officers = append(officers, access.Principal{Name: code + PilotOfficerSuffix, Authority: code})
	}

	if err := p.province.CreateProfiles(dir, officers, func(int) {}); err != nil {
		return err
	}

	return p.province.WriteProfile(filepath.Join(dir, PilotClerkProfile), "clerk", "")
}
