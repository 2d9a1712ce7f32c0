package security

import (
	"bufio"
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/auditlog"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/server"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// AuditCommand returns `hutong audit`.
func AuditCommand() *cobra.Command {
	return cli.Group("audit", "Verify and read a node's audit log",
		newAuditVerifyCommand(), newAuditExportCommand(), newAuditCheckpointCommand(), newAuditPseudonymCommand())
}

// withAuditLog adds the flags that specify an audit log, its keys and its witnesses.
func withAuditLog(c *cobra.Command, action func(auditlog.VerifyConfig) error) *cobra.Command {
	auditKeysFile := c.Flags().String("trust", "",
		"the province's audit-keys.pem; do not use the node's copy (default: the file in the key directory)")
	cli.DirFlag(c, cli.ProvinceKeyDir.FlagUsage)
	configFile := cli.ConfigFlag(c) // its checkpoint file and key server are the witnesses
	logDir := c.Flags().String("log", "", "directory with a copy of the audit log, instead of --config")
	checkpointFiles := c.Flags().StringArray("checkpoint", nil,
		"file with a checkpoint that the log must reach; may be repeated")
	c.MarkFlagsMutuallyExclusive("config", "log")
	return cli.SetAction(c, func([]string) error {
		if *auditKeysFile = cmp.Or(*auditKeysFile, findAuditorFile(c, province.AuditKeysFile)); *auditKeysFile == "" {
			return errors.New("missing audit keys; run this in the province's key directory, or specify a copy of its audit-keys.pem with --trust")
		}

		keys, err := auditlog.ReadPublicKeys(*auditKeysFile)
		if err != nil {
			return err
		}

		verifyCfg := auditlog.VerifyConfig{Dir: *logDir, TrustedKeys: keys, Now: cli.Now()}
		if *logDir == "" {
			cfg, err := cli.LoadConfig(*configFile)
			if errors.Is(err, cli.ErrNoConfig) {
				return errors.New("no node is installed here; specify a copy of the node's audit log with --log, or its configuration with --config")
			}

			if err != nil {
				return err
			}

			if verifyCfg, err = server.AuditVerifyConfig(cfg, keys); err != nil {
				return err
			}
		}

		for _, path := range *checkpointFiles {
			witness, err := auditlog.ReadCheckpoint(path)
			if err != nil {
				return fmt.Errorf("reading %s: %w", path, err)
			}

			verifyCfg.Witnesses = append(verifyCfg.Witnesses, witness)
		}

		return action(verifyCfg)
	})
}

// findAuditorFile returns the path of a file in --dir, or "" if it is absent. A node's directory is
// ignored, because the node is what is being audited.
func findAuditorFile(c *cobra.Command, name string) string {
	dir := c.Flag("dir").Value.String()
	if path := filepath.Join(dir, name); keydir.Exists(path) && !keydir.Exists(filepath.Join(dir, config.NodeFile)) {
		return path
	}

	return ""
}

func newAuditVerifyCommand() *cobra.Command {
	c := cli.Command("verify [--log DIR]", cobra.NoArgs, "Check that an audit log is complete and unchanged")
	c.Long = `Checks an audit log's hash chain and segment signatures, and compares the end of the log with
witnesses, which record how long it was.

The node has two witnesses: the audit.checkpoint file and the key server's high-water mark. An
administrator can defeat both, so fetch a checkpoint from each node every day, before you copy
its log, and store the checkpoint elsewhere. The line that a checkpoint refers to must remain
in the log for 180 days.

The exit code is 1 if the log was changed or truncated; replacing the disk has the same effect.
The exit code is 2 if nothing contradicts the log, but some lines are unsigned or no witness
confirms it. In that case, try again if the node is running. In an export, rely only on entries
that are marked as signed.`
	cli.ShowGlobalFlags(c, "key-server")
	return withAuditLog(c, func(verifyCfg auditlog.VerifyConfig) error {
		report, err := auditlog.Verify(verifyCfg)
		if err != nil {
			return err
		}

		if err := cli.Emit(c, report, func(w i18n.Printer) { printAuditReport(w, report) }); err != nil {
			return err
		}

		return auditResultError(report)
	})
}

func auditResultError(r *auditlog.Report) error {
	if err := r.Err(); err != nil {
		return err
	}

	if r.IsProven() {
		return nil
	}

	return cli.ExitCodeError(cli.ExitIndeterminate)
}

func printAuditReport(w i18n.Printer, r *auditlog.Report) {
	w.Printf("audit log %s: lines %d to %d, %d entries, %d segments\n",
		r.Log, r.Lines.From, r.Lines.To, r.Entries, r.Segments)
	if r.Findings != nil {
		return
	}

	for _, crash := range r.Crashes {
		w.Printf("crash: the node did not shut down cleanly before line %d\n", crash.Line)
	}

	for _, span := range r.Unsigned {
		w.Printf("unsigned: no signature covers lines %d to %d\n", span.From, span.To)
	}

	if r.TornBytes > 0 {
		w.Printf("unsigned: the last %d bytes are an incomplete write\n", r.TornBytes)
	}

	if r.ExpiredCheckpoints > 0 {
		w.Printf("checkpoints whose lines have expired, 180 days after you fetched them: %d\n", r.ExpiredCheckpoints)
	}

	if r.Witnessed == 0 {
		w.Printf("no witness: truncation of the log would go unnoticed; pass a recent --checkpoint\n")
	} else if r.IsProven() {
		w.Printf("intact; a witness confirms the log up to line %d\n", r.Witnessed)
	}
}

// An auditFilter selects entries. Its zero value selects all.
type auditFilter struct {
	principal, identifier, handle string
	subjectKeyFiles, aboutItems   []string
}

// resolveAboutItems adds every name under which the credential may appear to f.aboutItems.
func (f *auditFilter) resolveAboutItems(protector keyfile.Protector) error {
	for i, item := range f.aboutItems {
		kind, value, _ := strings.Cut(item, ":")
		f.aboutItems[i] = auditlog.FormatItem(kind, value)
	}

	addSubject := func(s trust.Subject) { f.aboutItems = append(f.aboutItems, "subject:"+hex.EncodeToString(s[:])) }
	if f.handle != "" {
		handle, err := hex.DecodeString(f.handle)
		if err != nil || len(handle) != statuslog.HandleSize {
			return errors.New("invalid handle: must be 32 hexadecimal digits")
		}

		addSubject(statuslog.HandleSubject(handle))
	}

	if f.identifier == "" {
		return nil
	}

	f.aboutItems = append(f.aboutItems, auditlog.FormatItem("identifier", f.identifier))
	for _, path := range f.subjectKeyFiles {
		key, err := keyfile.LoadSubjectKey(path, protector)
		if err != nil {
			return err
		}

		addSubject(key.Subject(f.identifier))
	}

	return nil
}

func (f *auditFilter) matches(e *auditlog.Entry) bool {
	mentionsItem := func(item string) bool { return slices.Contains(e.About, item) }
	matchesPrincipal := f.principal == "" || f.principal == e.Who
	return matchesPrincipal && (len(f.aboutItems) == 0 || slices.ContainsFunc(f.aboutItems, mentionsItem))
}

func newAuditExportCommand() *cobra.Command {
	var filter auditFilter
	c := cli.Command("export [--log DIR]", cobra.NoArgs,
		"Verify an audit log and print its entries as JSON, one per line")
	cli.ShowKeyFlags(c)
	keyFiles := c.Flags().StringArray("key", nil,
		"the auditor's key file; may be repeated (default: keys/auditor.pem in the key directory)")
	c.Flags().StringVar(&filter.principal, "who", "", "print only the entries of this principal")
	c.Flags().
		StringVar(&filter.identifier, "identifier", "", "print only the entries about the credential with this identifier")
	c.Flags().StringArrayVar(&filter.subjectKeyFiles, "subject-key", nil,
		"subject key file, so that --identifier also finds status changes; may be repeated")
	c.Flags().StringVar(&filter.handle, "handle", "", "print only the entries about the credential with this handle")
	c.Flags().StringArrayVar(&filter.aboutItems, "about", nil,
		"print only the entries about this item, such as holder:NUMBER; may be repeated")
	return withAuditLog(c, func(verifyCfg auditlog.VerifyConfig) error {
		if defaultKeyFile := findAuditorFile(c, province.AuditorKeyFile); len(*keyFiles) == 0 && defaultKeyFile == "" {
			return errors.New("missing auditor's key; run this in the province's key directory, or specify the key with --key")
		} else if len(*keyFiles) == 0 {
			*keyFiles = []string{defaultKeyFile}
		}

		protector, err := cli.ReadProtector(c)
		if err != nil {
			return err
		}

		readerKeys := make([]*sm2sig.PrivateKey, len(*keyFiles))
		for i, path := range *keyFiles {
			if readerKeys[i], err = keyfile.LoadSM2(path, protector); err != nil {
				return err
			}
		}

		if err := filter.resolveAboutItems(protector); err != nil {
			return err
		}

		return exportAuditLog(c, verifyCfg, readerKeys, &filter)
	})
}

func exportAuditLog(
	c *cobra.Command,
	verifyCfg auditlog.VerifyConfig,
	readerKeys []*sm2sig.PrivateKey,
	filter *auditFilter,
) error {
	out := bufio.NewWriter(c.OutOrStdout())
	omissionEntryCount := 0
	report, unreadableCount, err := auditlog.Export(verifyCfg, readerKeys, func(record *auditlog.ExportedEntry) error {
		if record.Entry.Action == auditlog.ActionOmitted {
			omissionEntryCount++
		}

		if err := c.Context().Err(); err != nil {
			return err
		}

		if !filter.matches(&record.Entry) {
			return nil
		}

		text, err := strictjson.Marshal(record)
		if err != nil {
			return err
		}

		_, err = out.Write(append(text, '\n'))
		return err
	})
	if err := errors.Join(err, out.Flush()); err != nil {
		return err
	}

	printAuditReport(cli.Stderr(c), report)
	if omissionEntryCount > 0 {
		cli.Stderr(c).
			Printf("some requests were only counted: see the %d entries with the action \"omitted\"\n", omissionEntryCount)
	}

	if unreadableCount > 0 && report.Err() == nil {
		return fmt.Errorf("cannot decrypt %d of the entries with any --key", unreadableCount)
	}

	if unreadableCount > 0 {
		cli.Stderr(c).Printf("entries that could not be read: %d\n", unreadableCount)
	}

	return auditResultError(report)
}

func newAuditCheckpointCommand() *cobra.Command {
	c := cli.Command("checkpoint", cobra.NoArgs,
		"Print a running node's latest segment signature, to be stored on another machine")
	return cli.WithNode(c, cli.OperatorTokenUsage, func(n *client.Client, token string, _ []string) error {
		checkpoint, err := client.AuditCheckpoint(c.Context(), n, token)
		if err != nil {
			return err
		}

		checkpoint, err = auditlog.AddFetchTime(checkpoint, cli.Now())
		if err != nil {
			return err
		}

		_, err = fmt.Fprintf(c.OutOrStdout(), "%s\n", checkpoint)
		return err
	})
}

func newAuditPseudonymCommand() *cobra.Command {
	c := cli.Command("pseudonym NAME", cobra.ExactArgs(1),
		"Print the pseudonym that a node's log uses for a token or an officer")
	loadStorageKeys := cli.StorageKeysFlags(c)
	return cli.SetAction(c, func(args []string) error {
		keys, err := loadStorageKeys()
		if keys == nil {
			if err != nil {
				return err
			}

			return node.ErrNoStorageKey
		}

		pseudonym := keys.Pseudonym(args[0])
		return cli.Emitf(c, map[string]string{"pseudonym": pseudonym}, "%s\n", pseudonym)
	})
}
