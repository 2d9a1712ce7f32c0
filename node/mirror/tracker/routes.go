package tracker

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/characters"
	"github.com/hutong-project/hutong/trust/registry"
)

// The paths that a mirror calls.
const (
	ReportPath = "/v1/mirrors/report"
	UsesPath   = "/v1/mirrors/uses"
	CopyPath   = "/v1/mirrors/copy"
	KeyPath    = "/v1/mirrors/subject-keys/" // and the key's SM3
)

// BytesType is the media type of records of use and of a subject key.
const BytesType = "application/octet-stream"

// maxUsesBody exceeds the longest frame with records of use, in bytes.
const maxUsesBody = 3 << 20

// maxRelease bounds the name of a mirror's release, in bytes.
const maxRelease = 64

var chosenMirrors = route.RequireToken(func(p access.Principal) bool { return p.Mirror() && p.SubjectKeys },
	route.Forbidden("This requires the access token of a mirror that may hold subject keys"))

// Records keeps the records of use of mirrors; see records.Manager.FromMirror.
type Records interface {
	FromMirror(name string, uses []wire.UsageRecord) (kept int, err error)
}

// routes returns the routes that only mirrors may call.
func (t *Tracker) routes(shared *route.Shared, cfg FeatureConfig) []route.Route {
	h := handler{shared, cfg, t}
	return []route.Route{
		{
			Pattern: "POST " + ReportPath,
			Policy:  route.MirrorsOnly,
			Audit:   route.AuditLookup,
			Class:   route.OtherEndpoint,
			Handle:  h.report,
			ZH:      "镜像节点报告数据进度",
			EN:      "Report how current a mirror is",
			Token:   "mirror",
			In:      api.MirrorReport{},
			Out:     api.MirrorGrant{},
		},
		{
			Pattern: "POST " + UsesPath,
			Policy:  route.MirrorsOnly,
			Audit:   route.AuditLookup,
			Class:   route.OtherEndpoint,
			Handle:  h.uses,
			ZH:      "镜像节点提交用证记录",
			EN:      "Deliver a mirror's records of use",
			Token:   "mirror",
			Media:   BytesType,
			Out:     api.StoredUses{},
		},
		{
			Pattern: "POST " + CopyPath,
			Policy:  route.MirrorsOnly,
			Audit:   route.AuditChange,
			Class:   route.OtherEndpoint,
			Handle:  h.copy,
			ZH:      "镜像节点向恢复中的集群交还数据",
			EN:      "Give a recovering cluster a mirror's copy of its data",
			Token:   "mirror",
			In:      api.MirrorCopy{},
			Out:     api.MirrorGrant{},
		},
		{
			Pattern: "GET " + KeyPath + "{id}",
			Policy:  chosenMirrors,
			Audit:   route.AuditChange,
			Class:   route.OtherEndpoint,
			Handle:  h.subjectKey,
			ZH:      "镜像节点获取主体密钥",
			EN:      "Fetch a subject key for a mirror",
			Token:   "mirror",
			Answer:  BytesType,
		},
	}
}

type handler struct {
	*route.Shared
	FeatureConfig
	tracker *Tracker
}

func (h handler) report(c *route.Call) error {
	var in api.MirrorReport
	if err := c.ReadJSON(h.TokenBodies, route.MaxSmallBody, &in); err != nil {
		return err
	}

	if in.FormatVersion < 1 ||
		!characters.ConsistsOf(in.Release, characters.Lower+characters.Upper+characters.Digits+".+-~", maxRelease) {
		return trust.Refuse(trust.Malformed, "want the mirror's release and format version")
	}

	h.tracker.Note(c.Principal.Name, &in)
	c.Audit.Routine()
	return h.grant(c, h.tracker.cfg.View())
}

func (h handler) grant(c *route.Call, v *registry.View) error {
	return c.WritePrivateJSON(api.MirrorGrant{
		SubjectKeys: c.Principal.SubjectKeys,
		Recovered:   recovered(v),
		Settings:    h.Settings(),
	})
}

func (h handler) uses(c *route.Call) error {
	body, err := c.ReadBody(h.TokenBodies, maxUsesBody)
	if err != nil {
		return err
	}

	var in wire.UsageRequest
	rest := bytes.NewReader(body)
	if err := wire.Read(rest, claimScope{c.Claim}, &in); errors.Is(err, wire.ErrBusy) {
		return consensus.ErrBusy
	} else if err != nil || rest.Len() > 0 {
		return trust.Refuse(trust.Malformed, "want one frame with records of use")
	}

	kept := len(in.Records) // records.off: the mirror must not keep them either
	if h.Records != nil {
		if kept, err = h.Records.FromMirror(c.Principal.Name, in.Records); err != nil {
			return fmt.Errorf("%w: %w", consensus.ErrBusy, err)
		}
	}

	c.Audit.Routine()
	return c.WriteJSON(api.StoredUses{Kept: kept})
}

// claimScope charges the memory of a frame to the quota of its body.
type claimScope struct{ claim *route.Claim }

func (s claimScope) ReserveMemory(size int, _ uint8) error { return s.claim.Add(size) }

func (h handler) subjectKey(c *route.Call) error {
	digest, err := trust.ParseDigest(c.R.PathValue("id"))
	if err != nil {
		return route.Malformed("id", err)
	}

	key, err := h.SubjectKey(c.R.Context(), digest)
	if err != nil {
		return err
	}

	if key == nil {
		return route.ErrSubjectKeyMissing
	}

	c.W.Header().Set("Cache-Control", "no-store")
	return c.Write(BytesType, key)
}
