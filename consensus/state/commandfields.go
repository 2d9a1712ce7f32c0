package state

import "github.com/hutong-project/hutong/trust"

// A timedCommand carries the proposer's time. Every command with a field Now must be one, because
// otherwise it would neither advance the registry's clock nor be checked for a jump of the leader's
// clock. TestCommandTime enforces this.
type timedCommand interface{ proposedAt() trust.Time }

func (c *AcceptNationalLists) proposedAt() trust.Time { return c.Now }
func (c *PublishTrustList) proposedAt() trust.Time    { return c.Now }
func (c *AppendBatches) proposedAt() trust.Time       { return c.Now }
func (c *PrepareHead) proposedAt() trust.Time         { return c.Now }
func (c *AcceptUpdate) proposedAt() trust.Time        { return c.Now }
func (c *StageLeaves) proposedAt() trust.Time         { return c.Now }
func (c *RecordEquivocation) proposedAt() trust.Time  { return c.Now }
func (c *AppendEvents) proposedAt() trust.Time        { return c.Now }
func (c *RecordProof) proposedAt() trust.Time         { return c.Now }
func (c *StartRecovery) proposedAt() trust.Time       { return c.Now }
func (c *FinishRecovery) proposedAt() trust.Time      { return c.Now }
func (c *AcknowledgeLoss) proposedAt() trust.Time     { return c.Now }
func (c *AddJoinToken) proposedAt() trust.Time        { return c.Now }
func (c *EnrollMember) proposedAt() trust.Time        { return c.Now }
func (c *RemoveMember) proposedAt() trust.Time        { return c.Now }
func (c *RegisterDataDir) proposedAt() trust.Time     { return c.Now }
func (c *SetReadOnly) proposedAt() trust.Time         { return c.Now }
func (c *ResetTime) proposedAt() trust.Time           { return c.Now }
func (c *MoveMember) proposedAt() trust.Time          { return c.Now }
func (c *OpenProposal) proposedAt() trust.Time        { return c.Now }
func (c *DecideProposal) proposedAt() trust.Time      { return c.Now }
func (c *RecordHeartbeat) proposedAt() trust.Time     { return c.Now }
func (c *ClaimTTLKey) proposedAt() trust.Time         { return c.Now }
func (c *IncrementCounters) proposedAt() trust.Time   { return c.Now }

// CommandTime returns the proposer's time in a command, or 0 if the command carries none.
func CommandTime(body any) trust.Time {
	if c, ok := body.(timedCommand); ok {
		return c.proposedAt()
	}

	return 0
}

// A verifiedCommand names the state against which the leader verified it; see checkBasis.
type verifiedCommand interface{ verificationBasis() VerificationBasis }

func (c *PublishTrustList) verificationBasis() VerificationBasis   { return c.Basis }
func (c *SignHead) verificationBasis() VerificationBasis           { return c.Basis }
func (c *AcceptUpdate) verificationBasis() VerificationBasis       { return c.Basis }
func (c *RecordEquivocation) verificationBasis() VerificationBasis { return c.Basis }
func (c *RecordProof) verificationBasis() VerificationBasis        { return c.Basis }

// A provinceCommand applies to one province; see withProvince.
type provinceCommand interface{ provinceCode() trust.Province }

func (c *RecordEquivocation) provinceCode() trust.Province { return c.Province }
func (c *RecordProof) provinceCode() trust.Province        { return c.Province }

// A memberCommand applies to one member of the cluster; see checkNotRemoved.
type memberCommand interface{ memberID() string }

func (c *RegisterDataDir) memberID() string { return c.ID }
func (c *SetReadOnly) memberID() string     { return c.ID }
func (c *MoveMember) memberID() string      { return c.ID }
