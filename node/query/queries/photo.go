package queries

import (
	"encoding/base64"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/photo"
	"github.com/hutong-project/hutong/trust/query"
)

// photoWork bounds decoding, because a small progressive JPEG can have thousands of scans.
const photoWork = budget.Second / 4

// limitPhotos removes all photos from licences except the first, so that an answer costs one
// decoding. If the first is too large or unreadable, it removes that too and marks its licence.
// Both ends call it: the home does not rely on its resolver, nor the requester on the home.
func limitPhotos(licences []query.Shown) {
	seen := false
	for i := range licences {
		l := &licences[i]
		text := l.Fields[query.PhotoField]
		delete(l.Fields, query.PhotoField)
		if text == "" || seen {
			continue
		}

		seen = true
		file, ok := readPhoto(text)
		l.PhotoOmitted = !ok
		if ok {
			l.Fields[query.PhotoField] = base64.StdEncoding.EncodeToString(file) // without line breaks
		}
	}
}

// readPhoto decodes base64, and reports whether it is a photo within the limits.
func readPhoto(text string) (file []byte, ok bool) {
	if len(text) > 2*query.MaxPhotoBytes { // leaves room for line breaks
		return nil, false
	}

	file, err := base64.StdEncoding.DecodeString(text)
	if err != nil || len(file) > query.MaxPhotoBytes {
		return nil, false
	}

	return file, photo.CanDecode(file, query.MaxPhotoPixels, budget.New(photoWork, nil))
}
