package demo

import (
	"cmp"
	"context"
	"path/filepath"

	"github.com/hutong-project/hutong/cmd/internal/demo/phone"
	"github.com/hutong-project/hutong/cmd/internal/profile"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/tools/licencestore"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// samples lists the story's files that a newcomer should try, starting with the best.
var samples = []phone.Sample{
	{File: drivingLicenceFile, Valid: true, ZH: "广东的驾驶证", EN: "a driving licence from Guangdong"},
	{File: "copy.pdf", Valid: true, ZH: "不动产权证的加注件", EN: "an annotated copy of a title deed"},
	{File: "photo.jpg", Valid: true, ZH: "亮证码的照片", EN: "a photo of a code"},
	{File: "altered.ofd", ZH: "签章后被改了姓名", EN: "the name was changed after sealing"},
	{File: "revoked.jpg", ZH: "已在浙江被吊销", EN: "revoked in Zhejiang"},
	{File: "sealed.pdf", ZH: "文件真实，但已被吊销", EN: "genuine, but revoked"},
}

// openPhone serves the page that simulates the holder's phone.
func (s *story) openPhone(ctx context.Context) (*phone.Server, error) {
	scenario := &s.scenario
	operatorProfile, err := profile.Read(scenario.counterProvince.keyDirPath(profile.FileName))
	if err != nil {
		return nil, err
	}

	shanghaiURL := scenario.counterProvince.counterClient(ctx).BaseURL()
	zhejiangURL := s.members[1].counterClient(ctx).BaseURL()
	guangdongURL := scenario.homeProvince.counterClient(ctx).BaseURL()
	return phone.Open(phone.Config{
		Holder: holderName,
		Licences: []phone.Licence{
			{Title: identityCardTitle, Identifier: scenario.identityCardID},
			{Title: drivingLicenceTitle, Identifier: scenario.drivingLicenceID},
			{Title: scenario.homeProvince.typeName, Identifier: scenario.validDeedID},
		},
		Counter:         scenario.counterProvince.consoleURL(),
		Samples:         samples,
		SampleDir:       s.saveDir,
		Platform:        holderApp{scenario},
		NewLicence:      func() ([]byte, error) { return s.issueDrivingLicence(ctx) },
		RequestCardCopy: scenario.requestCardCopy,
		Consoles: []phone.RoleConsole{
			{Name: "hotel", NodeURL: shanghaiURL, Token: scenario.hotelClerk.token, GuideScript: phone.HotelGuide},
			{
				Name:        "authority",
				NodeURL:     guangdongURL,
				Page:        "issue.html",
				Token:       scenario.policeIssuer.token,
				GuideScript: phone.SpecimenGuide,
			},
			{Name: "counter", NodeURL: zhejiangURL, GuideScript: phone.SpecimenGuide},
			{Name: "operator", NodeURL: shanghaiURL, Page: "operate.html", Token: operatorProfile.Token},
			{Name: "coordinator", NodeURL: shanghaiURL, Page: "country.html"},
		},
	})
}

// issueDrivingLicence seals and lists a new driving licence. A revocation is final, so the visitor gets
// a new licence for each attempt, and the samples keep their verdicts.
func (s *story) issueDrivingLicence(ctx context.Context) ([]byte, error) {
	home := s.scenario.homeProvince
	spec := s.scenario.drivingLicenceSpec()
	files, err := home.sealLicence(spec, s.scenario.nextSerial())
	if err != nil {
		return nil, err
	}

	file, err := files.Zip()
	if err != nil {
		return nil, err
	}

	return file, s.listFile(ctx, home, spec.issuer, string(file))
}

// A holderApp is the holder platform of 广东, which has one user. It implements phone.Platform by
// making the same calls as a real platform.
type holderApp struct{ *counterScenario }

func (a holderApp) NewLiveCode(ctx context.Context, identifier string) (string, error) {
	return a.requestLiveCode(ctx, appCodePattern, identifier)
}

func (a holderApp) PendingRequests(ctx context.Context) ([]phone.ConsentRequest, error) {
	pending, err := a.homeProvince.counterClient(ctx).Consents(ctx, a.holderPlatformToken, "")
	requests := []phone.ConsentRequest{}
	for _, c := range pending.Consents {
		if title := a.licenceTitles[identifier.Canonical(c.Identifier)]; title != "" {
			requests = append(requests, phone.ConsentRequest{
				PendingConsent: c,
				Office:         cmp.Or(a.officeName(string(c.Authority)), string(c.Authority)),
				Licence:        title,
			})
		}
	}

	return requests, err
}

func (a holderApp) UsageRecords(ctx context.Context, identifier string) (api.UsagePage, error) {
	page, err := a.homeProvince.counterClient(ctx).
		UsageRecords(ctx, a.holderPlatformToken, api.UsageRequest{Identifier: identifier})
	for i, use := range page.Uses {
		page.Uses[i].RequesterName = cmp.Or(use.RequesterName, a.officeName(use.Requester))
	}

	return page, err
}

// officeName returns the name of an office in the platform's own directory, or "".
func (a holderApp) officeName(creditCode string) string {
	if police := a.counterProvince.mainIssuer.Request; creditCode == police.Authority {
		return police.Name
	}

	return a.requesterNames()[creditCode]
}

func (a holderApp) DecideConsent(ctx context.Context, id string, granted bool) error {
	return a.homeProvince.counterClient(ctx).
		DecideConsent(ctx, a.holderPlatformToken, id, api.ConsentDecision{Granted: granted})
}

// requestLiveCode asks the store for a live code that matches the pattern p.
func (s *counterScenario) requestLiveCode(ctx context.Context, p pattern.Pattern, identifier string) (string, error) {
	token, err := keyfile.LoadSecret(
		filepath.Join(s.storeDir, licencestore.AdminTokenFile),
		s.homeProvince.userKeys.protector,
	)
	if err != nil {
		return "", err
	}

	code, err := licencestore.RequestCode(ctx, "http://"+s.storeAddress, string(token), licencestore.CodeRequest{
		Start:       p.Start,
		Identifiers: []string{identifier},
	})
	return code.Code, err
}
