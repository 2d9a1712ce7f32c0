package httpapi

import (
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
)

// Routes describes the routes that a Server serves itself, whether they are on or off.
func Routes() []route.Route { return ownRoutes(new(sessionHandler)) }

func ownRoutes(h *sessionHandler) []route.Route {
	return []route.Route{
		{
			Pattern: "GET /v1/session",
			Policy:  route.Anyone,
			Audit:   route.AuditNone,
			Class:   route.OtherEndpoint,
			Handle:  h.state,
			Off:     h.sessions == nil,
			ZH:      "当前登录状态",
			EN:      "Who is signed in",
			Out:     api.SessionState{},
		},
		{
			Pattern: "POST /v1/session",
			Policy:  ownPages,
			Audit:   route.AuditSignIn,
			Class:   route.OtherEndpoint,
			Handle:  h.signIn,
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
			Handle:  h.showChallenge,
			Off:     h.signatures == nil,
			ZH:      "签名请求的挑战值",
			EN:      "The challenge for signed requests",
			Out:     api.Challenge{},
		},
		{
			Pattern: "POST /v1/session/renew",
			Policy:  ownPages,
			Audit:   route.AuditSignIn,
			Class:   route.OtherEndpoint,
			Handle:  h.renew,
			Off:     h.sessions == nil,
			ZH:      "延长登录",
			EN:      "Renew the session",
			Token:   "session",
			Out:     api.SessionState{},
		},
		{
			Pattern: "POST /v1/session/end",
			Policy:  ownPages,
			Audit:   route.AuditSignIn,
			Class:   route.OtherEndpoint,
			Handle:  h.signOut,
			Off:     h.sessions == nil,
			ZH:      "退出登录",
			EN:      "Sign out",
			Token:   "session",
			Out:     api.SessionState{},
		},
		{
			Pattern:  "GET /v1/session/oidc",
			Policy:   ownPages,
			Audit:    route.AuditNone,
			Class:    route.OtherEndpoint,
			Handle:   h.inTurn(h.beginOIDC),
			Off:      h.oidc == nil,
			ZH:       "转到统一身份认证",
			EN:       "Begin signing in with OpenID Connect",
			URLQuery: "role",
		},
		{
			Pattern:         "GET /v1/session/oidc/callback",
			Policy:          ownPages,
			Audit:           route.AuditSignIn,
			Class:           route.OtherEndpoint,
			Handle:          h.inTurn(h.finishOIDC),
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
			Handle:  serveOpenAPI,
			ZH:      "本接口文档",
			EN:      "This description",
			Answer:  "application/json",
		},
	}
}
