package trial

import (
	"slices"
	"strconv"

	"github.com/hutong-project/hutong/cmd/internal/admin/dryrun"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/verdict"
)

// findFailingSamples returns the samples that `hutong province try` would report as not passing. A
// file with a valid signature may still have a defect that no affirmation can repair.
func (p *pilotCommand) findFailingSamples(keyDir *province.Province, folders []string) ([]dryrun.Group, error) {
	progress := cli.NewProgress(p.cmd)
	defer progress.Stop()

	report, err := dryrun.Run(p.cmd.Context(), dryrun.Config{
		NationalList: keyDir.NationalList,
		Draft:        keyDir.TrustList.NewestSignedList(),
		Now:          cli.Now(),
		ReadSample:   cli.NewSampleReader(p.cmd),
		Progress:     progress.TrackItems(phrase.New("verifying")),
	}, folders)
	if err != nil {
		return nil, err
	}

	return slices.DeleteFunc(report.Groups, func(g dryrun.Group) bool {
		return g.Change != dryrun.StillNotPassing
	}), nil
}

// mergeByReasons joins the groups of different authorities that fail for the same reasons.
func mergeByReasons(groups []dryrun.Group) (merged []dryrun.Group) {
	hasSameCode := func(a, b verdict.Reason) bool { return a.Code == b.Code }
	for _, group := range groups {
		i := slices.IndexFunc(merged, func(g dryrun.Group) bool {
			return slices.EqualFunc(g.Reasons, group.Reasons, hasSameCode)
		})
		if i < 0 {
			merged = append(merged, group)
		} else {
			merged[i].Count += group.Count
		}
	}

	return merged
}

func printFailingSamples(w i18n.Printer, groups []dryrun.Group) {
	if len(groups) == 0 {
		return
	}

	w.Printf("\nThese samples will not be valid, even if their authority affirms them:\n")
	for _, group := range mergeByReasons(groups) {
		cli.PrintHangingIndent(w, 2, "%d, such as %s", group.Count, strconv.Quote(group.Example))
		for _, reason := range group.Reasons {
			cli.PrintHangingIndent(w, 4, "%s: %s", reason.Code, w.Pick(reason.ZH, reason.EN))
		}
	}

	w.Printf("For details, run `hutong province try FOLDER` in the key directory.\n")
}
