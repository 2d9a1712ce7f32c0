package province

import (
	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

func provinceCode() *cobra.Command {
	return cli.Group("code", "The shapes of the province's own codes, by which every node recognizes them",
		provinceCodeAdd(), provinceCodeRemove(), provinceCodeList())
}

func provinceCodeAdd() *cobra.Command {
	c := cli.Command("add --dir DIR ID --name NAME (--start TEXT | --no-start) --length N --alphabet A --kind live|printed", cobra.ExactArgs(1),
		"Describe a code with a granted start in the draft; the same ID replaces it")
	patternOf := cli.PatternFlags(c)
	return cli.ProvinceDir.With(c, func(p *province.Province, args []string) error {
		code, err := patternOf(args[0])
		if err != nil {
			return err
		}
		if err := p.List.AddCode(code, cli.Now()); err != nil {
			return err
		}
		return cli.Emitf(c, code, "%s\nThe code is in the draft; sign and publish it.\n", code.Describe())
	})
}

func provinceCodeRemove() *cobra.Command {
	c := cli.Command("remove --dir DIR ID", cobra.ExactArgs(1), "Remove a code from the draft; nodes then send it nowhere")
	return cli.ProvinceDir.With(c, func(p *province.Province, args []string) error {
		if err := p.List.RemoveCode(args[0], cli.Now()); err != nil {
			return err
		}
		return cli.Emitf(c, map[string]string{"removed": args[0]}, "the code %s is removed from the draft; sign and publish it\n", args[0])
	})
}

type codeOutput struct {
	Pattern pattern.Pattern `json:"pattern"`
	Granted bool            `json:"granted"` // by the imported national list
}

func provinceCodeList() *cobra.Command {
	c := cli.Command("list --dir DIR", cobra.NoArgs, "Show the codes of the draft, and whether their starts are granted")
	return cli.ProvinceDir.With(c, func(p *province.Province, _ []string) error {
		out := []codeOutput{}
		for _, code := range p.List.Draft.Codes {
			out = append(out, codeOutput{code, p.List.CheckCode(code) == nil})
		}
		return cli.Emit(c, out, func(w words.Printer) {
			for _, code := range out {
				if w.Printf("%s\n", code.Pattern.Describe()); !code.Granted {
					w.Printf("  over-claim: this is not granted, so every node ignores it\n")
				}
			}
			if len(out) == 0 {
				w.Printf("the draft has no codes\n")
			}
		})
	})
}
