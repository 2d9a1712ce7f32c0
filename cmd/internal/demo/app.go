package demo

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"

	"github.com/hutong-project/hutong/cmd/internal/demo/phone"
	"github.com/hutong-project/hutong/cmd/internal/profile"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/tools/licencestore"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// samples are the story's files that a newcomer should try, the best first.
var samples = []phone.Sample{
	{File: drivingFile, Valid: true, ZH: "广东的驾驶证", EN: "a driving licence from Guangdong"},
	{File: "copy.pdf", Valid: true, ZH: "不动产权证的加注件", EN: "an annotated copy of a title deed"},
	{File: "photo.jpg", Valid: true, ZH: "亮证码的照片", EN: "a photo of a code"},
	{File: "altered.ofd", ZH: "签章后被改了姓名", EN: "its name was changed after sealing"},
	{File: "revoked.jpg", ZH: "已在浙江被吊销", EN: "revoked in Zhejiang"},
	{File: "sealed.pdf", ZH: "文件真实，但已被吊销", EN: "genuine, but revoked"},
}

// openPhone serves the page that plays the holder's phone.
func (s *story) openPhone(ctx context.Context) (*phone.Server, error) {
	v := &s.visit
	operator, err := profile.Read(v.away.path(profile.File))
	if err != nil {
		return nil, err
	}

	shanghai := v.away.counter(ctx).BaseURL()
	zhejiang := s.members[1].counter(ctx).BaseURL()
	guangdong := v.home.counter(ctx).BaseURL()
	return phone.Open(phone.Config{
		Holder: holder,
		Licences: []phone.Licence{
			{Title: drivingTitle, Identifier: v.driving},
			{Title: v.home.kind, Identifier: v.kept},
		},
		Counter:    v.away.consoleURL(),
		ClerkToken: v.clerk.token,
		Samples:    samples,
		SampleDir:  s.keep,
		Platform:   app{v},
		NewLicence: v.newLicence,
		Desks: []phone.Desk{
			{
				Name:  "authority",
				Node:  guangdong,
				Page:  "issue.html",
				Token: v.home.sealer.token,
				Guide: phone.SpecimenGuide,
			},
			{Name: "counter", Node: zhejiang, Guide: phone.SpecimenGuide},
			{Name: "operator", Node: shanghai, Page: "operate.html", Token: operator.Token},
			{Name: "coordinator", Node: shanghai, Page: "country.html"},
		},
	})
}

// newLicence seals another title. A revocation is final, so the visitor gets a new licence for each
// attempt, and the samples keep their verdicts.
func (v *visit) newLicence() ([]byte, error) {
	serial := v.nextSerial()
	address := fmt.Sprintf("示例市示例路%d号", serial)
	files, err := v.home.seal(licence{v.home.sealer, typeTitle, v.home.kind, []string{"坐落", address}}, serial)
	if err != nil {
		return nil, err
	}

	return files.Zip()
}

// An app is the holder platform of 广东, which has one user. It implements phone.Platform with the
// calls that a real one makes.
type app struct{ *visit }

func (a app) Code(ctx context.Context, identifier string) (string, error) {
	return a.liveCode(ctx, appCode, identifier)
}

func (a app) Requests(ctx context.Context) ([]phone.Request, error) {
	pending, err := a.home.counter(ctx).Consents(ctx, a.holdersToken, "")
	offices := map[string]string{
		string(a.hall):                     hallName,
		a.away.authority.Request.Authority: a.away.authority.Request.Name,
	}
	requests := []phone.Request{}
	for _, c := range pending.Consents {
		if title := a.titles[identifier.Canonical(c.Identifier)]; title != "" {
			requests = append(requests, phone.Request{
				PendingConsent: c,
				Office:         cmp.Or(offices[string(c.Authority)], string(c.Authority)),
				Licence:        title,
			})
		}
	}

	return requests, err
}

func (a app) Decide(ctx context.Context, id string, granted bool) error {
	return a.home.counter(ctx).DecideConsent(ctx, a.holdersToken, id, api.ConsentDecision{Granted: granted})
}

// liveCode asks the store for a code of the shape p.
func (v *visit) liveCode(ctx context.Context, p pattern.Pattern, identifier string) (string, error) {
	token, err := keyfile.LoadSecret(filepath.Join(v.storeDir, licencestore.AdminTokenFile), v.home.users.protector)
	if err != nil {
		return "", err
	}

	code, err := licencestore.RequestCode(ctx, "http://"+v.storeAddress, string(token), licencestore.CodeRequest{
		Start:       p.Start,
		Identifiers: []string{identifier},
	})
	return code.Code, err
}
