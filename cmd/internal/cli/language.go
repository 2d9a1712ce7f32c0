package cli

import (
	"fmt"
	"log/slog"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/base/i18n"
)

// Stdout and Stderr return the streams for text that people read.
func Stdout(c *cobra.Command) i18n.Printer { return commandLanguage(c).NewPrinter(c.OutOrStdout()) }
func Stderr(c *cobra.Command) i18n.Printer { return commandLanguage(c).NewPrinter(c.ErrOrStderr()) }

// printError prints the error with which c failed; args is the command line.
func printError(c *cobra.Command, args []string, err error) {
	englishText := ErrorMessage(err)
	if englishText == "" {
		return
	}

	verbatimNames := append(userSuppliedValues(c, args), i18n.ErrorPaths(err)...)
	fmt.Fprintln(c.ErrOrStderr(), "hutong:", languageFromArgs(args).TranslateMessage(englishText, verbatimNames...))
}

// userSuppliedValues returns the positional arguments and flag values in args, the command line of
// c.
func userSuppliedValues(c *cobra.Command, args []string) (values []string) {
	commandWords := strings.Fields(c.CommandPath())[1:]
	for _, arg := range args {
		if len(commandWords) > 0 && arg == commandWords[0] {
			commandWords = commandWords[1:]
			continue
		}

		if strings.HasPrefix(arg, "-") {
			_, arg, _ = strings.Cut(arg, "=")
		}

		if arg != "" {
			values = append(values, arg)
		}
	}

	return values
}

// NewCommandLogger returns a text logger for a command that a person waits for.
func NewCommandLogger(c *cobra.Command, level slog.Level) *slog.Logger {
	return newTextLogger(Stderr(c), level)
}

func newTextLogger(w i18n.Printer, level slog.Level) *slog.Logger {
	return slog.New(w.TextLogHandler(level))
}
