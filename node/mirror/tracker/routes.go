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
	ReportPath       = "/v1/mirrors/report"
	UsageRecordsPath = "/v1/mirrors/uses"
	RecoveryCopyPath = "/v1/mirrors/copy"
	SubjectKeyPath   = "/v1/mirrors/subject-keys/" // followed by the key's SM3 digest
)

// BinaryMediaType is the media type of usage records and of a subject key.
const BinaryMediaType = "application/octet-stream"

// maxUsageBodyBytes exceeds the size of the largest frame of usage records.
const maxUsageBodyBytes = 3 << 20

// maxReleaseBytes limits the length of a mirror's release name.
const maxReleaseBytes = 64

var subjectKeyMirrorsOnly = route.RequireToken(func(p access.Principal) bool { return p.IsMirror() && p.SubjectKeys },
	route.Forbidden("This requires the access token of a mirror that may hold subject keys"))

// RecordStore stores the mirrors' usage records; see records.Manager.ReceiveFromMirror.
type RecordStore interface {
	ReceiveFromMirror(name string, usageRecords []wire.UsageRecord) (storedCount int, err error)
}

// routes returns the routes that only mirrors may call.
func (t *Tracker) routes(shared *route.Shared, cfg FeatureConfig) []route.Route {
	h := handler{shared, cfg, t}
	return []route.Route{
		{
			Pattern:       "POST " + ReportPath,
			Policy:        route.MirrorsOnly,
			Audit:         route.AuditLookup,
			Class:         route.OtherEndpoint,
			Handle:        h.handleReport,
			SummaryZH:     "镜像节点报告数据进度",
			SummaryEN:     "Report how up to date a mirror is",
			RequiredToken: "mirror",
			Request:       api.MirrorReport{},
			Response:      api.MirrorGrant{},
		},
		{
			Pattern:           "POST " + UsageRecordsPath,
			Policy:            route.MirrorsOnly,
			Audit:             route.AuditLookup,
			Class:             route.OtherEndpoint,
			Handle:            h.handleUsageRecords,
			SummaryZH:         "镜像节点提交用证记录",
			SummaryEN:         "Deliver a mirror's usage records",
			RequiredToken:     "mirror",
			RequestMediaTypes: BinaryMediaType,
			Response:          api.UsageDeliveryResponse{},
		},
		{
			Pattern:       "POST " + RecoveryCopyPath,
			Policy:        route.MirrorsOnly,
			Audit:         route.AuditChange,
			Class:         route.OtherEndpoint,
			Handle:        h.handleRecoveryCopy,
			SummaryZH:     "镜像节点向恢复中的集群交还数据",
			SummaryEN:     "Give a recovering cluster a mirror's copy of its data",
			RequiredToken: "mirror",
			Request:       api.MirrorCopy{},
			Response:      api.MirrorGrant{},
		},
		{
			Pattern:            "GET " + SubjectKeyPath + "{id}",
			Policy:             subjectKeyMirrorsOnly,
			Audit:              route.AuditChange,
			Class:              route.OtherEndpoint,
			Handle:             h.handleSubjectKey,
			SummaryZH:          "镜像节点获取索引密钥",
			SummaryEN:          "Fetch a subject key for a mirror",
			RequiredToken:      "mirror",
			ResponseMediaTypes: BinaryMediaType,
		},
	}
}

type handler struct {
	*route.Shared
	FeatureConfig
	tracker *Tracker
}

func (h handler) handleReport(c *route.Call) error {
	var report api.MirrorReport
	if err := c.ReadJSON(h.TokenBodyQuota, route.MaxSmallBodyBytes, &report); err != nil {
		return err
	}

	if report.FormatVersion < 1 ||
		!characters.ConsistsOf(
			report.Release,
			characters.Lower+characters.Upper+characters.Digits+".+-~",
			maxReleaseBytes,
		) {
		return trust.Refuse(trust.Malformed, "the report must include a valid release and format version")
	}

	h.tracker.RecordReport(c.Principal.Name, &report)
	c.Audit.SkipOnSuccess()
	return h.writeGrant(c, h.tracker.cfg.View())
}

func (h handler) writeGrant(c *route.Call, v *registry.View) error {
	return c.WritePrivateJSON(api.MirrorGrant{
		SubjectKeys: c.Principal.SubjectKeys,
		Recovered:   recoveryProgress(v),
		Settings:    h.SettingsStamp(),
	})
}

func (h handler) handleUsageRecords(c *route.Call) error {
	body, err := c.ReadBody(h.TokenBodyQuota, maxUsageBodyBytes)
	if err != nil {
		return err
	}

	var req wire.UsageRequest
	reader := bytes.NewReader(body)
	if err := wire.Read(reader, reservationScope{c.Reservation}, &req); errors.Is(err, wire.ErrBusy) {
		return consensus.ErrBusy
	} else if err != nil || reader.Len() > 0 {
		return trust.Refuse(trust.Malformed, "the body must be exactly one frame of usage records")
	}

	// With records.off, acknowledge all records, because the mirror must not keep them either.
	storedCount := len(req.Records)
	if h.Records != nil {
		if storedCount, err = h.Records.ReceiveFromMirror(c.Principal.Name, req.Records); err != nil {
			return fmt.Errorf("%w: %w", consensus.ErrBusy, err)
		}
	}

	c.Audit.SkipOnSuccess()
	return c.WriteJSON(api.UsageDeliveryResponse{Kept: storedCount})
}

// reservationScope charges the memory of a frame to the quota of its body.
type reservationScope struct{ reservation *route.Reservation }

func (s reservationScope) ReserveMemory(size int, _ uint8) error { return s.reservation.Reserve(size) }

func (h handler) handleSubjectKey(c *route.Call) error {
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
	return c.Write(BinaryMediaType, key)
}
