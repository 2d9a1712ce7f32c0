package verdict

// The codes of step 5, grant.
var (
	TypeNameMismatch = defineCode(
		"type-name-mismatch",
		Passed,
		"证照上的名称属于全国目录中的另一类证照",
		"The name on the credential belongs to a different credential type in the national catalogue.",
		Advice{
			"请以核验结果中的证照类型为准，不要按证照上的名称采信。",
			"Rely on the credential type shown in this result, not on the name on the credential.",
		},
	).addDefaultFinding(StepGrant)
)
