package province

import (
	"errors"
	"fmt"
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

// A setter is one run of set, with the flags of all topics.
type setter struct {
	c                  *cobra.Command
	p                  *province.Province
	id                 string // of a code
	off                bool
	above              uint32
	types, fields      []string
	connections, hosts []string
	patternOf          func(id string) (pattern.Pattern, error)
}

// A topic is something that set changes.
type topic struct {
	name     string
	flags    []string // besides --off
	required []string // unless --off is given; --type is required in any case
	run      func(*setter) error
}

var topics = []topic{
	{"second-officer", []string{"above"}, nil, (*setter).secondOfficer},
	{"complete", []string{"type"}, nil, (*setter).complete},
	{"counter", []string{"type", "field"}, []string{"field"}, (*setter).counter},
	{"open", []string{"type"}, nil, (*setter).open},
	{
		"code",
		[]string{"name", "start", "no-start", "end", "length", "alphabet", "kind"},
		[]string{"name", "length", "alphabet", "kind"},
		(*setter).code,
	},
	{"tlcp", []string{"connections", "host"}, nil, (*setter).tlcp},
	{"signed-configuration", nil, nil, func(s *setter) error {
		return s.nodes(func(keyfile.Protector) error { return s.p.SetSignedConfiguration(!s.off) })
	}},
	{"plain-http", nil, nil, func(s *setter) error {
		return s.nodes(func(keyfile.Protector) error { return s.p.SetPlainHTTP(!s.off) })
	}},
}

func provinceSet() *cobra.Command {
	c := cli.Command(
		"set WHAT [ID] [--off]",
		cobra.RangeArgs(1, 2),
		"Set a rule or a code in the draft, or a protection of the nodes",
	)
	c.Long = `Rules of the trust list, which take effect with hutong province publish:

second-officer [--above N]: status changes that the cluster signs need a second officer.

complete --type TYPE: all of the province's issuers of the type are listed, so an unlisted one is invalid.

counter --type TYPE --field NAME: the fields that a counter sees at once.

open --type TYPE: the province's own settings apply to a type that the national catalogue marks as sensitive.

code ID --name NAME (--start TEXT | --no-start) --length N --alphabet A --kind live|printed: the shape of one of the province's own codes.

Protections of the nodes, which take effect with new bundles:

tlcp [--connections LIST] [--host NAME]: these connections, and no others, use TLCP.

signed-configuration: a node starts only with a signed node.yaml.

plain-http: the nodes serve HTTP without TLS, behind a front end or for a trial.`
	cli.ShowKeyFlags(c)
	s := &setter{c: c}
	c.Flags().Uint32Var(
		&s.above,
		"above",
		100,
		"number of reversible changes a day that an authority may make without a second officer",
	)
	c.Flags().StringSliceVar(&s.types, "type", nil, "code or name of a credential type; may be repeated for complete")
	c.Flags().StringArrayVar(
		&s.fields,
		"field",
		nil,
		"name of a field as the credential spells it; may be repeated, and replaces the earlier choice",
	)
	s.patternOf = cli.PatternFlags(c)
	c.Flags().StringSliceVar(
		&s.connections,
		"connections",
		nil,
		"connections that use TLCP: api, cluster or federation (default: all)",
	)
	c.Flags().StringSliceVar(
		&s.hosts,
		"host",
		nil,
		"further names or addresses under which clients reach the nodes by TLCP",
	)
	names := flagNames(c)
	for _, name := range names { // each topic has its own required flags
		delete(c.Flag(name).Annotations, cobra.BashCompOneRequiredFlag)
	}

	c.Flags().BoolVar(&s.off, "off", false, "take the rule, the code or the protection back")
	for _, t := range topics {
		c.ValidArgs = append(c.ValidArgs, t.name)
	}

	return cli.ProvinceDir.WithLock(cli.MarkMutating(c), func(p *province.Province, args []string) error {
		at := slices.Index(c.ValidArgs, args[0])
		if at < 0 {
			return fmt.Errorf("there is no %.40q to set; there are %s", args[0], strings.Join(c.ValidArgs, ", "))
		}

		s.p = p
		s.id = strings.Join(args[1:], "")
		if err := s.check(topics[at], names); err != nil {
			return err
		}

		if err := resolveTypes(p, s.types); err != nil {
			return err
		}

		return topics[at].run(s)
	})
}

// check refuses the arguments and flags that do not belong to t, and asks for those that it needs.
func (s *setter) check(t topic, names []string) error {
	for _, name := range names {
		belongs := slices.Contains(t.flags, name)
		required := (belongs && name == "type") || (!s.off && slices.Contains(t.required, name))
		given := s.c.Flags().Changed(name)
		if name == "type" {
			given = len(s.types) > 0 // --type "" names none
		}

		switch {
		case given && !belongs:
			return fmt.Errorf("--%s does not belong to %s; --help lists what does", name, t.name)
		case given && s.off && name != "type":
			return fmt.Errorf("--%s and --off contradict each other; omit one", name)
		case !given && required:
			return fmt.Errorf("%s needs --%s; --help shows an example", t.name, name)
		}
	}

	switch {
	case t.name == "code" && s.id == "":
		return errors.New("name the code: `hutong province set code ID`")
	case t.name != "code" && s.id != "":
		return fmt.Errorf("%s takes flags, not %.40q; --help lists them", t.name, s.id)
	case t.name != "complete" && len(s.types) > 1:
		return fmt.Errorf("%s takes one --type; repeat the command for each", t.name)
	}

	return nil
}

// done prints the rules that the draft now has.
func (s *setter) done(result any, rules ...phrase.Text) error {
	return cli.Emit(s.c, result, func(w i18n.Printer) {
		for _, rule := range rules {
			w.Printf("%s\n", rule)
		}

		toPublish(w, s.p)
	})
}

func (s *setter) secondOfficer() error {
	if s.off {
		s.above = 0
	} else if s.above == 0 {
		return errors.New("--above: want at least 1")
	}

	if err := s.p.TrustList.SetApprovalAbove(s.above, cli.Now()); err != nil {
		return err
	}

	return s.done(map[string]uint32{"approvalAbove": s.above}, review.ApprovalRule(s.above))
}

func (s *setter) complete() error {
	var rules []phrase.Text
	for _, t := range s.types {
		rules = append(rules, completeRule(s.p, t, !s.off))
	}

	if err := s.p.TrustList.SetTypesComplete(s.types, !s.off, cli.Now()); err != nil {
		return err
	}

	return s.done(map[string][]string{
		"completeTypes": append([]string{}, s.p.TrustList.Draft.CompleteTypes...),
	}, rules...)
}

func completeRule(p *province.Province, code string, on bool) phrase.Text {
	if !on {
		return phrase.New("%s: an unlisted issuer is indeterminate again", p.NationalList.TypeCatalogue().Label(code))
	}

	return phrase.New("%s: an unlisted issuer among this province's authorities is invalid",
		p.NationalList.TypeCatalogue().Label(code))
}

func (s *setter) counter() error {
	chosen := list.CounterFields{Type: s.types[0], Fields: s.fields}
	if err := s.p.TrustList.SetCounterFields(chosen, cli.Now()); err != nil {
		return err
	}

	return s.done(
		map[string][]list.CounterFields{"counter": append([]list.CounterFields{}, s.p.TrustList.Draft.Counter...)},
		counterRule(s.p, chosen),
	)
}

func counterRule(p *province.Province, chosen list.CounterFields) phrase.Text {
	if len(chosen.Fields) == 0 {
		return phrase.New("%s: a verdict carries no field unless it is asked to", p.NationalList.TypeCatalogue().Label(chosen.Type))
	}

	return phrase.New("%s: a verdict carries %s, unless it is invalid",
		p.NationalList.TypeCatalogue().Label(chosen.Type), strings.Join(chosen.Fields, ", "))
}

func (s *setter) open() error {
	if err := s.p.TrustList.SetTypeOpened(s.types[0], !s.off, cli.Now()); err != nil {
		return err
	}

	return s.done(
		map[string][]string{"openedTypes": append([]string{}, s.p.TrustList.Draft.OpenedTypes...)},
		openRule(s.p, s.types[0], !s.off),
	)
}

func openRule(p *province.Province, code string, on bool) phrase.Text {
	if !on {
		return phrase.New("%s: closed while the catalogue marks it as sensitive", p.NationalList.TypeCatalogue().Label(code))
	}

	return phrase.New("%s: this province's own settings apply, even if it is sensitive", p.NationalList.TypeCatalogue().Label(code))
}

func (s *setter) code() error {
	if s.off {
		if err := s.p.TrustList.RemoveCode(s.id, cli.Now()); err != nil {
			return err
		}

		return s.done(
			map[string]string{"removed": s.id},
			phrase.New("the code %s is removed from the draft", s.id),
		)
	}

	code, err := s.patternOf(s.id)
	if err != nil {
		return err
	}

	if err := s.p.TrustList.AddCode(code, cli.Now()); err != nil {
		return err
	}

	return s.done(code, code.Describe())
}

// nodes applies a change that the nodes get with their bundles, and rewrites the bundles.
func (s *setter) nodes(change func(keyfile.Protector) error) error {
	protector, err := cli.ReadProtector(s.c)
	if err != nil {
		return err
	}

	if err := change(protector); err != nil {
		return err
	}

	request, outdated, err := s.p.RefreshRequest(protector)
	if err != nil {
		return err
	}

	if err := repack(s.c, s.p, protector); err != nil {
		return err
	}

	if outdated && !cli.WantsJSON(s.c) {
		printNewInterface(cli.Stdout(s.c), s.p, request)
	}

	return nil
}

func (s *setter) tlcp() error {
	var connections []province.Connection
	for _, name := range s.connections {
		connections = append(connections, province.Connection(name))
	}

	if len(connections) == 0 && !s.off {
		connections = province.Connections()
	}

	return s.nodes(func(protector keyfile.Protector) error {
		return s.p.SetTLCP(connections, s.hosts, protector, time.Now())
	})
}
