package livesettings

import (
	"reflect"
	"testing"

	"github.com/hutong-project/hutong/node/config"
)

func TestSharingSettingsThatApplyWithoutRestart(t *testing.T) {
	keys := map[string]config.RecipientKey{"hall-2": "04"}
	charsets := map[string]string{"hall-2": "gbk"}
	running := &config.Sharing{Prefix: "/old"}
	published := &config.Sharing{Prefix: "/new", PublicKey: "04", ClientKeys: keys, ClientCharsets: charsets}
	merged := &config.Sharing{Prefix: "/old", PublicKey: "04", ClientKeys: keys, ClientCharsets: charsets}
	published.HolderProvinces = map[string][]string{"310000": {"11100000000013127D001"}}
	withoutProvinces := *merged
	merged.HolderProvinces = published.HolderProvinces
	for name, c := range map[string]struct{ current, next, want *config.Sharing }{
		"changed":    {running, published, merged},
		"turned on":  {nil, published, nil},
		"turned off": {merged, nil, &withoutProvinces},
	} {
		if got := withLiveSharingSettings(c.current, c.next); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: withLiveSharingSettings() = %+v, want %+v", name, got, c.want)
		}
	}
}
