package province_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A province that leaves the federation must not block the publication of other settings, but it
// cannot be added again.
func TestHolderProvinceLeavesTheFederation(t *testing.T) {
	const zhejiang = "330000"
	w := newWorld(t, province.Options{})
	other := trusttest.Must(province.Create(filepath.Join(w.dir, zhejiang), protector, province.Options{
		Code:          zhejiang,
		NodeAddresses: trusttest.Must(province.LayOutNodes([]string{"127.0.0.1"}, 7300, 1)),
	}))
	request := trusttest.Must(os.ReadFile(filepath.Join(other.Dir(), province.RequestFile)))
	trusttest.Must(w.coordinator.Admit(request, coordinator.AdmissionTerms{}, protector, now))
	w.joinFederation()

	sign := func(settingsFile string) (warnings string, err error) {
		w.writeFile(province.SettingsFile, settingsFile)
		draft, err := w.province.DraftSettings()
		if err != nil {
			return "", err
		}

		_, err = w.province.SignSettings(draft, 0, protector, now)
		return fmt.Sprint(province.SettingsWarnings(nil, draft, w.province.NationalList)), err
	}

	const listingZhejiang = `api: {sharing: {holderProvinces: {"330000": [` + licence + `]}}}`
	if warnings, err := sign(listingZhejiang); err != nil || warnings != "[]" {
		t.Fatalf("listing a member = %s, %v, want no warning and no error", warnings, err)
	}

	entry, _ := w.province.NationalList.Province(zhejiang)
	entry.Status = national.Withdrawn
	if warnings, err := sign(listingZhejiang); err != nil || !strings.Contains(warnings, "no longer a member") {
		t.Errorf("keeping a withdrawn province = %s, %v, want only a warning", warnings, err)
	}

	_, err := sign("api: {sharing: {}}")
	assertErrorContains(t, "removing a withdrawn province", err, "")

	_, err = sign(listingZhejiang)
	assertErrorContains(t, "adding a withdrawn province", err, "not a member of the federation")
}
