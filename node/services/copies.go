package services

import (
	"context"

	"github.com/hutong-project/hutong/trust/ask"
)

// A copyChecker accepts no file until copies can be judged.
type copyChecker struct{}

func newCopyChecker(*Config) copyChecker { return copyChecker{} }

func (copyChecker) check(context.Context, *ask.Question, []byte) error { return errCopy }
