package draw

// An Omission describes something that is missing from a page, is shown differently than the file
// intends, or is shown without having been checked. It contains no text from the file.
type Omission struct {
	Code string `json:"code"` // stable
	ZH   string `json:"zh"`
	EN   string `json:"en"`
}

var (
	omissionUnsignedPart = Omission{
		"unsigned-part",
		"文件中有签发机关未签名的内容，未予显示。",
		"The file has content that the issuer did not sign. It is not shown.",
	}
	omissionMissingPart = Omission{"missing-part", "本页引用的模板、注释或图形缺失、未签名或无法读取。",
		"A template, annotation or figure of this page is missing, unsigned or unreadable."}
	omissionSealNotPassed = Omission{
		"seal-not-passed",
		"有印章未通过检查或无法检查，未予显示。",
		"A seal failed the checks or could not be checked. It is not shown.",
	}
	omissionSealMakerNotChecked = Omission{
		"seal-maker-not-checked",
		"印章已显示，但未检查其制章者。任何人都可以制作任意图案的印章。",
		"The seal is shown, but its maker was not checked. Anybody can make a seal with any picture.",
	}
	omissionLaterSignature = Omission{"later-signature", "文件中有签发之后另加的签章或签名，不能认定为签发机关所加，未予显示。",
		"The file has a later seal or signature that does not count as the issuer's. It is not shown."}
	omissionSealPicture = Omission{"seal-picture", "有印章的图像无法读取。", "The picture of a seal cannot be read."}
	omissionImage       = Omission{"image", "有图像缺失、未签名或无法读取。", "An image is missing, unsigned or unreadable."}
	omissionImageEffect = Omission{
		"image-effect",
		"有图像的蒙版或边框未予显示。",
		"The mask or border of an image is not shown.",
	}
	omissionFont = Omission{
		"font",
		"内嵌字体无法读取或缺字，有文字改用其他字体显示，可能与原件不同。",
		"An embedded font is unreadable or incomplete. Some text uses a substitute font and may differ from the original.",
	}
	omissionPrivateChar = Omission{"private-character", "有字符没有通用字形，以方框和编码表示。",
		"A character has no standard glyph. It is shown as a box containing its code."}
	omissionMisplaced = Omission{
		"misplaced",
		"有文字或图像超出页面或自身边界，或没有大小，显示可能与原件不同。",
		"Text or an image lies outside the page or its own boundary, or has no size. It may differ from the original.",
	}
	omissionColor = Omission{
		"color",
		"有渐变、底纹或颜色被简化或略去。",
		"A gradient, pattern or colour is simplified or left out.",
	}
	omissionBrokenPath    = Omission{"path", "有线条无法完整读取。", "A part of a line or shape cannot be read."}
	omissionTextClip      = Omission{"clip", "有以文字为形状的裁剪未予应用。", "A text-shaped clipping path is not applied."}
	omissionUnknownObject = Omission{
		"object",
		"本页有未知类型的对象，未予显示。",
		"The page has an object of an unknown kind. It is not shown.",
	}
)

// AllOmissions returns every omission that a page can have.
func AllOmissions() []Omission {
	return []Omission{
		omissionUnsignedPart,
		omissionMissingPart,
		omissionSealNotPassed,
		omissionSealMakerNotChecked,
		omissionLaterSignature,
		omissionSealPicture,
		omissionImage,
		omissionImageEffect,
		omissionFont,
		omissionPrivateChar,
		omissionMisplaced,
		omissionColor,
		omissionBrokenPath,
		omissionTextClip,
		omissionUnknownObject,
	}
}
