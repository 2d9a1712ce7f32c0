package tasks

import (
	"fmt"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/settings"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// limitWarningPercent is the share of a limit from which there is a task.
const limitWarningPercent = 80

var (
	adviceListSize = advice{
		WhoListSigners,
		"Published anchors cannot be removed, so add fewer. An anchor for an authority's CA covers every renewed certificate: see `--subject` of `hutong province anchor import`.",
	}
	adviceSettingsSize = advice{
		WhoOperator,
		"Find unused entries with `hutong province access list`, and remove them with `hutong province access remove`.",
	}
)

func isNearLimit(used, limit int) bool { return int64(used)*100 >= int64(limit)*limitWarningPercent }

// checkListSize warns about each limit that the province's own trust list is approaching.
func (r *report) checkListSize(size *api.TrustListSize) {
	if size == nil {
		return
	}

	warn := func(symptom string) { r.addTask(LevelWarning, "limit", symptom, adviceListSize) }
	if isNearLimit(size.Anchors, list.MaxAnchors) {
		warn(fmt.Sprintf("the trust list has %d anchors, and the limit is %d", size.Anchors, list.MaxAnchors))
	}

	if isNearLimit(size.Bytes, list.MaxBytes) {
		warn(fmt.Sprintf("the trust list has %d MiB, and the limit is %d MiB", size.Bytes>>20, list.MaxBytes>>20))
	}

	if isNearLimit(size.CompressedBytes, list.MaxCompressedBytes) {
		warn(fmt.Sprintf("the trust list compresses to %d MiB, and the limit is %d MiB",
			size.CompressedBytes>>20, list.MaxCompressedBytes>>20))
	}

	if isNearLimit(size.SignatureChecks, list.MaxSignatureChecks) {
		warn(fmt.Sprintf("the trust list may need up to %d signature checks, and the limit is %d",
			size.SignatureChecks, list.MaxSignatureChecks))
	}
}

// checkSettingsSize warns about each limit that the province settings are approaching.
func (r *report) checkSettingsSize(state *api.SettingsState) {
	warn := func(symptom string) { r.addTask(LevelWarning, "limit", symptom, adviceSettingsSize) }
	if isNearLimit(state.Entries, settings.MaxAccessEntries) {
		warn(fmt.Sprintf("the province settings have %d access entries, and the limit is %d",
			state.Entries, settings.MaxAccessEntries))
	}

	if isNearLimit(state.Bytes, settings.MaxBytes) {
		warn(fmt.Sprintf("the province settings have %d MiB, and the limit is %d MiB",
			state.Bytes>>20, settings.MaxBytes>>20))
	}
}
