package reasons

import (
	"errors"
	"slices"
)

// permanentReasons cannot be fixed if the cause is in the user-data or image, which the instance keeps for life. A test makes sure that
// every reason is classified, and lists the recoverable ones.
var permanentReasons = []Reason{ConfigInvalid}

// launchError is an error caused by the instance's user-data or image.
type launchError struct{ error }

func (l launchError) Unwrap() error { return l.error }

// FromLaunch marks err as caused by the instance's user-data or image, which the store cannot correct. A nil err stays nil.
func FromLaunch(err error) error {
	if err == nil {
		return nil
	}
	return launchError{err}
}

// IsPermanent reports whether neither a retry nor a change in the store can fix err on this instance.
func IsPermanent(err error) bool {
	_, ok := errors.AsType[launchError](err)
	reason, _ := Of(err)
	return ok && slices.Contains(permanentReasons, reason)
}
