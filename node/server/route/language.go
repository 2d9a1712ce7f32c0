package route

import (
	"net/http"

	"github.com/hutong-project/hutong/node/base/i18n"
)

// Translate translates texts in place into the language of the request's Accept-Language header.
// The strings must belong to this response alone.
func Translate(w http.ResponseWriter, r *http.Request, texts ...*string) {
	w.Header().Set("Vary", "Accept-Language")
	language := i18n.FromAcceptLanguage(r.Header.Get("Accept-Language"))
	for _, text := range texts {
		*text = language.TranslateMessage(*text)
	}
}
