package verify

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/profile"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/security/access/login"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/charset"
	"github.com/hutong-project/hutong/trust/phrase"
)

// UseCommand returns `hutong use`.
func UseCommand() *cobra.Command {
	c := cli.Command("use [FILE | URL…]", cobra.ArbitraryArgs,
		"Save the nodes, CA and token for later commands, or show the saved profile")
	c.Long = `FILE is a profile from the province's operator. The command saves a copy of it that only you
can read. If you specify a URL instead, it creates a new profile. In both cases it also saves
--cacert, --token-file, --tlcp-cert, --login, --login-province, --region and --discover. No
node is contacted.

In later commands, flags take precedence over environment variables, which take precedence over
this profile. Operator commands also look for hutong.profile in a province's key directory. A
profile's token and CA are used only for the profile's own nodes.`
	cli.ShowGlobalFlags(c, "cacert", "tlcp-cert", "region", "discover")
	forget := c.Flags().Bool("forget", false, "delete the saved profile")
	c.Flags().String("name", "", "display name of the profile (default: the name in FILE, or the host of URL)")
	c.Flags().String("token-file", "", "file with the access token to save")
	c.Flags().String("login", "", "certificate to sign requests with; its key must be stored next to it")
	c.Flags().String("login-province", "", "code of the nodes' province, which is included in signed requests")
	return cli.SetAction(c, func(args []string) error {
		switch {
		case *forget && len(args) > 0:
			return errors.New("--forget does not take an argument; usage: `hutong use --forget`")
		case len(args) == 0 &&
			slices.ContainsFunc(profileFlags, func(f profileFlag) bool { return c.Flags().Changed(f.name) }):
			return errors.New("these flags require a profile or a node address; usage: `hutong use FILE` or `hutong use URL`")
		case *forget:
			return forgetProfile(c)
		case len(args) > 0:
			return saveProfile(c, args)
		}

		p, path, err := cli.CurrentProfile()
		if err != nil {
			return err
		}

		return showProfile(c, p, path)
	})
}

// A profileFlag is a flag that sets part of a profile. Environment variables are ignored, so that
// only what the user specified explicitly is stored.
type profileFlag struct {
	name string
	set  func(p *profile.Profile, value string) error
}

var profileFlags = []profileFlag{
	{"name", func(p *profile.Profile, name string) error {
		p.Name = name
		return nil
	}},
	{"region", func(p *profile.Profile, code string) error {
		p.Region = code
		return nil
	}},
	{"discover", func(p *profile.Profile, value string) error {
		p.Discover = cli.SplitList(value)
		return nil
	}},
	{"login-province", func(p *profile.Profile, code string) (err error) {
		p.Province, err = trust.ParseProvince(code)
		return cli.AsUsageError(err, trust.Malformed)
	}},
	{"cacert", func(p *profile.Profile, file string) error {
		text, err := userfile.ReadText(file)
		// An empty value would select the system's CAs.
		if p.CA = string(text); err == nil && p.CA == "" {
			return fmt.Errorf("%s is empty; specify a file that contains a certificate", file)
		}

		return err
	}},
	{"tlcp-cert", func(p *profile.Profile, file string) (err error) {
		if _, err = tlcpcert.ReadPair(file); err == nil {
			p.TLCPCertificate, err = filepath.Abs(file)
		}

		return err
	}},
	{"login", func(p *profile.Profile, file string) (err error) {
		if _, err = login.ReadCertificate(file); err == nil {
			p.Token = "" // a token would take precedence over the certificate
			p.Login, err = filepath.Abs(file)
		}

		return err
	}},
	{"token-file", func(p *profile.Profile, file string) error {
		text, err := keyfile.Read(file) // a token that a key server has wrapped stays wrapped
		if p.Token = strings.TrimSpace(string(charset.DecodeBOM(text))); err == nil && p.Token == "" {
			return fmt.Errorf("%s is empty; specify a file that contains an access token", file)
		}

		return err
	}},
}

func saveProfile(c *cobra.Command, args []string) error {
	p, err := profileFromArgs(c, args)
	if err != nil {
		return err
	}

	for _, f := range profileFlags {
		if flag := c.Flag(f.name); flag.Changed {
			if err := f.set(p, flag.Value.String()); err != nil {
				return err
			}
		}
	}

	if p.Login != "" && p.Province == "" {
		return errors.New("--login needs the code of the node's province in --login-province")
	}

	path, err := profile.SaveDefault(p)
	if err != nil {
		return err
	}

	return showProfile(c, p, path)
}

// profileFromArgs reads the profile file named in args, or creates a profile from the addresses in
// args.
func profileFromArgs(c *cobra.Command, args []string) (*profile.Profile, error) {
	if nodes := cli.SplitList(strings.Join(args, ",")); len(nodes) > 0 && strings.Contains(nodes[0], "://") {
		p := &profile.Profile{Name: "default", Nodes: nodes}
		if u, err := url.Parse(strings.TrimPrefix(nodes[0], client.MirrorPrefix)); err == nil {
			p.Name = cmp.Or(u.Hostname(), p.Name)
		}

		return p, nil
	}

	info, err := os.Stat(args[0])
	if len(args) > 1 || errors.Is(err, os.ErrNotExist) { // do not echo the argument, which may be a token
		return nil, errors.New("expected the name of one existing profile file, or addresses such as https://10.31.0.1:8100")
	}

	p, err := profile.Read(args[0])
	if err == nil && info != nil && p.Token != "" && profile.OthersCanRead(info) {
		cli.Stderr(c).Printf("warning: other users can read the token in %s; delete that file or set its mode to 600\n",
			args[0])
	}

	return p, err
}

func forgetProfile(c *cobra.Command) error {
	wasDeleted, err := profile.RemoveDefault()
	if err != nil {
		return err
	}

	out := map[string]bool{"forgotten": wasDeleted}
	if !wasDeleted {
		return cli.Emitf(c, out, "there is no saved profile\n")
	}

	path, _ := profile.DefaultPath() // RemoveDefault has already checked the path
	return cli.Emitf(c, out, "deleted %s; a token in it stays valid until the operator removes it\n", path)
}

type useOutput struct {
	File         string           `json:"file,omitzero"`
	Profile      *profile.Profile `json:"profile,omitzero"` // without the token and the CA
	HasToken     bool             `json:"hasToken"`
	HasCA        bool             `json:"hasCa"`
	OverriddenBy []string         `json:"overriddenBy,omitzero"` // names of environment variables
}

// showProfile prints p, which may be nil, without its token.
func showProfile(c *cobra.Command, p *profile.Profile, path string) error {
	out := useOutput{File: path, OverriddenBy: cli.OverridingEnvVars()}
	if p != nil {
		out.Profile = new(*p)
		out.HasToken = p.Token != ""
		out.HasCA = p.CA != ""
		out.Profile.Token = ""
		out.Profile.CA = ""
	}

	return cli.Emit(c, out, func(w i18n.Printer) {
		if p == nil {
			w.Printf("no profile is in effect; save one with `hutong use FILE` or `hutong use URL`\n")
		} else {
			printProfile(w, out)
		}

		if len(out.OverriddenBy) > 0 {
			w.Printf("these environment variables are set and take precedence: %s\n",
				strings.Join(out.OverriddenBy, " "))
		}
	})
}

func printProfile(w i18n.Printer, out useOutput) {
	p := out.Profile
	t := cli.Table{NoWrap: true}
	addField := func(label phrase.Text, values ...string) {
		for _, value := range values {
			if value != "" {
				t.AddRow(label, value)
			}
		}
	}

	addField(phrase.New("profile"), p.Name)
	addField(phrase.New("file"), out.File)
	addField(phrase.New("province"), string(p.Province))
	addField(phrase.New("node"), p.Nodes...)
	if out.HasCA {
		t.AddRow(phrase.New("trusted CA"), phrase.New("stored in the profile"))
	}

	if out.HasToken {
		t.AddRow(phrase.New("access token"), phrase.New("stored in the profile"))
	}

	addField(phrase.New("TLCP certificate"), p.TLCPCertificate)
	addField(phrase.New("login certificate"), p.Login)
	addField(phrase.New("region"), p.Region)
	addField(phrase.New("discovery"), p.Discover...)
	t.Print(w)
}
