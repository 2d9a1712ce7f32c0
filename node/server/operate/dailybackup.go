package operate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/federation/delay"
)

const (
	// dailyBackupCheckInterval is how often a node checks whether its daily backup is due.
	dailyBackupCheckInterval = 5 * time.Minute
	// dailyBackupRetryDelay follows a failure, because an attempt may have written most of a backup.
	dailyBackupRetryDelay = time.Hour
)

// The values of the label "reason" of hutong_backup_failing.
const (
	backupNoSpace = "space"
	backupError   = "error"
)

var backupFailingOpts = prometheus.GaugeOpts{
	Name: "hutong_backup_failing",
	Help: "1 if this node's last daily backup was skipped for lack of space, or failed with an error.",
}

// saveDailyBackups saves a backup whenever one is due, until ctx is done. No failure stops the node.
func (r *Reporter) saveDailyBackups(ctx context.Context) error {
	cfg := r.host.Config
	folder := &backup.DailyFolder{
		FS:     store.DiskFS,
		Dir:    cfg.BackupDir(),
		Prefix: fmt.Sprintf("daily-%s-%.8s-", url.PathEscape(cfg.Node), cfg.ClusterID().String()),
	}
	for wait := dailyBackupCheckInterval; delay.Sleep(ctx, wait) == nil; {
		wait = dailyBackupCheckInterval
		if !r.hasStateToBackUp() || !folder.IsDue(r.host.Clock(), r.lastRecoveryAt(), cfg.NationalPinDigest()) {
			continue
		}

		size, err := folder.Save(ctx, r.host.Clock(), func(w io.Writer) error {
			_, err := r.writeRegistryBackup(ctx, w)
			return err
		})

		r.resetBackupFailing()
		switch {
		case err == nil:
			r.backupWriter.recordBackup(size)
			r.host.Log.Info("saved the daily backup", "dir", folder.Dir, "bytes", size)
			continue
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, backup.ErrNoSpace):
			r.backupFailing.WithLabelValues(backupNoSpace).Set(1)
		default:
			r.backupFailing.WithLabelValues(backupError).Set(1)
		}

		r.host.Log.Warn("cannot save the daily backup", "dir", folder.Dir, "error", err)
		wait = dailyBackupRetryDelay
	}

	return nil
}

// hasStateToBackUp is false for a node that is empty, behind or recovering. Its backups would displace
// the ones that could repair it.
func (r *Reporter) hasStateToBackUp() bool {
	view := r.host.Registry.View()
	localProvince := view.Provinces[view.LocalProvince]
	return localProvince != nil && localProvince.List != nil && view.Recovery == nil && !view.IsCatchingUp &&
		view.SplitReason == ""
}

// lastRecoveryAt returns when the last recovery ended, or the zero time.
func (r *Reporter) lastRecoveryAt() time.Time {
	if loss := r.host.Registry.View().LossReport; loss != nil {
		return loss.Finished.Std()
	}

	return time.Time{}
}

func (r *Reporter) resetBackupFailing() {
	r.backupFailing.WithLabelValues(backupNoSpace).Set(0)
	r.backupFailing.WithLabelValues(backupError).Set(0)
}
