package cli

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/hutong-project/hutong/trust/phrase"
)

// A Prompter asks questions on the terminal, unless a flag answers them.
type Prompter struct {
	cmd      *cobra.Command
	terminal *bufio.Reader // nil if nobody can be asked
}

// NewPrompter returns a Prompter that reads the standard input of c.
func NewPrompter(c *cobra.Command) *Prompter {
	p := &Prompter{cmd: c}
	if stdin, ok := c.InOrStdin().(*os.File); ok && term.IsTerminal(int(stdin.Fd())) {
		p.terminal = bufio.NewReader(stdin)
	}

	return p
}

// HasTerminal reports whether somebody can be asked.
func (p *Prompter) HasTerminal() bool { return p.terminal != nil }

// Ask passes the value of a flag to accept. If the flag is not set, it calls Prompt. It fails if there is
// neither the flag nor a terminal.
func (p *Prompter) Ask(flagName string, question phrase.Text, accept func(answer string) error) error {
	if flag := p.cmd.Flag(flagName); flag.Changed {
		return accept(flag.Value.String())
	}

	if !p.HasTerminal() {
		return fmt.Errorf("standard input is not a terminal, so --%s is required; nothing was created", flagName)
	}

	return p.Prompt(question, accept)
}

// errUnanswered is returned when the input ends or the user interrupts a question.
var errUnanswered = errors.New("the question was not answered; nothing was created")

// Prompt asks the question on the terminal, which must exist, until accept returns nil. accept may itself
// call Prompt. It fails if the input ends or the user interrupts it.
func (p *Prompter) Prompt(question phrase.Text, accept func(answer string) error) error {
	w := Stderr(p.cmd)
	for {
		PrintIndented(w, 0, "%s", question)
		fmt.Fprint(w.Out, "> ")
		answer, err := ReadInterruptibly(p.cmd.Context(), func() (string, error) {
			return p.terminal.ReadString('\n')
		})
		if err != nil {
			fmt.Fprintln(w.Out)
			return errUnanswered
		}

		err = accept(strings.TrimSpace(answer))
		if err == nil {
			return nil
		}

		if errors.Is(err, errUnanswered) {
			return err
		}

		PrintIndented(w, 0, "%s", err)
	}
}

// SplitAnswer splits at spaces and commas, including those of a Chinese keyboard.
func SplitAnswer(answer string) []string {
	return SplitList(strings.NewReplacer("，", ",", "、", ",", "＝", "=").Replace(answer))
}
