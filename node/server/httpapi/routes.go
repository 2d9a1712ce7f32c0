package httpapi

import (
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
)

// BuiltinRoutes describes the routes that a Server serves itself, whether or not they are enabled.
func BuiltinRoutes() []route.Route { return builtinRoutes(new(sessionHandler)) }

func builtinRoutes(h *sessionHandler) []route.Route {
	return []route.Route{
		{
			Pattern:   "GET /v1/session",
			Policy:    route.Anyone,
			Audit:     route.AuditNone,
			Class:     route.OtherEndpoint,
			Handle:    h.handleSessionState,
			Disabled:  h.sessions == nil,
			SummaryZH: "当前登录状态",
			SummaryEN: "Who is signed in",
			Response:  api.SessionState{},
		},
		{
			Pattern:       "POST /v1/session",
			Policy:        requireSecureSameOrigin,
			Audit:         route.AuditSignIn,
			Class:         route.OtherEndpoint,
			Handle:        h.handleSignIn,
			Disabled:      h.sessions == nil,
			SummaryZH:     "用访问令牌或证书登录",
			SummaryEN:     "Sign in with an access token or a certificate",
			RequiredToken: "any",
			Response:      api.SessionState{},
		},
		{
			Pattern:   "GET /v1/session/challenge",
			Policy:    route.Anyone,
			Audit:     route.AuditNone,
			Class:     route.OtherEndpoint,
			Handle:    h.handleChallenge,
			Disabled:  h.signatureVerifier == nil,
			SummaryZH: "签名请求的挑战值",
			SummaryEN: "The challenge for signed requests",
			Response:  api.Challenge{},
		},
		{
			Pattern:       "POST /v1/session/renew",
			Policy:        requireSecureSameOrigin,
			Audit:         route.AuditSignIn,
			Class:         route.OtherEndpoint,
			Handle:        h.handleRenew,
			Disabled:      h.sessions == nil,
			SummaryZH:     "延长登录",
			SummaryEN:     "Renew the session",
			RequiredToken: "session",
			Response:      api.SessionState{},
		},
		{
			Pattern:       "POST /v1/session/end",
			Policy:        requireSecureSameOrigin,
			Audit:         route.AuditSignIn,
			Class:         route.OtherEndpoint,
			Handle:        h.handleSignOut,
			Disabled:      h.sessions == nil,
			SummaryZH:     "退出登录",
			SummaryEN:     "Sign out",
			RequiredToken: "session",
			Response:      api.SessionState{},
		},
		{
			Pattern:            "GET /v1/session/oidc",
			Policy:             requireSecureSameOrigin,
			Audit:              route.AuditNone,
			Class:              route.OtherEndpoint,
			Handle:             h.withOIDCQueue(h.handleOIDCBegin),
			Disabled:           h.oidc == nil,
			SummaryZH:          "转到统一身份认证",
			SummaryEN:          "Begin signing in with OpenID Connect",
			AllowedQueryParams: "role",
		},
		{
			Pattern:            "GET /v1/session/oidc/callback",
			Policy:             requireSecureSameOrigin,
			Audit:              route.AuditSignIn,
			Class:              route.OtherEndpoint,
			Handle:             h.withOIDCQueue(h.handleOIDCCallback),
			Disabled:           h.oidc == nil,
			SummaryZH:          "从统一身份认证返回",
			SummaryEN:          "Finish signing in with OpenID Connect",
			AllowedQueryParams: "code state error",
			AllowAnyURLQuery:   true,
		},
		{
			Pattern:            "GET /v1/openapi.json",
			Policy:             route.Anyone,
			Audit:              route.AuditNone,
			Class:              route.OtherEndpoint,
			Handle:             handleOpenAPI,
			SummaryZH:          "本接口文档",
			SummaryEN:          "This API description",
			ResponseMediaTypes: "application/json",
		},
	}
}
