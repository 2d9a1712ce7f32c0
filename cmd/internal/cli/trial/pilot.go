package trial

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/dryrun"
	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/admin/founding"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/cli/province/menu"
	"github.com/hutong-project/hutong/cmd/internal/profile"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/clustertls"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
)

// pilotCommand holds the flags and the state of one run of `hutong pilot`.
type pilotCommand struct {
	cmd       *cobra.Command
	options   founding.PilotOptions
	rootFiles []string
	basePort  int
	prompter  *cli.Prompter
}

// PilotCommand returns `hutong pilot`.
func PilotCommand() *cobra.Command {
	c := cli.Command("pilot CODE FOLDER... [--root FILE]", cobra.MinimumNArgs(2),
		"Found a federation of one province on this machine, and enrol the signers of your samples")
	c.Long = `CODE is the province's GB/T 2260 code, such as 310000. FOLDER has sealed files from the
authorities' own stores, and the certificates of their CAs. The command shows every signer, and
asks which to enrol. It affirms no file.

It creates the province's key directory, which also holds the coordinator's key directory, the
profiles and the bundle of one node. It then prints how to start the node. See docs/pilot.md.

The command asks for --host, --allow, --enrol, --manual and --fetch-crls if you omit them. In a
script, name signers by at least 16 digits of their fingerprints, because their numbers depend on
the samples.

For a store with many authorities, pass the province's register with --authorities, and name only
the platforms, by their fingerprints. See docs/issue/database.md.`
	cli.ShowKeyFlags(c)
	p := &pilotCommand{cmd: c}
	f := c.Flags()
	f.StringVar(&p.options.Dir, "dir", "pilot", "key directory to create")
	f.StringArrayVar(&p.rootFiles, "root", nil, "file with a national root certificate; may be repeated")
	f.String("host", "", "IP address or host name at which the clerks reach this machine")
	f.String("allow", "", "address ranges from which clients may connect, such as 10.31.0.0/16")
	menu.AddFlags(c)
	f.String("fetch-crls", "",
		"yes if the node can reach the CRL servers that the certificates name, or no to do without CRLs")
	f.IntVar(&p.basePort, "base-port", province.DefaultBasePort, `base port, as in "hutong province init"`)
	return cli.SetAction(c, func(args []string) error {
		p.prompter = cli.NewPrompter(c)
		p.options.Province.Code = trust.Province(args[0])
		return p.run(args[1:])
	})
}

func (p *pilotCommand) run(folders []string) (err error) {
	if err := p.readOptions(); err != nil {
		return err
	}

	if p.options.Register, err = menu.ReadRegister(p.cmd); err != nil {
		return err
	}

	survey, err := p.readSamples(folders)
	if err != nil {
		return err
	}

	protector, err := cli.ReadProtectorForNewKeys(p.cmd)
	if err != nil {
		return err
	}

	pilot, err := founding.BeginPilot(p.options, protector, cli.Now)
	if err != nil {
		return err
	}

	defer func() { err = errors.Join(err, pilot.Close()) }()

	rows, err := p.chooseAnchors(pilot, survey)
	if err != nil {
		return err
	}

	crls, err := p.chooseCRLs(rows)
	if err != nil {
		return err
	}

	if err := p.cmd.Context().Err(); err != nil {
		return err
	}

	keyDir, bundlePassphrase, err := pilot.Finish(rows)
	if err != nil {
		return err
	}

	out, err := describePilot(keyDir, rows)
	if err != nil {
		return err
	}

	out.CRLs = crls
	out.connectorProfiles = filepath.Join(founding.PilotProfileDir, "CODE.profile")
	if p.options.Register != nil {
		out.connectorProfiles = enrol.RegisterProfileDir + string(filepath.Separator)
	}

	out.FailingSamples, err = p.findFailingSamples(keyDir, folders)
	if err != nil { // the pilot exists, so its passphrase and the next steps must still be printed
		cli.Stderr(p.cmd).Printf("warning: %s\n", err)
	}

	return cli.Emit(p.cmd, out, func(w i18n.Printer) { out.print(w, bundlePassphrase) })
}

// readOptions completes and checks p.options.
func (p *pilotCommand) readOptions() error {
	if err := p.options.CheckDir(); err != nil {
		return err
	}

	if flag := p.cmd.Flag("fetch-crls"); flag.Changed {
		if _, err := parseYesOrNo(flag.Value.String()); err != nil {
			return fmt.Errorf("--fetch-crls: %w", err)
		}
	}

	for _, file := range p.rootFiles {
		roots, err := userfile.Parse(file, userfile.MaxSmallBytes, coordinator.ReadRoots)
		if err != nil {
			return err
		}

		p.options.Roots = append(p.options.Roots, roots...)
	}

	opts := &p.options.Province
	if err := opts.ValidateCode(); err != nil {
		return cli.AsUsageError(err, trust.UnknownProvince)
	}

	hostQuestion := phrase.New("At which address do the clerks reach this machine? It has %s.", localAddresses())
	err := p.prompter.Ask("host", hostQuestion, func(answer string) (err error) {
		opts.NodeAddresses, err = province.LayOutNodes([]string{answer}, p.basePort, 0)
		if err != nil {
			return err
		}

		return p.options.CheckProvince()
	})
	if err != nil {
		return err
	}

	allowQuestion := phrase.New("From which networks do the clerks and the authorities connect? Example: 10.31.0.0/16")
	return p.prompter.Ask("allow", allowQuestion, func(answer string) error {
		if opts.AllowedRanges = cli.SplitAnswer(answer); len(opts.AllowedRanges) == 0 {
			return errors.New("specify at least one address range, or no other machine can connect")
		}

		return p.options.CheckProvince()
	})
}

// localAddresses returns the machine's IP addresses that other machines might reach.
func localAddresses() string {
	addresses, _ := net.InterfaceAddrs() // they are only a hint
	var texts []string
	for _, address := range addresses {
		if network, ok := address.(*net.IPNet); ok && network.IP.IsGlobalUnicast() {
			texts = append(texts, network.IP.String())
		}
	}

	if len(texts) == 0 {
		return "127.0.0.1"
	}

	return strings.Join(texts, ", ")
}

func (p *pilotCommand) readSamples(folders []string) (*enrol.Survey, error) {
	progress := cli.NewProgress(p.cmd)
	onRead := progress.TrackItems(phrase.New("reading files"))
	survey, err := enrol.SurveyFiles(p.cmd.Context(), folders, p.options.Register, onRead)
	progress.Stop()
	if err != nil {
		return nil, err
	}

	w := cli.PreviewPrinter(p.cmd)
	w.Printf("files read: %d; licences with a valid signature: %d\n", survey.FileCount, survey.LicenceCount)
	for _, s := range survey.SkipGroups {
		cli.PrintHangingIndent(w, 2, "%d skipped, such as %q: %s", s.Files, s.Example, s.Reason)
	}

	if survey.LicenceCount == 0 {
		return nil, errors.New("a pilot needs at least one intact sealed OFD or PDF file; `hutong verify FOLDER` explains what is wrong with each file")
	}

	return survey, nil
}

type pilotOutput struct {
	Dir         string           `json:"dir"`
	Province    trust.Province   `json:"province"`
	Console     string           `json:"console"`     // URL
	Certificate string           `json:"certificate"` // SHA-256 of the node's HTTPS certificate, as browsers show it
	Authorities []pilotAuthority `json:"authorities"`
	CRLs        *crlChoice       `json:"crls,omitzero"` // nil if there is no CRL to fetch

	FailingSamples []dryrun.Group `json:"failingSamples,omitzero"`

	connectorProfiles string // relative to Dir
}

type pilotAuthority struct {
	Code   string `json:"code"`
	Name   string `json:"name"`
	Manual bool   `json:"manual"` // it has no heartbeat interval
}

func describePilot(keyDir *province.Province, rows []*enrol.Row) (*pilotOutput, error) {
	chain, err := keydir.ParseFile(filepath.Join(keyDir.Dir(), "nodes", "node-1", config.HTTPSCertificateFile),
		clustertls.ParseCertificates)
	if err != nil {
		return nil, err
	}

	out := &pilotOutput{
		Dir:         keyDir.Dir(),
		Province:    keyDir.Code,
		Console:     keyDir.NodeURLs()[0] + "/console/",
		Certificate: fmt.Sprintf("%x", sha256.Sum256(chain[0].Raw)),
	}
	isListed := map[string]bool{}
	for _, row := range rows {
		if row.IsIssuer() && row.Err == nil && !isListed[row.Authority] {
			isListed[row.Authority] = true
			out.Authorities = append(out.Authorities, pilotAuthority{
				Code:   row.Authority,
				Name:   row.Name,
				Manual: row.HeartbeatInterval == 0,
			})
		}
	}

	return out, nil
}

func (out *pilotOutput) print(w i18n.Printer, bundlePassphrase string) {
	printFailingSamples(w, out.FailingSamples)
	w.Printf("\nCreated the key directory %s, with these authorities:\n", out.Dir)
	var authorities cli.Table
	for _, a := range out.Authorities[:min(len(out.Authorities), menu.LongMenuRows)] {
		source := phrase.New("needs a connector")
		if a.Manual {
			source = phrase.New("managed in the browser")
		}

		authorities.AddRow("  "+a.Code, source, a.Name)
	}

	authorities.Print(w)
	if omittedCount := len(out.Authorities) - menu.LongMenuRows; omittedCount > 0 {
		w.Printf("  %s\n", phrase.New("and %d more", omittedCount))
	}

	needsConnector := slices.ContainsFunc(out.Authorities, func(a pilotAuthority) bool { return !a.Manual })
	if needsConnector {
		cli.PrintIndented(w, 0, "No licence of an authority that needs a connector is valid until its database is connected; see docs/issue/database.md.")
	}

	if slices.ContainsFunc(out.Authorities, func(a pilotAuthority) bool { return a.Manual }) {
		cli.PrintIndented(w, 0, "No licence of an authority that is managed in the browser is valid until its officer has affirmed it there.")
	}

	if out.CRLs != nil && out.CRLs.Fetch {
		cli.PrintIndented(w, 0, "After publishing, run `hutong status crls` to check that the CRLs arrive.")
	}

	if bundlePassphrase != "" {
		w.Printf("\npassphrase for the bundle (`node install` asks for this one, not for yours):\n  %s\n",
			bundlePassphrase)
	}

	w.Printf("\nNext, start the node as root:\n")
	w.Printf("  %s\n  %s\n  %s\n", "cd "+out.Dir, "hutong node install node-1.tar", "hutong province publish")
	w.Printf("\nThen give each person their address and their file:\n")
	people := cli.Table{NoWrap: true}
	people.AddField("  clerk", out.Console)
	people.AddRow("", filepath.Join(founding.PilotProfileDir, founding.PilotClerkProfile))
	people.AddField("  officer", out.Console+"issue.html")
	people.AddRow("", filepath.Join(founding.PilotProfileDir, "CODE"+founding.PilotOfficerSuffix+".profile"))
	if needsConnector {
		people.AddField("  connector", out.connectorProfiles)
	}

	people.AddField("  operator", out.Console+"operate.html")
	people.AddRow("", profile.FileName)
	people.Print(w)
	w.Printf("\nBrowsers warn about the node's certificate. Continue only if its SHA-256 fingerprint is\n  %s\n",
		out.Certificate)
}
