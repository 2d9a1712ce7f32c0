package validate

import (
	"encoding/base64"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/photo"
	"github.com/hutong-project/hutong/trust/query"
)

// maxPhotoWork limits the work spent on decoding a photo, because a small progressive JPEG can have
// thousands of scans.
const maxPhotoWork = budget.Second / 4

// LimitPhotos removes all photos except the first from licences, so that only one photo is decoded
// per answer. If the first photo is too large or unreadable, it is removed too and its licence is
// marked. Both ends call LimitPhotos, because the home province does not rely on its resolver, and
// the requester does not rely on the home province.
func LimitPhotos(licences []query.DisclosedLicence) {
	sawPhoto := false
	for i := range licences {
		licence := &licences[i]
		photoBase64 := licence.Fields[query.PhotoField]
		delete(licence.Fields, query.PhotoField)
		if photoBase64 == "" || sawPhoto {
			continue
		}

		sawPhoto = true
		file, ok := decodePhoto(photoBase64)
		licence.PhotoOmitted = !ok
		if ok {
			licence.Fields[query.PhotoField] = base64.StdEncoding.EncodeToString(file) // without line breaks
		}
	}
}

// decodePhoto decodes base64 text and reports whether the result is a photo within the limits.
func decodePhoto(text string) (file []byte, ok bool) {
	if len(text) > 2*query.MaxPhotoBytes { // leaves room for line breaks
		return nil, false
	}

	file, err := base64.StdEncoding.DecodeString(text)
	if err != nil || len(file) > query.MaxPhotoBytes {
		return nil, false
	}

	return file, photo.CanDecode(file, query.MaxPhotoPixels, budget.New(maxPhotoWork, nil))
}
