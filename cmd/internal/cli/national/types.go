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
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/national"
)

func newTypesCommand() *cobra.Command {
	c := cli.Command("types [add CODE | import FILE.csv | remove CODE]", cobra.ArbitraryArgs,
		"Show or change the catalogue of credential types")
	c.Long = `Without arguments, shows the credential types in the draft. With --node, or outside the
coordinator's directory, it shows the types in force and the provinces that issue them.

add CODE: adds a type (--name and --defined-by are required), or changes the specified fields
of an existing type.

import FILE.csv: adds the types in a spreadsheet. Existing types that are not in the
spreadsheet are kept.

remove CODE: removes a type, unless it is in use or sensitive.`
	ws := addWorkspaceFlags(c)
	actions := []action{newTypeListAction(ws), newTypeAddAction(ws), newTypeImportAction(ws), newTypeRemoveAction(ws)}
	return cli.SetAction(c, func(args []string) error { return dispatchAction(c, args, actions...) })
}

func newTypeAddAction(ws *workspace) action {
	var flagValues national.CredentialType
	c := ws.cmd
	c.Flags().StringVar(&flagValues.NameZH, "name", "", "Chinese name of the type")
	c.Flags().StringVar(&flagValues.NameEN, "name-en", "", "English name of the type")
	c.Flags().StringVar(&flagValues.DefinedBy, "defined-by", "", "name of the body that defines the type")
	c.Flags().BoolVar(&flagValues.Sensitive, "sensitive", false,
		"mark the type as sensitive, which closes it in every province that does not explicitly open it; --sensitive=false removes the mark")
	c.Flags().StringVar(&flagValues.Kind, "nationwide", "",
		"which of the ten nationally recognised kinds the type belongs to, such as 驾驶证")
	return action{
		"add",
		1,
		1,
		"name,name-en,defined-by,sensitive,nationwide",
		ws.newDraftEditRunner(func(coord *coordinator.Coordinator, args []string) error {
			entry, _ := coord.Draft.Catalogue.Find(args[0])
			entry.Code = args[0]
			for flag, applyFlag := range map[string]func(){
				"name":       func() { entry.NameZH = flagValues.NameZH },
				"name-en":    func() { entry.NameEN = flagValues.NameEN },
				"defined-by": func() { entry.DefinedBy = flagValues.DefinedBy },
				"sensitive":  func() { entry.Sensitive = flagValues.Sensitive },
				"nationwide": func() { entry.Kind = flagValues.Kind },
			} {
				if c.Flags().Changed(flag) {
					applyFlag()
				}
			}

			if entry.NameZH == "" || entry.DefinedBy == "" {
				return trust.Refuse(trust.Malformed, "a credential type requires --name and --defined-by")
			}

			if err := coord.PutCredentialTypes([]national.CredentialType{entry}, cli.Now()); err != nil {
				return err
			}

			return cli.Emitf(c, entry, "the type %s is in the draft; sign and publish the draft\n",
				coord.Draft.Catalogue.Label(entry.Code))
		}),
	}
}

type typeImportOutput struct {
	Added     int `json:"added"`
	Changed   int `json:"changed"`
	Unchanged int `json:"unchanged"`
}

func newTypeImportAction(ws *workspace) action {
	c := ws.cmd
	return action{"import", 1, 1, "", ws.newDraftEditRunner(func(coord *coordinator.Coordinator, args []string) error {
		oldCatalogue := coord.Draft.Catalogue
		parse := func(file []byte) ([]national.CredentialType, error) {
			return coordinator.ReadCredentialTypes(file, oldCatalogue)
		}

		entries, err := userfile.Parse(args[0], userfile.MaxSheetBytes, parse)
		if err != nil {
			return err
		}

		if err := coord.PutCredentialTypes(entries, cli.Now()); err != nil {
			return err
		}

		var out typeImportOutput
		for _, t := range entries {
			switch oldEntry, wasListed := oldCatalogue.Find(t.Code); {
			case !wasListed:
				out.Added++
			case oldEntry != t:
				out.Changed++
			default:
				out.Unchanged++
			}
		}

		return cli.Emitf(c, out,
			"credential types in the draft: %d new, %d changed, %d unchanged; sign and publish the draft\n",
			out.Added, out.Changed, out.Unchanged)
	})}
}

func newTypeRemoveAction(ws *workspace) action {
	c := ws.cmd
	force := c.Flags().Bool("force", false, "remove the type even if it is sensitive, is in use, or may be in use")
	return action{
		"remove",
		1,
		1,
		"force",
		ws.newDraftEditRunner(func(coord *coordinator.Coordinator, args []string) error {
			credentialType, isListed := coord.Draft.Catalogue.Find(args[0])
			if !isListed {
				return fmt.Errorf("the draft has no credential type %.40q", args[0])
			}

			publishedType, isPublished := coord.LastPublished().TypeCatalogue().Find(credentialType.Code)
			if isPublished && !*force {
				if err := checkTypeRemovable(c.Context(), ws.nodeAddresses, publishedType); err != nil {
					return err
				}
			}

			if err := coord.RemoveCredentialType(credentialType.Code, cli.Now()); err != nil {
				return err
			}

			return cli.Emitf(c, credentialType, "removed the type %s from the draft; its credentials stay valid\n",
				credentialType.NameZH)
		}),
	}
}

// checkTypeRemovable returns a refusal if a published type is sensitive or may be in use. It trusts
// the node, because at worst a false response makes the type lose its name.
func checkTypeRemovable(ctx context.Context, node string, credentialType national.CredentialType) error {
	if credentialType.Sensitive {
		return trust.Refuse(trust.Contradiction,
			"%s is sensitive, and would lose that protection; to accept that, add --force", credentialType.NameZH)
	}

	unknownUseErr := trust.Refuse(trust.Incomplete,
		"cannot tell whether %s is in use; specify a --node that has all trust lists, or add --force",
		credentialType.NameZH)
	if node == "" {
		return unknownUseErr
	}

	nodeTypes, err := fetchTypes(ctx, node)
	if err != nil {
		return err
	}

	for _, nodeType := range append(nodeTypes.Types, nodeTypes.Uncatalogued...) {
		if nodeType.Code == credentialType.Code && len(nodeType.IssuedIn) > 0 {
			return trust.Refuse(trust.Contradiction,
				"%s is issued in %s, whose verdicts would no longer show the type's name; to accept that, add --force",
				credentialType.NameZH, joinProvinceCodes(nodeType.IssuedIn))
		}
	}

	for _, m := range nodeTypes.Members {
		if !m.Known {
			return unknownUseErr
		}
	}

	return nil
}

func fetchTypes(ctx context.Context, node string) (api.CredentialTypes, error) {
	return cli.CallNode(node, func(n *client.Client) (api.CredentialTypes, error) { return n.CredentialTypes(ctx) })
}

func joinProvinceCodes(members []trust.Province) string {
	return strings.Trim(fmt.Sprint(members), "[]")
}

func newTypeListAction(ws *workspace) action {
	c := ws.cmd
	listTypes := func() error {
		coord := ws.coord
		if coord == nil || ws.isFlagSet("node") {
			if err := ws.checkHasNode(); err != nil {
				return err
			}

			nodeTypes, err := fetchTypes(c.Context(), ws.nodeAddresses)
			if err != nil {
				return err
			}

			return cli.Emit(c, nodeTypes, func(w i18n.Printer) { printIssuedTypes(w, nodeTypes) })
		}

		return cli.Emit(
			c,
			map[string]national.Catalogue{"types": append(national.Catalogue{}, coord.Draft.Catalogue...)},
			func(w i18n.Printer) {
				var table cli.Table
				for _, t := range coord.Draft.Catalogue {
					table.AddRow(t.Code, typeName(w, t.NameZH, t.NameEN, t.Sensitive), t.DefinedBy)
				}

				table.Print(w)
				w.Printf("credential types in the draft: %d\n", len(coord.Draft.Catalogue))
			},
		)
	}

	return action{run: func([]string) error { return ws.runInDir(listTypes) }}
}

func typeName(w i18n.Printer, zh, en string, sensitive bool) phrase.Text {
	name := phrase.New("%s", zh).WithNote(w.Pick("", en))
	if sensitive {
		return phrase.Join(name, phrase.New("sensitive"))
	}

	return name
}

func printIssuedTypes(w i18n.Printer, nodeTypes api.CredentialTypes) {
	describeIssuingProvinces := func(provinces []trust.Province) phrase.Text {
		if len(provinces) == 0 || len(provinces) > 4 {
			return phrase.New("issued in %d of %d", len(provinces), len(nodeTypes.Members))
		}

		return phrase.New("issued in %s", joinProvinceCodes(provinces))
	}

	var kindTable, typeTable cli.Table
	for _, k := range nodeTypes.Nationwide {
		state := describeIssuingProvinces(k.IssuedIn)
		if len(k.Types) == 0 {
			state = phrase.New("not in the catalogue")
		}

		kindTable.AddRow(w.Pick(k.Name.ZH, k.Name.EN), state)
	}

	for _, t := range nodeTypes.Types {
		typeTable.AddRow(t.Code, typeName(w, t.NameZH, t.NameEN, t.Sensitive), describeIssuingProvinces(t.IssuedIn))
		if len(t.OpenedIn) > 0 {
			typeTable.AddRow("", "", phrase.New("opened in %s", joinProvinceCodes(t.OpenedIn)))
		}
	}

	for _, t := range nodeTypes.Uncatalogued {
		typeTable.AddRow(t.Code, phrase.New("not in the catalogue"), describeIssuingProvinces(t.IssuedIn))
	}

	kindTable.Print(w)
	w.Printf("\n")
	typeTable.Print(w)
	if nodeTypes.MoreUncatalogued > 0 {
		w.Printf("additional types that are not in the catalogue: %d\n", nodeTypes.MoreUncatalogued)
	}

	for _, m := range nodeTypes.Members {
		if !m.Known {
			w.Printf("%s: the node has no usable trust list for this member, so its types are unknown\n", m.Code)
		}
	}
}
