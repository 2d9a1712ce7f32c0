package phone

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strconv"

	"github.com/hutong-project/hutong/node/server/console"
)

// A RoleConsole is a page of a node's console that the visitor can open in a particular role by
// following a single link.
//
// All ports of a host share their cookies. A session at the node's own address would therefore
// replace the clerk's, and be sent to every other server on localhost. So a reverse proxy serves
// each role console below the secret path, and restricts the cookie to that role console.
type RoleConsole struct {
	Name        string // the link is NAME/enter
	NodeURL     string // base URL, plain HTTP
	Page        string // relative to console.Path; "" is the check page
	Token       string // signs the visitor in, unless it is empty; the browser never receives it
	GuideScript string // added to the page to play a scene; may be empty
}

// The values of RoleConsole.GuideScript.
const (
	SpecimenGuide = "guide-specimen.js" // for Open
	HotelGuide    = "guide-hotel.js"    // for Open
	FilesGuide    = "guide-files.js"    // for OpenFiles
)

// A consoleProxy serves one RoleConsole.
type consoleProxy struct {
	RoleConsole
	nodeURL    *url.URL
	pathPrefix string // the console's path in the browser, without a trailing slash
}

// mount adds the console to mux, below secretPath.
func (c RoleConsole) mount(mux *http.ServeMux, secretPath string) error {
	nodeURL, err := url.Parse(c.NodeURL)
	if err != nil {
		return err
	}

	p := consoleProxy{RoleConsole: c, nodeURL: nodeURL, pathPrefix: secretPath + "/" + c.Name}
	mux.Handle(p.pathPrefix+"/", p.newHandler(p.rewriteForNode, p.restrictCookies))
	if c.Token == "" {
		mux.Handle("GET "+p.pathPrefix+"/enter", http.RedirectHandler(p.pagePath(), http.StatusSeeOther))
	} else {
		mux.Handle("GET "+p.pathPrefix+"/enter", p.newHandler(p.rewriteAsSignIn, p.redirectToPage))
	}

	if c.GuideScript != "" {
		pattern := "GET " + p.pagePath()
		if c.Page == "" {
			pattern += "{$}" // match the page only, not the files below it
		}

		mux.Handle(pattern, p.newHandler(p.rewriteForWholePage, p.injectGuideScript))
	}

	return nil
}

func (p consoleProxy) pagePath() string { return p.pathPrefix + console.Path + p.Page }

func (p consoleProxy) newHandler(rewrite func(*httputil.ProxyRequest), modify func(*http.Response) error) http.Handler {
	return http.StripPrefix(p.pathPrefix, &httputil.ReverseProxy{
		Rewrite:        rewrite,
		ModifyResponse: modify,
		// The default would print on the demo's terminal whenever the browser cancels a request.
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, err.Error(), http.StatusBadGateway)
		},
	})
}

// rewriteForNode keeps the browser's Host and Sec-Fetch-Site, which the node uses to refuse a
// session to another site or a rebound DNS name.
func (p consoleProxy) rewriteForNode(r *httputil.ProxyRequest) {
	r.SetURL(p.nodeURL)
	r.Out.Host = r.In.Host
}

// rewriteAsSignIn sends the same request as the console's sign-in form.
func (p consoleProxy) rewriteAsSignIn(r *httputil.ProxyRequest) {
	p.rewriteForNode(r)
	r.Out.Method = http.MethodPost
	r.Out.URL.Path = "/v1/session"
	r.Out.Header.Set("Authorization", "Bearer "+p.Token)
}

func (p consoleProxy) redirectToPage(response *http.Response) error {
	if response.StatusCode == http.StatusOK {
		response.StatusCode = http.StatusSeeOther
		response.Header.Set("Location", p.pagePath())
	}

	return p.restrictCookies(response)
}

func (p consoleProxy) restrictCookies(response *http.Response) error {
	cookies := response.Cookies()
	response.Header.Del("Set-Cookie")
	for _, cookie := range cookies {
		cookie.Path = p.pathPrefix
		response.Header.Add("Set-Cookie", cookie.String())
	}

	return nil
}

// rewriteForWholePage drops the headers that would get a compressed or partial page, which
// injectGuideScript cannot edit.
func (p consoleProxy) rewriteForWholePage(r *httputil.ProxyRequest) {
	p.rewriteForNode(r)
	clear(r.Out.Header)
}

func (p consoleProxy) injectGuideScript(response *http.Response) error {
	defer response.Body.Close()

	page, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}

	guide := `<link rel="stylesheet" href="../../demo.css">` +
		`<script type="module" src="../../` + p.GuideScript + `"></script>`
	page = bytes.Replace(page, []byte("</head>"), []byte(guide+"</head>"), 1)
	response.Body = io.NopCloser(bytes.NewReader(page))
	response.Header.Set("Content-Length", strconv.Itoa(len(page)))
	return nil
}
