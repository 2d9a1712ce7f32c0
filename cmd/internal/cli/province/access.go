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
	"github.com/hutong-project/hutong/cmd/internal/admin/rollout"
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

// addPrincipalFlags adds the flags that describe a new entry of access.yaml, and returns the
// function that reads them.
func addPrincipalFlags(c *cobra.Command) func() (access.Principal, error) {
	var principal access.Principal
	var isOperator, isHolderPlatform, isRequester bool
	c.Flags().StringVar(&principal.Authority, "authority", "", "unified social credit code of the authority")
	c.Flags().BoolVar(&isOperator, "operator", false,
		"grant access to a cluster operator, who may take snapshots but not push status changes")
	c.Flags().StringVar(&principal.Person, "person", "",
		"name of another token, certificate or account of the same person, who then cannot approve this entry's proposals")
	c.Flags().BoolVar(&isHolderPlatform, "holders", false,
		"grant access to the holders' platform, which looks up usage records and issues holders' codes")
	c.Flags().BoolVar(&isRequester, "requester", false,
		"with --authority: grant access to an office that only sends queries and does not issue credentials")
	c.Flags().BoolVar(&principal.Machine, "machine", false,
		"grant access to a program, which cannot use the console or approve proposals; api.machineTokensOnly accepts only such tokens")
	c.MarkFlagsMutuallyExclusive("requester", "operator", "holders")
	c.MarkFlagsMutuallyExclusive("authority", "operator", "holders")
	return func() (access.Principal, error) {
		switch _, err := identifier.ParseUSCC(principal.Authority); {
		case isHolderPlatform:
			principal.Role = access.RoleHolders
		case isOperator:
			principal.Role = access.RoleOperator
		case principal.Authority == "":
			return principal, errors.New("missing role; specify --authority, --operator or --holders")
		case err != nil:
			return principal, fmt.Errorf("--authority %.40q is not a valid 统一社会信用代码: %w", principal.Authority, err)
		case isRequester:
			principal.Role = access.RoleRequester
			principal.Office = principal.Authority
			principal.Authority = ""
		}

		return principal, nil
	}
}

type accessAddOutput struct {
	Name      string `json:"name"`
	Authority string `json:"authority,omitzero"` // empty for an operator or the holders' platform
	Profile   string `json:"profile,omitzero"`
	Token     string `json:"token,omitzero"`  // only with --out -
	Digest    string `json:"digest,omitzero"` // set only for a certificate
}

func newAccessAddCommand() *cobra.Command {
	c := cli.Command("add OFFICERS.csv | AUTHORITIES.csv --machine | NAME (--authority USCC [--requester] | --operator | --holders) [--certificate FILE]",
		cobra.ExactArgs(1), "Grant access in the draft to a person, a program, a spreadsheet of officers (columns: name, authority) or the programs of a spreadsheet of authorities (column: authority), and write their profiles")
	readPrincipal := addPrincipalFlags(c)
	certFile := c.Flags().String("certificate", "",
		"SM2 certificate to sign in with instead of a token, using TLCP or signed requests")
	singleEntryFlagNames := slices.DeleteFunc(definedFlagNames(c), func(name string) bool { return name == "machine" })
	outFile := c.Flags().String("out", "",
		"profile to write, or - to print only the token; for a spreadsheet, a directory (default: NAME.profile, or the directory profiles, or with --machine a directory named after the spreadsheet)")
	return cli.ProvinceKeyDir.WithLock(cli.MarkMutating(c), func(p *province.Province, args []string) error {
		if isSpreadsheetName(args[0]) {
			if flagName := firstSetFlag(c, singleEntryFlagNames); flagName != "" {
				return fmt.Errorf("--%s applies only to a single name; omit it for a spreadsheet", flagName)
			}

			if *outFile == "-" {
				return errors.New("with a spreadsheet, --out must name a directory")
			}

			if isMachine, _ := c.Flags().GetBool("machine"); isMachine { // the flag exists
				return addPrograms(c, p, args[0], *outFile)
			}

			return addOfficers(c, p, args[0], cmp.Or(*outFile, "profiles"))
		}

		principal, err := readPrincipal()
		if err != nil {
			return err
		}

		principal.Name = args[0]
		if principal.Role == access.RoleRequester {
			if err := p.CheckClientKey(principal.Name); err != nil {
				return err
			}
		}

		out := accessAddOutput{
			Name:      principal.Name,
			Authority: principal.RequesterCode(),
			Profile:   cmp.Or(*outFile, principal.Name+".profile"),
		}
		if *outFile == "" && filepath.Base(out.Profile) != out.Profile {
			return errors.New("the name cannot be used as a file name; specify the profile's file with --out")
		}

		outputProfileOrToken := func(_ access.Principal, token string) error {
			isProfileFileInUse := *outFile == "" && p.IsProfileInUse(out.Profile)
			switch {
			case *outFile == "-" || (isProfileFileInUse && token == ""):
				// A person's certificate needs no second profile.
				out.Profile = ""
				out.Token = token
				return nil
			case isProfileFileInUse:
				return fmt.Errorf("%s already exists; specify a different file with --out", out.Profile)
			}

			return p.WriteProfile(out.Profile, principal.Name, token)
		}

		if *certFile == "" {
			err := access.AddPrincipals(p.AccessFilePath(), []access.Principal{principal}, outputProfileOrToken)
			if err != nil {
				return err
			}
		} else {
			if out.Digest, err = enrolCertificateFile(p, principal, *certFile); err != nil {
				return err
			}

			if err := outputProfileOrToken(principal, ""); err != nil {
				return err
			}
		}

		if principal.Authority != "" && len(p.TrustList.Draft.AnchorsOf(principal.Authority)) == 0 {
			cli.PrintHangingIndent(cli.Stderr(c), 0,
				"warning: the draft has no anchor of the authority %s, so this account cannot report any status until `hutong province enrol` has listed one",
				principal.Authority)
		}

		return cli.Emit(c, out, func(w i18n.Printer) {
			if out.Token != "" {
				w.Printf("%s\n", out.Token)
				w = cli.Stderr(c)
			}

			if out.Digest != "" {
				w.Printf("enrolled certificate %s in the draft; its owner can sign in with --login or --tlcp-cert\n",
					out.Digest)
			}

			if out.Profile != "" {
				w.Printf("wrote %s; its owner should run `hutong use %s`\n", out.Profile, filepath.Base(out.Profile))
			}

			if out.Profile != "" && *certFile == "" {
				w.Printf("The profile contains its token in plaintext. Unless it is your own profile, give it to its owner and delete this copy.\n")
			}

			w.Printf("Run `hutong province publish` to put this into force.\n")
		})
	})
}

// enrolCertificateFile adds the certificate in a file to the draft, and returns its digest.
func enrolCertificateFile(p *province.Province, principal access.Principal, file string) (string, error) {
	certificate, err := login.ReadCertificate(file)
	if err != nil {
		return "", err
	}

	if certificate.NotAfter < cli.Now() {
		return "", access.ErrCertificateExpired
	}

	return certificate.Digest().String(), p.EnrolCertificate(principal, certificate)
}

// withKeyDirOrProfile adds --dir and the node flags. It runs action with the key directory, or with
// a nil p if there is none. It does not lock the directory, because an officer at a prompt may be
// holding the lock.
func withKeyDirOrProfile(
	c *cobra.Command,
	action func(p *province.Province, flags *nodeFlags, args []string) error,
) *nodeFlags {
	dir := cli.DirFlag(c, cli.ProvinceKeyDir.FlagUsage)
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
	stateInForce           = "in-force"
	stateUnpublished       = "unpublished" // added or changed in the draft
	stateSignedUnconfirmed = "signed"      // in the newest signed settings, but not confirmed by the nodes
	stateDroppedFromDraft  = "dropped"     // in force, but no longer in the draft
	stateRemovedOnNodes    = "removed"     // removed on the nodes, but still in the draft
)

var accessStateLabels = map[string]phrase.Text{
	stateInForce:           phrase.New("in force"),
	stateUnpublished:       phrase.New("not published yet"),
	stateSignedUnconfirmed: phrase.New("signed, but not confirmed by the nodes"),
	stateDroppedFromDraft:  phrase.New("still in force, but not in the draft"),
	stateRemovedOnNodes:    phrase.New("removed on the nodes"),
}

type accessEntry struct {
	Name        string     `json:"name"`
	Role        string     `json:"role"`
	Authority   string     `json:"authority,omitzero"`
	Kind        string     `json:"kind"` // token or certificate, with the prefix machine- for a program
	Digest      string     `json:"digest"`
	Expires     trust.Time `json:"expires,omitzero"`
	State       string     `json:"state"`
	Region      string     `json:"region,omitzero"` // this and the next two fields are set only for a mirror
	Address     string     `json:"address,omitzero"`
	SubjectKeys bool       `json:"subjectKeys,omitzero"`
}

func newAccessEntry(principal access.Principal, state string) accessEntry {
	entry := accessEntry{
		Name:        principal.Name,
		Role:        cmp.Or(principal.Role, access.RoleAuthority),
		Authority:   principal.RequesterCode(),
		Kind:        "token",
		Digest:      principal.Digest,
		State:       state,
		Region:      principal.Region,
		Address:     principal.Address,
		SubjectKeys: principal.SubjectKeys,
	}
	if certificate := principal.EnrolledCertificate(); certificate != nil {
		entry.Kind = "certificate"
		entry.Expires = certificate.NotAfter
	}

	if principal.Machine {
		entry.Kind = "machine-" + entry.Kind
	}

	return entry
}

func newAccessListCommand() *cobra.Command {
	c := cli.Command("list [WORD...]", cobra.ArbitraryArgs,
		"List the tokens, certificates and mirrors, or those whose name, role or authority code contains every word, and whether they are in force")
	withKeyDirOrProfile(c, func(p *province.Province, flags *nodeFlags, args []string) error {
		entries, err := listAccessEntries(c, p, flags)
		if err != nil {
			return err
		}

		entries = slices.DeleteFunc(entries, func(e accessEntry) bool {
			return !matchesSearch(args, e.Name, e.Role, e.Authority)
		})

		return cli.Emit(c, map[string][]accessEntry{"entries": entries}, func(w i18n.Printer) {
			for _, e := range entries {
				w.Printf("%q  %s  %s  %s\n  %s\n",
					e.Name, phrase.TermOf("access", e.Kind), phrase.TermOf("role", e.Role),
					strings.TrimSpace(e.Authority+e.Region+" "+e.Address), e.Digest)
				w.Printf("  %s\n", accessStateLabels[e.State])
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

// listAccessEntries returns the entries in the draft and those in force. If the settings cannot be
// fetched from the nodes, it compares the draft with the newest signed settings instead.
func listAccessEntries(c *cobra.Command, p *province.Province, flags *nodeFlags) (entries []accessEntry, err error) {
	var draftEntries []access.Principal
	var lastSettings *settings.SignedDocument
	if p != nil {
		if draftEntries, err = access.ListPrincipals(p.AccessFilePath()); err != nil {
			return nil, err
		}

		if lastSettings, err = p.LastSettings(); err != nil {
			return nil, err
		}
	}

	currentSettings, removals, err := fetchSettingsInForce(c, p, flags, lastSettings)
	if err != nil && p == nil {
		return nil, err
	}

	nodesResponded := err == nil
	stateIfCurrent := stateInForce
	if !nodesResponded {
		stateIfCurrent = stateSignedUnconfirmed
		currentSettings = lastSettings
	}

	currentEntries := settings.RemainingEntries(cmp.Or(currentSettings, new(settings.SignedDocument)).Access, removals)
	if p == nil {
		draftEntries = currentEntries
	}

	currentByDigest := indexByDigest(currentEntries)
	entries = []accessEntry{}
	for _, principal := range draftEntries {
		state := stateUnpublished
		if slices.ContainsFunc(currentByDigest[principal.Digest], principal.Equal) {
			state = stateIfCurrent
		} else if slices.ContainsFunc(removals, func(r api.Removal) bool { return r.Entry == principal.EntryID() }) {
			state = stateRemovedOnNodes
		}

		entries = append(entries, newAccessEntry(principal, state))
	}

	if !nodesResponded {
		return entries, nil // only the nodes can tell that a dropped entry is still in force
	}

	draftByDigest := indexByDigest(draftEntries)
	for _, principal := range currentEntries {
		if len(draftByDigest[principal.Digest]) == 0 {
			entries = append(entries, newAccessEntry(principal, stateDroppedFromDraft))
		}
	}

	return entries, nil
}

func indexByDigest(principals []access.Principal) map[string][]access.Principal {
	byDigest := make(map[string][]access.Principal, len(principals))
	for _, principal := range principals {
		byDigest[principal.Digest] = append(byDigest[principal.Digest], principal)
	}

	return byDigest
}

// fetchSettingsInForce returns a node's settings and removals. It does not need a token if the node
// has exactly lastSettings.
func fetchSettingsInForce(
	c *cobra.Command,
	p *province.Province,
	flags *nodeFlags,
	lastSettings *settings.SignedDocument,
) (*settings.SignedDocument, []api.Removal, error) {
	nodes, err := flags.openTargets(c, p)
	if err != nil {
		return nil, nil, err
	}
	defer nodes.Close()

	if err := nodes.RefreshStates(c.Context()); err != nil {
		return nil, nil, err
	}

	node := nodes.MostUpToDate()
	if lastSettings != nil && node.SettingsState().InForce.Matches(api.SettingsStamp{Digest: lastSettings.Digest}) {
		return lastSettings, nil, nil
	}

	nodeSettings, err := rollout.WithToken(
		nodes,
		func(token string) (api.Settings, error) { return node.Settings(c.Context(), token) },
	)
	if err != nil || nodeSettings.Envelope == nil {
		return nil, nil, err
	}

	signedSettings, err := settings.Read(nodeSettings.Envelope)
	return signedSettings, nodeSettings.Removals, err
}
