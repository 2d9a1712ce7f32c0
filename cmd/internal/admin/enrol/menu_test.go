package enrol_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/testbed/pkitest"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/registry/list"
)

func (w *renewalWorld) newMenu() *enrol.Menu {
	_, rows := w.discover()
	return enrol.NewMenu(&w.province.TrustList.Draft, rows, nil, w.province.NationalEntry().SingleSigners)
}

// choose answers the menu with names.
func choose(menu *enrol.Menu, names ...string) *enrol.Choice {
	var picks []enrol.Pick
	for _, name := range names {
		for _, entry := range must(menu.Find(name)) {
			picks = append(picks, enrol.Pick{Entry: entry, IsNamed: name != enrol.Proposed})
		}
	}

	return menu.Choose(picks)
}

// plannedNames returns the names in the certificates of the anchors that choice would add or change.
func (w *renewalWorld) plannedNames(choice *enrol.Choice) string {
	must(choice.Plan(w.province.TrustList, now()))
	rows := slices.DeleteFunc(slices.Clone(choice.Rows), func(row *enrol.Row) bool { return row.Err != nil })
	return strings.Join(namesOf(rows), " ")
}

func (w *renewalWorld) listSingleSigner(signer ofdtest.Identity) {
	w.setGrantForSingleSigners(true)
	w.listAnchor(province.AnchorSpec{
		Certificate: signer.Certificate,
		ID:          "single",
		Name:        "专利局",
		Authority:   taxCode,
		AllowSingle: true,
		AnchorGrant: province.AnchorGrant{Formats: []string{"PDF"}, StatusSigner: list.SignerOperator},
	})
}

// The draft lists a CA, the seal maker 制章系统 and the bureau 示例局. The columns name what is in the menu,
// and what the answers Enter, "proposed" and 1 enrol. first is "" if there is no entry to choose.
func TestWhatEachAnswerEnrols(t *testing.T) {
	for _, test := range []struct {
		name                         string
		prepare                      func(*renewalWorld)
		menu, enter, proposed, first string
	}{
		{name: "a licence of a listed signer", prepare: func(w *renewalWorld) {
			w.addLicence(licence{signer: w.bureau, authority: bureauCode})
		}},
		{name: "a renewal that keeps its key", enter: "示例局", proposed: "示例局", prepare: func(w *renewalWorld) {
			w.addLicence(licence{signer: w.recertifySameKey(w.bureau, w.renewalTemplate()), authority: bureauCode})
		}},
		{
			name: "a renewal with a new key", menu: "示例局", proposed: "示例局", first: "示例局",
			prepare: func(w *renewalWorld) { w.addSampleSignedBy(w.ca.Issue(w.t, w.renewalTemplate())) },
		},
		{name: "a renewal of a suspended seal", menu: "示例局", first: "示例局", prepare: func(w *renewalWorld) {
			w.changeStatus("bureau", list.Suspended)
			w.addSampleCertificate(w.recertifySameKey(w.bureau, w.renewalTemplate()))
		}},
		{name: "a namesake without the credit code", menu: "示例局", first: "示例局", prepare: func(w *renewalWorld) {
			template := w.renewalTemplate()
			template.OrganizationCode = ""
			w.addLicence(licence{signer: w.ca.Issue(w.t, template), authority: bureauCode})
		}},
		{
			name: "a renewal that keeps its key, with a new seal maker",
			menu: "新系统", enter: "示例局", proposed: "新系统 示例局", first: "新系统 示例局",
			prepare: func(w *renewalWorld) {
				signer := w.recertifySameKey(w.bureau, w.renewalTemplate())
				w.addLicence(licence{signer: signer, authority: bureauCode, maker: w.issue(w.ca, "新系统", "")})
			},
		},
		{name: "a new type", menu: "示例局", proposed: "示例局", first: "示例局", prepare: func(w *renewalWorld) {
			w.addLicence(licence{signer: w.bureau, authority: bureauCode, typeCode: otherType})
		}},
		{name: "a new format", menu: "示例局", proposed: "示例局", first: "示例局", prepare: func(w *renewalWorld) {
			w.changeTerms("bureau", province.AnchorTermsChange{DropFormats: []string{"PDF"}})
			w.addSampleSignedBy(w.bureau)
		}},
		{
			name: "a new authority with its CA and seal maker",
			menu: "税务局 新系统 新CA", proposed: "税务局 新系统 新CA", first: "税务局 新CA 新系统",
			prepare: func(w *renewalWorld) {
				ca := w.issueCA("新CA")
				w.addSampleCertificate(ca)
				maker := w.issue(ca, "新系统", "")
				w.addLicence(licence{signer: w.issue(ca, "税务局", taxCode), authority: taxCode, maker: maker})
			},
		},
		{
			name: "a stranger with its CA and seal maker", menu: "某公司 新系统 新CA", first: "某公司 新CA 新系统",
			prepare: func(w *renewalWorld) {
				ca := w.issueCA("新CA")
				w.addSampleCertificate(ca)
				maker := w.issue(ca, "新系统", "")
				w.addLicence(licence{signer: w.issue(ca, "某公司", ""), authority: taxCode, maker: maker})
			},
		},
		{
			name: "a stranger's file in a new format of the listed seal maker", menu: "某公司 制章系统", first: "某公司 制章系统",
			prepare: func(w *renewalWorld) {
				onlyPDF := province.AnchorTermsChange{AddFormats: []string{"PDF"}, DropFormats: []string{"OFD"}}
				w.changeTerms("maker", onlyPDF)
				w.addLicence(licence{signer: w.issue(w.ca, "某公司", ""), authority: taxCode})
			},
		},
		{
			name: "a listed signer's new seal maker", menu: "新系统", proposed: "新系统", first: "新系统",
			prepare: func(w *renewalWorld) {
				w.addLicence(licence{signer: w.bureau, authority: bureauCode, maker: w.issue(w.ca, "新系统", "")})
			},
		},
		{name: "a seal maker's renewal that only a stranger uses", menu: "某公司", enter: "制章系统", proposed: "制章系统",
			first: "某公司 制章系统",
			prepare: func(w *renewalWorld) {
				w.certifiedCode = ""
				template := w.renewalTemplate()
				template.CommonName = "制章系统"
				template.CRLAddresses = nil
				maker := w.recertifySameKey(w.maker, template)
				w.addLicence(licence{signer: w.issue(w.ca, "某公司", ""), authority: taxCode, maker: maker})
			},
		},
		{name: "a CA's second certificate", menu: "CA", proposed: "CA", first: "CA", prepare: func(w *renewalWorld) {
			w.addSampleCertificate(w.recertifyCA())
		}},
		{name: "a CA that nothing needs", menu: "新CA", first: "新CA", prepare: func(w *renewalWorld) {
			w.addSampleCertificate(w.issueCA("新CA"))
		}},
		{
			name: "a timestamping service", menu: "税务局 时间戳", proposed: "税务局", first: "税务局",
			prepare: func(w *renewalWorld) {
				stamper := w.issueTimestamper()
				w.addLicence(licence{signer: w.issue(w.ca, "税务局", taxCode), authority: taxCode, timestamper: &stamper})
			},
		},
		{name: "no chain, and no grant", menu: "专利局", prepare: func(w *renewalWorld) {
			w.addLicence(licence{signer: w.issueWithoutChain("专利局", taxCode), authority: taxCode})
		}},
		{name: "no chain, with the grant", menu: "专利局", first: "专利局", prepare: func(w *renewalWorld) {
			w.setGrantForSingleSigners(true)
			ca := ofdtest.NewRootCA(w.t, "Private CA")
			w.addSampleCertificate(ca)
			w.addLicence(licence{signer: w.issue(ca, "专利局", taxCode), authority: taxCode})
		}},
		{name: "only a CA without a chain", menu: "Private CA", prepare: func(w *renewalWorld) {
			w.setGrantForSingleSigners(true)
			w.addSampleCertificate(ofdtest.NewRootCA(w.t, "Private CA"))
		}},
		{name: "a listed single signer", prepare: func(w *renewalWorld) {
			signer := w.issueWithoutChain("专利局", taxCode)
			w.listSingleSigner(signer)
			w.addSampleSignedBy(signer)
		}},
		{name: "a single signer's new format", menu: "专利局", first: "专利局", prepare: func(w *renewalWorld) {
			signer := w.issueWithoutChain("专利局", taxCode)
			w.listSingleSigner(signer)
			w.addLicence(licence{signer: signer, authority: taxCode})
		}},
		{name: "a single signer after the grant has ended", menu: "专利局", prepare: func(w *renewalWorld) {
			signer := w.issueWithoutChain("专利局", taxCode)
			w.listSingleSigner(signer)
			w.addSampleSignedBy(signer)
			w.setGrantForSingleSigners(false)
		}},
		{name: "a single signer's same-key renewal", menu: "示例局", first: "示例局", prepare: func(w *renewalWorld) {
			w.ca = ofdtest.NewRootCA(w.t, "Private CA")
			w.certifiedCode = taxCode
			signer := w.issue(w.ca, "示例局", taxCode)
			w.listSingleSigner(signer)

			template := w.renewalTemplate()
			template.NotAfter = daysFromNow(500)
			w.addSampleSignedBy(w.recertifySameKey(signer, template))
		}},
		{
			name: "a single signer whose CA is found", menu: "专利局 新CA", proposed: "专利局 新CA", first: "专利局 新CA",
			prepare: func(w *renewalWorld) {
				ca := w.issueCA("新CA")
				signer := w.issue(ca, "专利局", taxCode)
				w.listSingleSigner(signer)
				w.addSampleCertificate(ca)
				w.addLicence(licence{signer: signer, authority: taxCode})
			},
		},
		{
			name: "a seal maker without a chain, with the grant", menu: "税务局 新系统", proposed: "税务局", first: "税务局",
			prepare: func(w *renewalWorld) {
				w.setGrantForSingleSigners(true)
				maker := w.issueWithoutChain("新系统", "")
				w.addLicence(licence{signer: w.issue(w.ca, "税务局", taxCode), authority: taxCode, maker: maker})
			},
		},
		{
			name: "a seal maker without a chain, and no grant", menu: "税务局 新系统", proposed: "税务局", first: "税务局",
			prepare: func(w *renewalWorld) {
				maker := w.issueWithoutChain("新系统", "")
				w.addLicence(licence{signer: w.issue(w.ca, "税务局", taxCode), authority: taxCode, maker: maker})
			},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := newRenewalWorld(t, bureauCode)
			test.prepare(w)
			menu := w.newMenu()

			assertEqual(t, "menu", strings.Join(namesOf(menu.Entries), " "), test.menu)
			assertEqual(t, "enrolled by Enter", w.plannedNames(choose(menu)), test.enter)
			assertEqual(t, "left out by Enter", len(choose(menu).LeftOut()), len(menu.Entries))
			assertEqual(t, `enrolled by "proposed"`, w.plannedNames(choose(menu, enrol.Proposed)), test.proposed)
			assertEqual(t, "HasProposal", menu.HasProposal(), test.proposed != test.enter)

			_, err := menu.Find("1")
			assertEqual(t, "entry 1 can be chosen", err == nil, test.first != "")
			if err == nil {
				choice := choose(menu, "1")
				assertEqual(t, "enrolled by 1", w.plannedNames(choice), test.first)

				wantLeftOut := len(menu.Entries) + len(menu.Routine) - len(choice.Rows)
				assertEqual(t, "left out by 1", len(choice.LeftOut()), wantLeftOut)
			}
		})
	}
}

func TestMenuSaysWhetherItOffersASignerWithoutAChain(t *testing.T) {
	w := newRenewalWorld(t, bureauCode)
	w.setGrantForSingleSigners(true)
	w.addSampleSignedBy(w.issue(w.ca, "税务局", taxCode))
	assertEqual(t, "with only chained signers", w.newMenu().OffersNoChain(), false)

	w.addSampleSignedBy(w.issueWithoutChain("专利局", healthCode))
	assertEqual(t, "with the grant", w.newMenu().OffersNoChain(), true)

	w.setGrantForSingleSigners(false)
	assertEqual(t, "without the grant", w.newMenu().OffersNoChain(), false)
}

// The old certificate's CA is no longer in the draft, so its renewal would bring a key with it.
func TestRenewalThatNeedsACAIsNotRoutine(t *testing.T) {
	w := newRenewalWorld(t, bureauCode)
	draft := &w.province.TrustList.Draft
	draft.Anchors = slices.DeleteFunc(draft.Anchors, func(a list.Anchor) bool { return a.HasRole(list.RoleCA) })
	w.addSampleCertificate(w.ca)
	w.addSampleSignedBy(w.recertifySameKey(w.bureau, w.renewalTemplate()))

	menu := w.newMenu()
	assertEqual(t, "routine renewals", len(menu.Routine), 0)
	assertEqual(t, "menu", namesOf(menu.Entries), []string{"示例局", "CA"})
}

func TestFindEntries(t *testing.T) {
	w := newRenewalWorld(t, bureauCode)
	stranger := w.issue(w.ca, "某公司", "")
	renewed := w.recertifySameKey(w.bureau, w.renewalTemplate())
	w.addSampleSignedBy(stranger)
	w.addSampleSignedBy(w.bureau)
	w.addSampleSignedBy(renewed)
	menu := w.newMenu()

	digest := stranger.Certificate.Digest().String()
	for _, test := range []struct {
		name, answer string
		wantCount    int
		wantErr      bool
	}{
		{"a number", "1", 1, false},
		{"a number beyond the menu", "2", 0, true},
		{"the number of the rows outside the menu", "0", 0, true},
		{"16 digits", digest[:16], 1, false},
		{"15 digits", digest[:15], 0, true},
		{"a spreadsheet's fingerprint in capitals", "SM3:" + strings.ToUpper(digest), 1, false},
		{"15 digits after the prefix", "sm3:" + digest[:15], 0, true},
		{"an unknown fingerprint", strings.Repeat("0", 16), 0, true},
		{"a listed signer", w.bureau.Certificate.Digest().String(), 0, false},
		{"a routine renewal", renewed.Certificate.Digest().String(), 0, false},
		{"proposed, without a proposal", enrol.Proposed, 0, false},
	} {
		entries, err := menu.Find(test.answer)
		if len(entries) != test.wantCount || (err != nil) != test.wantErr {
			t.Errorf("%s: Find = %d entries, %v; want %d entries, error: %t",
				test.name, len(entries), err, test.wantCount, test.wantErr)
		}
	}
}

// The coordinator has removed the root of the listed bureau, perhaps after a compromise.
func TestSignerOfARemovedRootIsRefused(t *testing.T) {
	w := newRenewalWorld(t, bureauCode)
	w.setGrantForSingleSigners(true)
	w.removeRoot()
	w.addSampleSignedBy(w.bureau)
	menu := w.newMenu()
	assertContains(t, remarks(menu.Entries[0]), "its root is not in the national list")

	choice := choose(menu, "1")
	choice.ForcePicks() // it makes no difference
	_, err := choice.Plan(w.province.TrustList, now())
	assertContains(t, fmt.Sprint(err), "its root is not in the national list")
}

func TestSealMakerThatCannotBeListedIsLeftOut(t *testing.T) {
	w := newRenewalWorld(t, bureauCode)
	stolenMaker := w.issue(w.ca, "新系统", "")
	w.listIssuer("stolen", healthCode, stolenMaker)
	theft := province.AnchorStatusChange{Status: list.Withdrawn, CompromisedSince: daysFromNow(-1)}
	must(w.province.TrustList.ChangeAnchorStatus("stolen", theft, now()))
	w.addLicence(licence{signer: w.issue(w.ca, "税务局", taxCode), authority: taxCode, maker: stolenMaker})

	choice := choose(w.newMenu(), "1")
	choice.ForcePicks()
	plan := must(choice.Plan(w.province.TrustList, now()))
	assertEqual(t, "planned anchors", len(plan.Results), 1)
	assertEqual(t, "left out", namesOf(choice.LeftOut()), []string{"新系统"})
	assertEqual(t, "error of saving", plan.Save(now()), nil)
}

// A certificate without a code has two entries, because only its OFD file names the authority.
func TestEntriesOfOneAnchorAreMerged(t *testing.T) {
	w := newRenewalWorld(t, bureauCode)
	signer := w.issue(w.ca, "税务局", "")
	w.addSampleSignedBy(signer)
	w.addLicence(licence{signer: signer, authority: taxCode})
	menu := w.newMenu()

	_, err := choose(menu, "1").Plan(w.province.TrustList, now())
	assertContains(t, fmt.Sprint(err), "signer 1 cannot be enrolled")

	choice := menu.Choose([]enrol.Pick{
		{Entry: menu.Entries[0], IsNamed: true, Code: taxCode, Name: "市税务局"},
		{Entry: menu.Entries[1], IsNamed: true},
	})
	results := must(choice.Plan(w.province.TrustList, now())).Results
	assertEqual(t, "anchors", len(results), 1)
	assertEqual(t, "name", results[0].Anchor.Name, "市税务局")
	assertEqual(t, "formats", results[0].Anchor.Formats, []string{"OFD", "PDF"})
	assertEqual(t, "types", results[0].Anchor.CredentialTypes, []string{pkitest.DefaultType})
	assertEqual(t, "has positive coverage", results[0].Anchor.StatusCoverage.PositiveSince.IsZero(), false)
	assertEqual(t, "left out", len(choice.LeftOut()), 0)
}

func TestSecondKeyKeepsTheTermsOfItsAuthority(t *testing.T) {
	w := newRenewalWorld(t, bureauCode)
	w.addSampleSignedBy(w.issue(w.ca, "审批专用章", ""))
	menu := w.newMenu()
	assertEqual(t, "the bureau's name", menu.ListedName(bureauCode), "Name of bureau")
	assertEqual(t, "the name for the seal maker's code", menu.ListedName(w.province.Request.Authority), "")

	choice := menu.Choose([]enrol.Pick{{Entry: menu.Entries[0], IsNamed: true, Code: bureauCode}})
	anchor := must(choice.Plan(w.province.TrustList, now())).Results[0].Anchor
	assertEqual(t, "heartbeat interval", anchor.StatusCoverage.Interval, 0)
	assertEqual(t, "HasNewAuthority", choice.HasNewAuthority(), false)
}

func TestMarkManual(t *testing.T) {
	w := newRenewalWorld(t, bureauCode)
	signers := map[string]ofdtest.Identity{
		"tax":     w.issue(w.ca, "税务局", taxCode),
		"health":  w.issue(w.ca, "卫健委", healthCode),
		"skipped": w.issue(w.ca, "某公司", ""),
		"renewal": w.ca.Issue(t, w.renewalTemplate()),
		"maker":   w.issue(w.ca, "新系统", ""),
		"listed":  w.bureau,
	}
	w.addLicence(licence{signer: signers["tax"], authority: taxCode, maker: signers["maker"]})
	w.addLicence(licence{signer: signers["health"], authority: healthCode})
	w.addSampleSignedBy(signers["skipped"])
	w.addSampleSignedBy(signers["renewal"])
	w.addSampleSignedBy(w.bureau)
	menu := w.newMenu()

	for name, wantErr := range map[string]bool{
		"tax":     false,
		"listed":  false,
		"skipped": true,
		"renewal": true,
		"maker":   true,
	} {
		choice := choose(menu, enrol.Proposed)
		assertEqual(t, "HasNewAuthority", choice.HasNewAuthority(), true)

		err := choice.MarkManual([]string{signers[name].Certificate.Digest().String()})
		assertEqual(t, name+": fails", err != nil, wantErr)

		tax := w.rowOf(choice.Rows, signers["tax"])
		assertEqual(t, name+": the tax office is manual", tax.HeartbeatInterval == 0, name == "tax")
		assertEqual(t, name+": the other's interval", w.rowOf(choice.Rows, signers["health"]).HeartbeatInterval, 900)
	}
}

func TestOnlyANewIssuerHasAnOpenAuthority(t *testing.T) {
	issuer := province.AnchorSpec{AnchorGrant: province.AnchorGrant{Roles: []list.Role{list.RoleIssuer}}}
	renewal := issuer
	renewal.Renews = "bureau"

	assertEqual(t, "a new issuer", (&enrol.Row{AnchorSpec: issuer}).HasOpenAuthority(), true)
	assertEqual(t, "a listed issuer", (&enrol.Row{AnchorSpec: issuer, IsListed: true}).HasOpenAuthority(), false)
	assertEqual(t, "a renewal", (&enrol.Row{AnchorSpec: renewal}).HasOpenAuthority(), false)
	assertEqual(t, "another role", new(enrol.Row).HasOpenAuthority(), false)
}

func TestSpreadsheetMarksNoSignerWhoseCAIsDeclined(t *testing.T) {
	for name, test := range map[string]struct {
		hasConsent, isDeclined, isListed bool
		wantErr                          bool
	}{
		"the CA has consent":               {hasConsent: true},
		"the CA is declined":               {isDeclined: true, wantErr: true},
		"only a copy of its row is":        {hasConsent: true, isDeclined: true},
		"the declined CA is listed":        {isDeclined: true, isListed: true},
		"the CA is not in the spreadsheet": {},
	} {
		t.Run(name, func(t *testing.T) {
			w := newRenewalWorld(t, bureauCode)
			ca := w.issueCA("新CA")
			newRow := func(owner ofdtest.Identity) *enrol.Row {
				return &enrol.Row{AnchorSpec: province.AnchorSpec{Certificate: owner.Certificate}}
			}

			rows := []*enrol.Row{newRow(w.issue(ca, "税务局", taxCode)), {Err: fmt.Errorf("unreadable")}}
			declined := []*enrol.Row{{}, newRow(w.issueCA("Other CA"))}
			if test.hasConsent {
				rows = append(rows, newRow(ca))
			}

			if test.isDeclined {
				declined = append(declined, newRow(ca))
			}

			if test.isListed {
				w.listAnchor(w.province.TrustList.CAAnchorSpec(ca.Certificate))
			}

			enrol.AllowSingleSigners(w.province.TrustList, rows, declined)
			assertEqual(t, "AllowSingle", rows[0].AllowSingle, true)
			assertEqual(t, "has an error", rows[0].Err != nil, test.wantErr)
		})
	}
}

// The rows that renew a platform for several anchors have no id, and differ only in their role.
func TestPlatformRenewalsOfTwoRolesAreNotMerged(t *testing.T) {
	w := newRenewalWorld(t, noCodeInCertificate)
	w.listIssuer("tax", taxCode, w.bureau)
	for id, code := range map[string]string{"maker-1": bureauCode, "maker-2": taxCode} {
		w.listAnchor(province.AnchorSpec{
			Certificate: w.bureau.Certificate,
			ID:          id,
			Name:        id,
			Authority:   code,
			AnchorGrant: province.AnchorGrant{Roles: []list.Role{list.RoleSealMaker}},
		})
	}

	w.addSampleCertificate(w.ca.Issue(t, w.renewalTemplate()))
	plan := must(choose(w.newMenu(), "1", "2").Plan(w.province.TrustList, now()))
	assertEqual(t, "new anchors", len(plan.Results), 4)
}

func TestSignersShareWhatTheyNeed(t *testing.T) {
	w := newRenewalWorld(t, bureauCode)
	ca := w.issueCA("新CA")
	w.addSampleCertificate(ca)
	tax := w.issue(ca, "税务局", taxCode)
	w.addLicence(licence{signer: tax, authority: taxCode})
	w.addLicence(licence{signer: w.issue(ca, "卫健委", healthCode), authority: healthCode})
	menu := w.newMenu()
	assertEqual(t, "the CA is proposed", w.rowOf(menu.Entries, ca).HasConsent, true)

	w.rowOf(menu.Entries, ca).HasConsent = false // as if it had a warning

	assertEqual(t, "enrolled", w.plannedNames(choose(menu, enrol.Proposed)), "税务局 卫健委 新CA")
}
