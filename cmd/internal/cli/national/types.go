package national

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/national"
)

func nationalTypes() *cobra.Command {
	c := cli.Command(
		"types [add CODE | import FILE.csv | remove CODE]",
		cobra.ArbitraryArgs,
		"Show or change the catalogue that names the credential types",
	)
	c.Long = `Without arguments, shows the credential types of the draft. With --node, or outside the coordinator's directory, it
shows those in force and who issues them.

add CODE: adds a type, with --name and --defined-by, or changes the given fields of one.

import FILE.csv: adds the types of a spreadsheet; types that it lacks stay.

remove CODE: removes a type, unless it is in use or sensitive.`
	w := workspaceFlags(c)
	actions := []action{typeList(w), typeAdd(w), typeImport(w), typeRemove(w)}
	return cli.SetAction(c, func(args []string) error { return choose(c, args, actions...) })
}

func typeAdd(ws *workspace) action {
	var given national.CredentialType
	c := ws.c
	c.Flags().StringVar(&given.NameZH, "name", "", "Chinese name of the type")
	c.Flags().StringVar(&given.NameEN, "name-en", "", "English name of the type")
	c.Flags().StringVar(&given.DefinedBy, "defined-by", "", "name of the body that defines the type")
	c.Flags().BoolVar(
		&given.Sensitive,
		"sensitive",
		false,
		"close the type in every province that does not open it; --sensitive=false removes the mark",
	)
	c.Flags().StringVar(
		&given.Kind,
		"nationwide",
		"",
		"which of the ten nationally recognized kinds it is, such as 驾驶证",
	)
	return action{
		"add",
		1,
		1,
		"name,name-en,defined-by,sensitive,nationwide",
		ws.editing(func(f *coordinator.Coordinator, args []string) error {
			t, _ := f.Draft.Catalogue.Find(args[0])
			t.Code = args[0]
			for flag, set := range map[string]func(){
				"name":       func() { t.NameZH = given.NameZH },
				"name-en":    func() { t.NameEN = given.NameEN },
				"defined-by": func() { t.DefinedBy = given.DefinedBy },
				"sensitive":  func() { t.Sensitive = given.Sensitive },
				"nationwide": func() { t.Kind = given.Kind },
			} {
				if c.Flags().Changed(flag) {
					set()
				}
			}

			if t.NameZH == "" || t.DefinedBy == "" {
				return trust.Refuse(trust.Malformed, "a credential type needs --name and --defined-by")
			}

			if err := f.PutTypes([]national.CredentialType{t}, cli.Now()); err != nil {
				return err
			}

			return cli.Emitf(c, t, "the type %s is in the draft; sign and publish it\n",
				f.Draft.Catalogue.Label(t.Code))
		}),
	}
}

type typeImportOutput struct {
	Added     int `json:"added"`
	Changed   int `json:"changed"`
	Unchanged int `json:"unchanged"`
}

func typeImport(ws *workspace) action {
	c := ws.c
	return action{"import", 1, 1, "", ws.editing(func(f *coordinator.Coordinator, args []string) error {
		before := f.Draft.Catalogue
		entries, err := keydir.ParseFile(args[0], func(file []byte) ([]national.CredentialType, error) {
			return coordinator.ReadTypes(file, before)
		})
		if err != nil {
			return err
		}

		if err := f.PutTypes(entries, cli.Now()); err != nil {
			return err
		}

		var out typeImportOutput
		for _, t := range entries {
			switch was, listed := before.Find(t.Code); {
			case !listed:
				out.Added++
			case was != t:
				out.Changed++
			default:
				out.Unchanged++
			}
		}

		return cli.Emitf(
			c,
			out,
			"credential types in the draft: %d new, %d changed, %d unchanged; sign and publish it\n",
			out.Added, out.Changed, out.Unchanged,
		)
	})}
}

func typeRemove(ws *workspace) action {
	c := ws.c
	force := c.Flags().Bool("force", false, "remove it even if it is sensitive or in use, or if that is unknown")
	return action{"remove", 1, 1, "force", ws.editing(func(f *coordinator.Coordinator, args []string) error {
		t, listed := f.Draft.Catalogue.Find(args[0])
		if !listed {
			return fmt.Errorf("the draft has no credential type %.40q", args[0])
		}

		if published, is := f.LastPublished().TypeCatalogue().Find(t.Code); is && !*force {
			if err := checkUnused(c.Context(), ws.node, published); err != nil {
				return err
			}
		}

		if err := f.RemoveType(t.Code, cli.Now()); err != nil {
			return err
		}

		return cli.Emitf(c, t, "the type %s is removed from the draft; its credentials stay valid\n", t.NameZH)
	})}
}

// checkUnused returns a refusal unless nobody would miss a published type. It trusts the node,
// which can at worst cost the type its name.
func checkUnused(ctx context.Context, node string, t national.CredentialType) error {
	if t.Sensitive {
		return trust.Refuse(
			trust.Contradiction,
			"%s is sensitive, and would lose that protection; to accept that, add --force",
			t.NameZH,
		)
	}

	unknown := trust.Refuse(
		trust.Incomplete,
		"it is unknown whether %s is in use; give a --node that has all trust lists, or add --force",
		t.NameZH,
	)
	if node == "" {
		return unknown
	}

	all, err := typesAt(ctx, node)
	if err != nil {
		return err
	}

	for _, other := range append(all.Types, all.Uncatalogued...) {
		if other.Code == t.Code && len(other.IssuedIn) > 0 {
			return trust.Refuse(
				trust.Contradiction,
				"%s is issued in %s, whose verdicts would lose the name; to accept that, add --force",
				t.NameZH, joinCodes(other.IssuedIn),
			)
		}
	}

	for _, m := range all.Members {
		if !m.Known {
			return unknown
		}
	}

	return nil
}

func typesAt(ctx context.Context, node string) (api.CredentialTypes, error) {
	return cli.CallNode(node, func(n *client.Client) (api.CredentialTypes, error) { return n.CredentialTypes(ctx) })
}

func joinCodes(members []trust.Province) string { return strings.Trim(fmt.Sprint(members), "[]") }

func typeList(ws *workspace) action {
	c := ws.c
	list := func() error {
		f := ws.f
		if f == nil || ws.typed("node") {
			if err := ws.needNode(); err != nil {
				return err
			}

			all, err := typesAt(c.Context(), ws.node)
			if err != nil {
				return err
			}

			return cli.Emit(c, all, func(w i18n.Printer) { printIssued(w, all) })
		}

		return cli.Emit(
			c,
			map[string]national.Catalogue{"types": append(national.Catalogue{}, f.Draft.Catalogue...)},
			func(w i18n.Printer) {
				var table cli.Table
				for _, t := range f.Draft.Catalogue {
					table.AddRow(t.Code, typeName(w, t.NameZH, t.NameEN, t.Sensitive), t.DefinedBy)
				}

				table.Print(w)
				w.Printf("credential types in the draft: %d\n", len(f.Draft.Catalogue))
			},
		)
	}

	return action{run: func([]string) error { return ws.open(list) }}
}

func typeName(w i18n.Printer, zh, en string, sensitive bool) phrase.Text {
	name := phrase.New("%s", zh).WithNote(w.Pick("", en))
	if sensitive {
		return phrase.Join(name, phrase.New("sensitive"))
	}

	return name
}

func printIssued(w i18n.Printer, all api.CredentialTypes) {
	issued := func(in []trust.Province) phrase.Text {
		if len(in) == 0 || len(in) > 4 {
			return phrase.New("issued in %d of %d", len(in), len(all.Members))
		}

		return phrase.New("issued in %s", joinCodes(in))
	}

	var kinds, types cli.Table
	for _, k := range all.Nationwide {
		state := issued(k.IssuedIn)
		if len(k.Types) == 0 {
			state = phrase.New("not in the catalogue")
		}

		kinds.AddRow(w.Pick(k.Name.ZH, k.Name.EN), state)
	}

	for _, t := range all.Types {
		types.AddRow(t.Code, typeName(w, t.NameZH, t.NameEN, t.Sensitive), issued(t.IssuedIn))
		if len(t.OpenedIn) > 0 {
			types.AddRow("", "", phrase.New("opened in %s", joinCodes(t.OpenedIn)))
		}
	}

	for _, t := range all.Uncatalogued {
		types.AddRow(t.Code, phrase.New("not in the catalogue"), issued(t.IssuedIn))
	}

	kinds.Print(w)
	w.Printf("\n")
	types.Print(w)
	if all.MoreUncatalogued > 0 {
		w.Printf("further types that the catalogue lacks: %d\n", all.MoreUncatalogued)
	}

	for _, m := range all.Members {
		if !m.Known {
			w.Printf("%s: the node has no trust list that counts, so its types are unknown\n", m.Code)
		}
	}
}
