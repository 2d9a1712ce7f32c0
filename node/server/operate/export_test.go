package operate

const MaxMemberBody = maxMemberBody
