package tasks

import (
	"slices"
	"strconv"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/national"
)

const day = 24 * 60 * 60

// ForCoordinator returns the renewals that are due for a national list, which summary describes.
func ForCoordinator(nationalList *national.Document, summary *api.CountryList, now trust.Time) []api.DueAction {
	return slices.Concat(nationalListDueItems(summary, now), rootCRLDueItems(nationalList, now))
}

// ForTrialRoot returns the coordinator's item about a root for trials, or nothing. It is only a notice,
// because it lasts for the whole trial and must not hide a member's fault.
func ForTrialRoot(nationalList *national.Document) []api.DueAction {
	if !nationalList.HasTrialRoot() {
		return nil
	}

	return []api.DueAction{{
		Kind:    "trial-root",
		Level:   api.LevelNotice,
		Who:     translate(WhoCoordinator),
		Command: "hutong national root add FILE",
		Title:   i18n.Sentence("The national list contains a root for trials"),
		Text:    i18n.Sentence("电子签名法 requires a licensed CA. Before production, add the state's roots, and remove the trial root with `hutong national root remove`."),
	}}
}

// rootNoticePeriod is how far in advance a root's expiry is reported. Every authority under the
// root needs a new certificate before it expires.
const rootNoticePeriod = 180 * day

// nationalListDueItems returns items for the expiry of the national list and of its roots.
func nationalListDueItems(nationalList *api.CountryList, now trust.Time) (items []api.DueAction) {
	if level := RenewalLevel(nationalList.Issued, nationalList.NextUpdate, now); level != api.LevelOK {
		item := api.DueAction{
			Kind:    string(expiry.KindNationalList),
			Level:   level,
			Who:     translate(WhoNationalSigners),
			Command: renewals[expiry.KindNationalList].command,
			Until:   nationalList.NextUpdate,
			Title:   i18n.Sentence("National list %d expires soon", nationalList.Sequence),
			Text:    i18n.Sentence("Once the list expires, all credentials are indeterminate. Sign the next list, even if nothing has changed."),
		}
		if now > nationalList.NextUpdate {
			item.Title = i18n.Sentence("National list %d has expired", nationalList.Sequence)
		}

		items = append(items, item)
	}

	for _, root := range nationalList.Roots {
		isSuccessor := func(next api.RootExpiry) bool { return next.Name == root.Name && next.Until > root.Until }
		expiresSoon := now <= root.Until && root.Until < now+rootNoticePeriod
		if expiresSoon && !slices.ContainsFunc(nationalList.Roots, isSuccessor) {
			items = append(items, api.DueAction{
				Kind:    "root",
				Level:   api.LevelNotice,
				Who:     translate(WhoCoordinator),
				Command: "hutong national root add FILE\nhutong national sign",
				Until:   root.Until,
				Title: i18n.Sentence("The root %s expires soon", api.Sentence{
					ZH: "“" + root.Name + "”",
					EN: strconv.Quote(root.Name),
				}),
				Text: i18n.Sentence("Once the root expires, the authorities under it cannot issue credentials. List its successor before then."),
			})
		}
	}

	return items
}

// rootCRLNoticeAge is the age of the national list at which its CRLs are reported. The list does
// not contain the CRLs' nextUpdate, and their own age is not a useful measure, because a root may
// issue only one CRL a year.
const rootCRLNoticeAge = 31 * day

// rootCRLDueItems reminds the coordinator of the roots' CRLs, which only a signed list brings up to
// date.
func rootCRLDueItems(n *national.Document, now trust.Time) []api.DueAction {
	dueAt := n.Issued + rootCRLNoticeAge
	if now < dueAt || !hasRootCRL(n) {
		return nil
	}

	return []api.DueAction{{
		Kind:    "root-crl",
		Level:   api.LevelNotice,
		Who:     translate(WhoCoordinator),
		Command: "hutong national root crl FILE",
		Since:   dueAt,
		Title:   i18n.Sentence("The roots' CRLs in the national list are over a month old"),
		Text:    i18n.Sentence("A CA that a root has revoked in the meantime may still be trusted. Import each root's newest CRL, and sign the next list."),
	}}
}

// hasRootCRL reports whether n has a CRL of a root that it still lists.
func hasRootCRL(n *national.Document) bool {
	return slices.ContainsFunc(n.Roots, func(root *certs.Certificate) bool { return n.HasCRLOf(root.Subject()) })
}
