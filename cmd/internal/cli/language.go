package cli

import (
	"fmt"
	"log/slog"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/base/loglimit"
)

// Stdout and Stderr return the streams for text that people read.
func Stdout(c *cobra.Command) i18n.Printer { return language(c).NewPrinter(c.OutOrStdout()) }
func Stderr(c *cobra.Command) i18n.Printer { return language(c).NewPrinter(c.ErrOrStderr()) }

// printError prints the error that ended the command line args of c. A translation is followed by
// its English, which is what logs, pages and other provinces quote.
func printError(c *cobra.Command, args []string, err error) {
	english := Message(err)
	if english == "" {
		return
	}

	text := languageOf(args).Message(english, append(typed(c, args), i18n.ErrorPaths(err)...)...)
	fmt.Fprintln(c.ErrOrStderr(), "hutong:", text)
	if text != english {
		fmt.Fprintln(c.ErrOrStderr(), "English:", english)
	}
}

// typed returns the arguments and the values of flags in the command line args of c.
func typed(c *cobra.Command, args []string) (values []string) {
	path := strings.Fields(c.CommandPath())[1:]
	for _, arg := range args {
		if len(path) > 0 && arg == path[0] {
			path = path[1:]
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

// ServiceLog returns the JSON log of a command that serves until it is stopped.
func ServiceLog(c *cobra.Command, level slog.Leveler) *slog.Logger {
	return slog.New(
		loglimit.New(language(c).LogHandler(slog.NewJSONHandler(c.ErrOrStderr(), &slog.HandlerOptions{Level: level}))),
	)
}

// CommandLog returns the text log of a command that a person waits for.
func CommandLog(c *cobra.Command, level slog.Level) *slog.Logger {
	return textLog(Stderr(c), level)
}

func textLog(w i18n.Printer, level slog.Level) *slog.Logger {
	return slog.New(w.LogHandler(slog.NewTextHandler(w.Out, &slog.HandlerOptions{Level: level})))
}
