package main

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

var writePages = flag.Bool("pages", false, "write the reference of all commands, in both languages")

// A commandPage is the reference of all commands in one language. The texts of the commands come from their help.
type commandPage struct{ language, path, top, flagsHeader string }

var commandPages = []commandPage{{
	"en", "../../docs/reference/commands.md", `# All commands

[中文](../zh-CN/reference/commands.md)

You want a command's flags or an example, and have no terminal at hand. This page repeats the help of each command.
[The command line](cli.md) explains exit codes, passphrases and the jobs that take several commands.

The examples share their files. Shanghai's first node is at port 8101 and Zhejiang's at 8301. A variable stands for a value that
you have, or that an earlier command printed. All commands accept these flags:
`, "| flag | meaning |",
}, {
	"zh", "../../docs/zh-CN/reference/commands.md", `# 全部命令

[English](../../reference/commands.md)

你想查某条命令的选项或示例，而手边没有终端。本页收录每条命令的帮助。退出码、密钥口令以及需要多条命令才能完成的工作见[命令行](cli.md)。

各示例共用同一批文件。上海第一个节点的端口是 8101，浙江的是 8301。变量代表你已有的值，或此前某条命令输出的值。所有命令都接受以下选项：
`, "| 选项 | 含义 |",
}}

// The pages are not in git: the manual's build runs this test with -pages (docs/site/hooks.py). They are made from the printed help, so a
// change of its layout must not lose a flag.
func TestCommandPages(t *testing.T) {
	for _, page := range commandPages {
		text := page.top + "\n<!-- Do not edit. The manual's build writes this page from the help. -->\n"
		for _, c := range allCommands(rootCommand()) {
			section := page.section(t, c)
			c.LocalFlags().VisitAll(func(f *pflag.Flag) {
				if !f.Hidden && !strings.Contains(section, "--"+f.Name+"` |") {
					t.Errorf("%s: %s has no row for --%s", page.path, c.CommandPath(), f.Name)
				}
			})
			text += section
		}
		if *writePages {
			if err := os.WriteFile(page.path, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
}

var (
	usageHeading = regexp.MustCompile(`\n.*\n  hutong\b`)
	flagLine     = regexp.MustCompile(`(?m)^ +((?:-\w, )?--([\w-]+))(?: \w+(?:\[=\S+\])?)?  +(.*)`)
	markup       = strings.NewReplacer("|", `\|`, "*", `\*`, "<", "&lt;")
)

func (p commandPage) section(t *testing.T, c *cobra.Command) string {
	var b strings.Builder
	help := p.help(t, c)
	if c.HasParent() {
		level := "###"
		if c.Parent() == c.Root() {
			level = "##"
		}
		fmt.Fprintf(&b, "\n%s %s\n\n%s\n", level, c.CommandPath(), markup.Replace(strings.TrimSpace(usageHeading.Split(help, 2)[0])))
	}
	if !isGroup(c) {
		examples := strings.ReplaceAll(strings.TrimSpace(c.Example), "\n  ", "\n")
		fmt.Fprintf(&b, "\n`%s %s`\n\n```sh\n%s\n```\n", c.Parent().CommandPath(), c.Use, examples)
	}
	header := "\n" + p.flagsHeader + "\n|---|---|\n"
	for _, m := range flagLine.FindAllStringSubmatch(help, -1) {
		if c.LocalFlags().Lookup(m[2]) != nil { // not the inherited flags, and not --help
			fmt.Fprintf(&b, "%s| `%s` | %s |\n", header, m[1], markup.Replace(m[3]))
			header = ""
		}
	}
	return b.String()
}

func (p commandPage) help(t *testing.T, c *cobra.Command) string {
	var out strings.Builder
	root := rootCommand()
	root.SetOut(&out)
	root.SetArgs(append(strings.Fields(c.CommandPath())[1:], "--lang", p.language, "--help"))
	if err := root.Execute(); err != nil {
		t.Fatalf("%s has no help: %v", c.CommandPath(), err)
	}
	return out.String()
}
