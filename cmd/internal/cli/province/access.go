package province

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/access/login"
	"github.com/hutong-project/hutong/node/security/settings"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/phrase"
)

// principalFlags adds the flags that describe a new entry of access.yaml, and returns the function
// that reads them.
func principalFlags(c *cobra.Command) func() (access.Principal, error) {
	var who access.Principal
	var operator, holders, requester bool
	c.Flags().StringVar(&who.Authority, "authority", "", "unified social credit code of the authority")
	c.Flags().BoolVar(
		&operator,
		"operator",
		false,
		"for a cluster operator, who may take snapshots but not push status changes",
	)
	c.Flags().StringVar(
		&who.Person,
		"person",
		"",
		"the name of the same person's other token, certificate or account; that person cannot approve this entry's proposals",
	)
	c.Flags().BoolVar(
		&holders,
		"holders",
		false,
		"for the holders' platform, which looks up the uses of credentials and issues holders' codes",
	)
	c.Flags().BoolVar(
		&requester,
		"requester",
		false,
		"with --authority: for an office that only sends queries and issues nothing",
	)
	c.Flags().BoolVar(
		&who.Machine,
		"machine",
		false,
		"for a program, which cannot use the console or approve; api.machineTokensOnly accepts only such tokens",
	)
	c.MarkFlagsMutuallyExclusive("requester", "operator", "holders")
	cli.RequireExactlyOne(c, "authority", "operator", "holders")
	return func() (access.Principal, error) {
		switch _, err := identifier.ParseUSCC(who.Authority); {
		case holders:
			who.Role = access.RoleHolders
		case operator:
			who.Role = access.RoleOperator
		case err != nil:
			return who, fmt.Errorf("--authority %.40q is not a 统一社会信用代码: %w", who.Authority, err)
		case requester:
			who.Role = access.RoleRequester
			who.Office = who.Authority
			who.Authority = ""
		}

		return who, nil
	}
}

type accessAddOutput struct {
	Name      string `json:"name"`
	Authority string `json:"authority,omitzero"` // empty for an operator or the holders' platform
	Profile   string `json:"profile,omitzero"`
	Token     string `json:"token,omitzero"`  // only with --out -
	Digest    string `json:"digest,omitzero"` // of a certificate
}

func provinceAccessAdd() *cobra.Command {
	c := cli.Command(
		"add NAME (--authority USCC [--requester] | --operator | --holders) [--certificate FILE]",
		cobra.ExactArgs(1),
		"Give a person or a program access in the draft, and write their profile",
	)
	principal := principalFlags(c)
	certificate := c.Flags().String(
		"certificate",
		"",
		"SM2 certificate with which the person signs in, by TLCP or by signed requests, instead of a token",
	)
	file := c.Flags().String("out", "", "profile to write, or - to print only the token (default: NAME.profile)")
	return cli.ProvinceDir.WithLock(cli.MarkMutating(c), func(p *province.Province, args []string) error {
		who, err := principal()
		if err != nil {
			return err
		}

		who.Name = args[0]
		out := accessAddOutput{Name: who.Name, Authority: who.Requester(), Profile: cmp.Or(*file, who.Name+".profile")}
		if *file == "" && filepath.Base(out.Profile) != out.Profile {
			return errors.New("this name is no file name; name the profile with --out")
		}

		deliver := func(_ access.Principal, token string) error {
			nameTaken := *file == "" && p.IsProfileInUse(out.Profile)
			switch {
			case *file == "-" || (nameTaken && token == ""): // a person's certificate needs no second profile
				out.Profile = ""
				out.Token = token
				return nil
			case nameTaken:
				return fmt.Errorf("%s exists; name another file with --out", out.Profile)
			}

			return p.WriteProfile(out.Profile, who.Name, token)
		}

		if *certificate == "" {
			if err := access.AddAll(p.TokensFile(), []access.Principal{who}, deliver); err != nil {
				return err
			}
		} else {
			if out.Digest, err = enrolFile(p, who, *certificate); err != nil {
				return err
			}

			if err := deliver(who, ""); err != nil {
				return err
			}
		}

		return cli.Emit(c, out, func(w i18n.Printer) {
			if out.Token != "" {
				w.Printf("%s\n", out.Token)
				w = cli.Stderr(c)
			}

			if out.Digest != "" {
				w.Printf("enrolled certificate %s in the draft; its owner signs in with --login or --tlcp-cert\n",
					out.Digest)
			}

			if out.Profile != "" {
				w.Printf("wrote %s; its owner runs `hutong use %s`\n", out.Profile, filepath.Base(out.Profile))
			}

			if out.Profile != "" && *certificate == "" {
				w.Printf(
					"The profile has its token in clear. Unless it is your own, hand it over and delete it here.\n",
				)
			}

			w.Printf("Run `hutong province publish` to put this into force.\n")
		})
	})
}

// enrolFile adds the certificate in a file to the draft, and returns its digest.
func enrolFile(p *province.Province, who access.Principal, file string) (string, error) {
	certificate, err := login.ReadCertificate(file)
	if err != nil {
		return "", err
	}

	if certificate.NotAfter < cli.Now() {
		return "", access.ErrCertificateExpired
	}

	return certificate.Digest().String(), p.Enrol(who, certificate)
}

// withDirOrProfile adds --dir and the flags for nodes. It runs action with the key directory, or with a
// nil p if there is none. It does not lock the directory, which an officer at a prompt may hold.
func withDirOrProfile(
	c *cobra.Command,
	action func(p *province.Province, flags *nodeFlags, args []string) error,
) *nodeFlags {
	dir := cli.DirFlag(c, cli.ProvinceDir.FlagUsage)
	flags := addNodeFlags(c)
	cli.SetAction(c, func(args []string) error {
		if !c.Flags().Changed("dir") && !province.IsKeyDir(*dir) {
			return action(nil, flags, args)
		}

		p, err := province.Load(*dir)
		if err != nil {
			return err
		}

		return action(p, flags, args)
	})

	return flags
}

// The states of an access entry.
const (
	stateInForce     = "in-force"
	stateUnpublished = "unpublished" // the draft has it, or has changed it
	stateSigned      = "signed"      // the newest signed settings have it, and the nodes have not confirmed that
	stateDropped     = "dropped"     // in force, although the draft lacks it
	stateRemoved     = "removed"     // at the nodes, although the draft has it
)

var accessWords = map[string]phrase.Text{
	stateInForce:     phrase.New("in force"),
	stateUnpublished: phrase.New("not published yet"),
	stateSigned:      phrase.New("signed; the nodes have not confirmed it"),
	stateDropped:     phrase.New("still in force, although the draft lacks it"),
	stateRemoved:     phrase.New("removed at the nodes"),
}

type accessEntry struct {
	Name        string     `json:"name"`
	Role        string     `json:"role"`
	Authority   string     `json:"authority,omitzero"`
	Kind        string     `json:"kind"` // token or certificate, with the prefix machine- for a program
	Digest      string     `json:"digest"`
	Expires     trust.Time `json:"expires,omitzero"`
	State       string     `json:"state"`
	Region      string     `json:"region,omitzero"` // of a mirror, like the next two
	Address     string     `json:"address,omitzero"`
	SubjectKeys bool       `json:"subjectKeys,omitzero"`
}

func accessEntryOf(who access.Principal, state string) accessEntry {
	e := accessEntry{
		Name:        who.Name,
		Role:        cmp.Or(who.Role, access.RoleAuthority),
		Authority:   who.Requester(),
		Kind:        "token",
		Digest:      who.Digest,
		State:       state,
		Region:      who.Region,
		Address:     who.Address,
		SubjectKeys: who.SubjectKeys,
	}
	if certificate := who.EnrolledCertificate(); certificate != nil {
		e.Kind = "certificate"
		e.Expires = certificate.NotAfter
	}

	if who.Machine {
		e.Kind = "machine-" + e.Kind
	}

	return e
}

func provinceAccessList() *cobra.Command {
	c := cli.Command("list", cobra.NoArgs, "List the tokens, certificates and mirrors, and whether they are in force")
	withDirOrProfile(c, func(p *province.Province, flags *nodeFlags, _ []string) error {
		entries, err := accessEntries(c, p, flags)
		if err != nil {
			return err
		}

		return cli.Emit(c, map[string][]accessEntry{"entries": entries}, func(w i18n.Printer) {
			for _, e := range entries {
				w.Printf("%q  %s  %s  %s\n  %s\n",
					e.Name, e.Kind, e.Role, strings.TrimSpace(e.Authority+e.Region+" "+e.Address), e.Digest)
				w.Printf("  %s\n", accessWords[e.State])
				if !e.Expires.IsZero() {
					w.Printf("  can sign in until %s\n", e.Expires)
				}

				if e.SubjectKeys {
					w.Printf("  may hold the subject keys of all provinces\n")
				}
			}
		})
	})

	return c
}

// accessEntries returns the entries of the draft and those in force. If the nodes do not tell, it
// compares with the newest signed settings.
func accessEntries(c *cobra.Command, p *province.Province, flags *nodeFlags) (entries []accessEntry, err error) {
	var draft []access.Principal
	var last *settings.Signed
	if p != nil {
		if draft, err = access.List(p.TokensFile()); err != nil {
			return nil, err
		}

		if last, err = p.LastSettings(); err != nil {
			return nil, err
		}
	}

	current, removals, err := settingsInForce(c, p, flags, last)
	if err != nil && p == nil {
		return nil, err
	}

	nodesAnswered := err == nil
	listedState := stateInForce
	if !nodesAnswered {
		listedState = stateSigned
		current = last
	}

	inForce := settings.RemainingEntries(cmp.Or(current, new(settings.Signed)).Access, removals)
	if p == nil {
		draft = inForce
	}

	entries = []accessEntry{}
	for _, who := range draft {
		state := stateUnpublished
		if slices.ContainsFunc(inForce, who.Equal) {
			state = listedState
		} else if slices.ContainsFunc(removals, func(r api.Removal) bool { return r.Entry == who.EntryID() }) {
			state = stateRemoved
		}

		entries = append(entries, accessEntryOf(who, state))
	}

	if !nodesAnswered {
		return entries, nil // only they can tell that a dropped entry is still in force
	}

	for _, who := range inForce {
		inDraft := slices.ContainsFunc(draft, func(d access.Principal) bool { return d.Digest == who.Digest })
		if !inDraft {
			entries = append(entries, accessEntryOf(who, stateDropped))
		}
	}

	return entries, nil
}

// settingsInForce returns the settings and removals of a node. It needs no token if the node has
// just last.
func settingsInForce(
	c *cobra.Command,
	p *province.Province,
	flags *nodeFlags,
	last *settings.Signed,
) (*settings.Signed, []api.Removal, error) {
	nodes, err := flags.open(c, p)
	if err != nil {
		return nil, nil, err
	}
	defer nodes.close()

	if err := nodes.survey(); err != nil {
		return nil, nil, err
	}

	t := nodes.newest()
	if last != nil && t.settings().InForce.Matches(api.SettingsStamp{Digest: last.Digest}) {
		return last, nil, nil
	}

	there, err := withToken(nodes, func(token string) (api.Settings, error) { return t.Settings(c.Context(), token) })
	if err != nil || there.Envelope == nil {
		return nil, nil, err
	}

	s, err := settings.Read(there.Envelope)
	return s, there.Removals, err
}
