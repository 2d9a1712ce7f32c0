package province

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/pattern"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// A setRunner holds the state of one run of `hutong province set`, including the flags of all
// topics.
type setRunner struct {
	cmd                        *cobra.Command
	province                   *province.Province
	codePatternID              string
	turnOff                    bool
	approvalAbove              uint32
	types, counterFields       []string
	tlcpConnections, tlcpHosts []string
	readPattern                func(id string) (pattern.Pattern, error)
}

// A setTopic is something that `hutong province set` can change.
type setTopic struct {
	name          string
	allowedFlags  []string // accepted in addition to --off
	requiredFlags []string // unless --off is set; --type is always required
	run           func(*setRunner) error
}

var setTopics = []setTopic{
	{"second-officer", []string{"above"}, nil, (*setRunner).setSecondOfficer},
	{"complete", []string{"type"}, nil, (*setRunner).setCompleteTypes},
	{"counter", []string{"type", "field"}, []string{"field"}, (*setRunner).setCounterFields},
	{"open", []string{"type"}, nil, (*setRunner).setOpenedType},
	{
		"code",
		[]string{"name", "start", "no-start", "end", "length", "alphabet", "kind"},
		[]string{"name", "length", "alphabet", "kind"},
		(*setRunner).setCodePattern,
	},
	{"crls", nil, nil, (*setRunner).setCRLs},
	{"tlcp", []string{"connections", "host"}, nil, (*setRunner).setTLCP},
	{"signed-configuration", nil, nil, func(s *setRunner) error {
		return s.changeNodeConfig(
			func(keyfile.Protector) error { return s.province.SetSignedConfiguration(!s.turnOff) },
		)
	}},
	{"plain-http", nil, nil, func(s *setRunner) error {
		return s.changeNodeConfig(func(keyfile.Protector) error { return s.province.SetPlainHTTP(!s.turnOff) })
	}},
}

func newSetCommand() *cobra.Command {
	c := cli.Command("set WHAT [ID] [--off]", cobra.RangeArgs(1, 2),
		"Set a rule or a code in the draft, or a security option of the nodes")
	c.Long = `These rules are part of the trust list, and take effect when you run "hutong province publish":

second-officer [--above N]: require a second officer for status changes that the cluster signs.
This checks what people do by hand. Whoever holds a connector's token can suspend, lift
suspensions, revoke and renew without a second person, but cannot undo a revocation.

complete --type TYPE: declare that all of the province's issuers of this type are listed, so
that an unlisted issuer is invalid.

counter --type TYPE --field NAME: choose the fields that are shown immediately at a service
counter.

open --type TYPE: apply the province's own settings to a type that the national catalogue marks
as sensitive.

code ID --name NAME (--start TEXT | --no-start) --length N --alphabet A --kind live|printed:
define the format of one of the province's own codes.

crls: give every anchor without a CRL address the addresses in its certificate. With --off, drop
the CRL addresses of all anchors, for nodes that cannot reach the CAs.

These security options take effect when the nodes install new bundles:

tlcp [--connections LIST] [--host NAME]: use TLCP on these connections and no others.

signed-configuration: allow a node to start only if its node.yaml is signed.

plain-http: serve HTTP without TLS, for use behind a reverse proxy or in a trial.`
	cli.ShowKeyFlags(c)
	s := &setRunner{cmd: c}
	c.Flags().Uint32Var(&s.approvalAbove, "above", 100,
		"number of reversible changes per day that an authority may make without a second officer")
	c.Flags().
		StringSliceVar(&s.types, "type", nil, "code or name of a credential type; may be repeated with \"complete\"")
	c.Flags().StringArrayVar(&s.counterFields, "field", nil,
		"field name, as spelt in the credential; may be repeated; replaces the previous selection")
	s.readPattern = cli.CodePatternFlags(c)
	c.Flags().StringSliceVar(&s.tlcpConnections, "connections", nil,
		"connections that use TLCP: api, cluster or federation (default: all)")
	c.Flags().StringSliceVar(&s.tlcpHosts, "host", nil,
		"additional host names or addresses at which clients reach the nodes over TLCP")
	topicFlags := definedFlagNames(c)
	for _, name := range topicFlags { // each topic has its own required flags
		delete(c.Flag(name).Annotations, cobra.BashCompOneRequiredFlag)
	}

	c.Flags().BoolVar(&s.turnOff, "off", false, "remove the rule or code, or turn off the security option")
	for _, t := range setTopics {
		c.ValidArgs = append(c.ValidArgs, t.name)
	}

	return cli.ProvinceKeyDir.WithLock(cli.MarkMutating(c), func(p *province.Province, args []string) error {
		i := slices.Index(c.ValidArgs, args[0])
		if i < 0 {
			return fmt.Errorf("unknown setting %.40q; valid settings: %s", args[0], strings.Join(c.ValidArgs, ", "))
		}

		s.province = p
		s.codePatternID = strings.Join(args[1:], "")
		if err := s.validateArgs(setTopics[i], topicFlags); err != nil {
			return err
		}

		if err := resolveTypeNames(p, s.types); err != nil {
			return err
		}

		return setTopics[i].run(s)
	})
}

// validateArgs refuses arguments and flags that do not apply to t, and checks that the required
// ones are present.
func (s *setRunner) validateArgs(t setTopic, topicFlags []string) error {
	for _, name := range topicFlags {
		isAllowed := slices.Contains(t.allowedFlags, name)
		isRequiredToTurnOn := !s.turnOff && slices.Contains(t.requiredFlags, name)
		isRequired := (isAllowed && name == "type") || isRequiredToTurnOn
		isSet := s.cmd.Flags().Changed(name)
		if name == "type" {
			isSet = len(s.types) > 0 // --type "" does not specify a type
		}

		switch {
		case isSet && !isAllowed:
			return fmt.Errorf("--%s does not apply to %s; see --help for the flags that do", name, t.name)
		case isSet && s.turnOff && name != "type":
			return fmt.Errorf("--%s and --off cannot be used together; omit one", name)
		case !isSet && isRequired:
			return fmt.Errorf("%s requires --%s; see --help for an example", t.name, name)
		}
	}

	switch {
	case t.name == "code" && s.codePatternID == "":
		return errors.New("missing code ID; usage: `hutong province set code ID`")
	case t.name != "code" && s.codePatternID != "":
		return fmt.Errorf("%s takes only flags, not the argument %.40q; see --help", t.name, s.codePatternID)
	case t.name != "complete" && len(s.types) > 1:
		return fmt.Errorf("%s takes only one --type; run the command once for each type", t.name)
	}

	return nil
}

// emitRules prints the rules that the draft now has.
func (s *setRunner) emitRules(result any, rules ...phrase.Text) error {
	return cli.Emit(s.cmd, result, func(w i18n.Printer) {
		for _, rule := range rules {
			w.Printf("%s\n", rule)
		}

		printPublishReminder(w, s.province)
	})
}

func (s *setRunner) setSecondOfficer() error {
	if s.turnOff {
		s.approvalAbove = 0
	} else if s.approvalAbove == 0 {
		return errors.New("--above must be at least 1")
	}

	if err := s.province.TrustList.SetApprovalThreshold(s.approvalAbove, cli.Now()); err != nil {
		return err
	}

	descriptions := []phrase.Text{review.DescribeApprovalRule(s.approvalAbove)}
	if !s.turnOff {
		descriptions = append(descriptions, phrase.New("This does not apply to tables: whoever holds a program's token, such as a connector's, can suspend, lift suspensions, revoke and renew alone, but cannot undo a revocation. Remove the tokens that no program uses."))
	}

	return s.emitRules(map[string]uint32{"approvalAbove": s.approvalAbove}, descriptions...)
}

func (s *setRunner) setCRLs() error {
	if s.turnOff {
		return s.dropCRLAddresses()
	}

	change, err := s.province.TrustList.RestoreCRLAddresses(cli.Now())
	if err != nil {
		return err
	}

	return cli.Emit(s.cmd, change, func(w i18n.Printer) {
		w.Printf("Anchors whose CRL addresses were restored: %d\n", change.AnchorCount)
		cli.PrintCRLServers(w, change.Servers)
		printPublishReminder(w, s.province)
	})
}

func (s *setRunner) dropCRLAddresses() error {
	change, err := s.province.TrustList.DropCRLAddresses(cli.Now())
	if err != nil {
		return err
	}

	cli.PrintUnfetchedCRLWarning(cli.PreviewPrinter(s.cmd))
	return cli.Emit(s.cmd, change, func(w i18n.Printer) {
		w.Printf("Anchors whose CRL addresses were dropped: %d\n", change.AnchorCount)
		if len(change.Unrestorable) > 0 {
			cli.PrintIndented(w, 0, "These addresses were added by hand. Keep a note of them, because only `hutong province anchor change --add-crl` can restore them:")
		}

		for _, id := range slices.Sorted(maps.Keys(change.Unrestorable)) {
			for _, address := range change.Unrestorable[id] {
				w.Printf("  %s\n", id+" "+address)
			}
		}

		printPublishReminder(w, s.province)
	})
}

// completeTypesWarning describes the renewals that rule V4 cannot recognize.
var completeTypesWarning = phrase.New("Warning: for a complete type, a renewed certificate with a new key makes genuine credentials invalid until you list it, unless it chains to a national root and keeps the subject name or credit code. Enrol renewals before they are used.")

func (s *setRunner) setCompleteTypes() error {
	var rules []phrase.Text
	for _, t := range s.types {
		rules = append(rules, describeCompleteTypeRule(s.province, t, !s.turnOff))
	}

	if !s.turnOff {
		rules = append(rules, completeTypesWarning)
	}

	if err := s.province.TrustList.SetTypesComplete(s.types, !s.turnOff, cli.Now()); err != nil {
		return err
	}

	return s.emitRules(map[string][]string{
		"completeTypes": append([]string{}, s.province.TrustList.Draft.CompleteTypes...),
	}, rules...)
}

func describeCompleteTypeRule(p *province.Province, typeCode string, enabled bool) phrase.Text {
	if !enabled {
		return phrase.New("%s: an unlisted issuer is indeterminate again",
			p.NationalList.TypeCatalogue().Label(typeCode))
	}

	return phrase.New("%s: an unlisted issuer among this province's authorities is invalid",
		p.NationalList.TypeCatalogue().Label(typeCode))
}

func (s *setRunner) setCounterFields() error {
	selection := list.CounterFields{Type: s.types[0], Fields: s.counterFields}
	if err := s.province.TrustList.SetCounterFields(selection, cli.Now()); err != nil {
		return err
	}

	return s.emitRules(
		map[string][]list.CounterFields{
			"counter": append([]list.CounterFields{}, s.province.TrustList.Draft.Counter...),
		},
		describeCounterRule(s.province, selection),
	)
}

func describeCounterRule(p *province.Province, selection list.CounterFields) phrase.Text {
	if len(selection.Fields) == 0 {
		return phrase.New("%s: a verdict includes no fields unless they are requested",
			p.NationalList.TypeCatalogue().Label(selection.Type))
	}

	return phrase.New("%s: a verdict includes %s, unless it is invalid",
		p.NationalList.TypeCatalogue().Label(selection.Type), strings.Join(selection.Fields, ", "))
}

func (s *setRunner) setOpenedType() error {
	if err := s.province.TrustList.SetTypeOpened(s.types[0], !s.turnOff, cli.Now()); err != nil {
		return err
	}

	return s.emitRules(
		map[string][]string{"openedTypes": append([]string{}, s.province.TrustList.Draft.OpenedTypes...)},
		describeOpenedTypeRule(s.province, s.types[0], !s.turnOff),
	)
}

func describeOpenedTypeRule(p *province.Province, typeCode string, enabled bool) phrase.Text {
	if !enabled {
		return phrase.New("%s: closed while the catalogue marks it as sensitive",
			p.NationalList.TypeCatalogue().Label(typeCode))
	}

	return phrase.New("%s: this province's own settings apply, even if the type is sensitive",
		p.NationalList.TypeCatalogue().Label(typeCode))
}

func (s *setRunner) setCodePattern() error {
	if s.turnOff {
		if err := s.province.TrustList.RemoveCodePattern(s.codePatternID, cli.Now()); err != nil {
			return err
		}

		return s.emitRules(
			map[string]string{"removed": s.codePatternID},
			phrase.New("code %s has been removed from the draft", s.codePatternID),
		)
	}

	codePattern, err := s.readPattern(s.codePatternID)
	if err != nil {
		return err
	}

	if err := s.province.TrustList.AddCodePattern(codePattern, cli.Now()); err != nil {
		return err
	}

	return s.emitRules(codePattern, codePattern.Describe())
}

// changeNodeConfig applies a change that the nodes get with their bundles, and rewrites the
// bundles.
func (s *setRunner) changeNodeConfig(change func(keyfile.Protector) error) error {
	protector, err := cli.ReadProtector(s.cmd)
	if err != nil {
		return err
	}

	if err := change(protector); err != nil {
		return err
	}

	requestDigest, wasOutdated, err := s.province.RefreshRequest(protector)
	if err != nil {
		return err
	}

	if err := writeAndPrintBundles(s.cmd, s.province, protector); err != nil {
		return err
	}

	if wasOutdated && !cli.WantsJSON(s.cmd) {
		printEndpointChange(cli.Stdout(s.cmd), s.province, requestDigest)
	}

	return nil
}

func (s *setRunner) setTLCP() error {
	var connections []province.ConnectionKind
	for _, name := range s.tlcpConnections {
		connections = append(connections, province.ConnectionKind(name))
	}

	if len(connections) == 0 && !s.turnOff {
		connections = province.ConnectionKinds()
	}

	return s.changeNodeConfig(func(protector keyfile.Protector) error {
		return s.province.SetTLCP(connections, s.tlcpHosts, protector, time.Now())
	})
}
