package httpapi

import (
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
)

// Routes describes the routes that a Server serves itself, whether or not they are enabled.
func Routes() []route.Route { return builtinRoutes(new(sessionHandler)) }

func builtinRoutes(h *sessionHandler) []route.Route {
	return []route.Route{
		{
			Pattern: "GET /v1/session",
			Policy:  route.Anyone,
			Audit:   route.AuditNone,
			Class:   route.OtherEndpoint,
			Handle:  h.handleState,
			Off:     h.sessions == nil,
			ZH:      "当前登录状态",
			EN:      "Who is signed in",
			Out:     api.SessionState{},
		},
		{
			Pattern: "POST /v1/session",
			Policy:  requireSecureSameOrigin,
			Audit:   route.AuditSignIn,
			Class:   route.OtherEndpoint,
			Handle:  h.handleSignIn,
			Off:     h.sessions == nil,
			ZH:      "用访问令牌或证书登录",
			EN:      "Sign in with an access token or a certificate",
			Token:   "any",
			Out:     api.SessionState{},
		},
		{
			Pattern: "GET /v1/session/challenge",
			Policy:  route.Anyone,
			Audit:   route.AuditNone,
			Class:   route.OtherEndpoint,
			Handle:  h.handleChallenge,
			Off:     h.signatureVerifier == nil,
			ZH:      "签名请求的挑战值",
			EN:      "The challenge for signed requests",
			Out:     api.Challenge{},
		},
		{
			Pattern: "POST /v1/session/renew",
			Policy:  requireSecureSameOrigin,
			Audit:   route.AuditSignIn,
			Class:   route.OtherEndpoint,
			Handle:  h.handleRenew,
			Off:     h.sessions == nil,
			ZH:      "延长登录",
			EN:      "Renew the session",
			Token:   "session",
			Out:     api.SessionState{},
		},
		{
			Pattern: "POST /v1/session/end",
			Policy:  requireSecureSameOrigin,
			Audit:   route.AuditSignIn,
			Class:   route.OtherEndpoint,
			Handle:  h.handleSignOut,
			Off:     h.sessions == nil,
			ZH:      "退出登录",
			EN:      "Sign out",
			Token:   "session",
			Out:     api.SessionState{},
		},
		{
			Pattern:  "GET /v1/session/oidc",
			Policy:   requireSecureSameOrigin,
			Audit:    route.AuditNone,
			Class:    route.OtherEndpoint,
			Handle:   h.withOIDCQueue(h.handleOIDCBegin),
			Off:      h.oidc == nil,
			ZH:       "转到统一身份认证",
			EN:       "Begin signing in with OpenID Connect",
			URLQuery: "role",
		},
		{
			Pattern:         "GET /v1/session/oidc/callback",
			Policy:          requireSecureSameOrigin,
			Audit:           route.AuditSignIn,
			Class:           route.OtherEndpoint,
			Handle:          h.withOIDCQueue(h.handleOIDCCallback),
			Off:             h.oidc == nil,
			ZH:              "从统一身份认证返回",
			EN:              "Finish signing in with OpenID Connect",
			URLQuery:        "code state error",
			ForeignURLQuery: true,
		},
		{
			Pattern: "GET /v1/openapi.json",
			Policy:  route.Anyone,
			Audit:   route.AuditNone,
			Class:   route.OtherEndpoint,
			Handle:  handleOpenAPI,
			ZH:      "本接口文档",
			EN:      "This description",
			Answer:  "application/json",
		},
	}
}
