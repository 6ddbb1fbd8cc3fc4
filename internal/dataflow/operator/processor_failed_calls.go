package operator

// readError returns the error that the user function met in reading a store or a global table, or nil.
func (op *processor) readError() error {
	if op.Pieces != nil && op.Broken() != nil {
		return op.Broken()
	}
	if err := op.user.Shared.readError(); err != nil {
		return err
	}
	return op.user.Call.globalErr
}

// usageError returns the first invalid operation that the user function performed, or nil.
func (op *processor) usageError() error {
	if op.user.Call.err != nil {
		return op.user.Call.err
	}
	if op.Pieces != nil && op.Refused() != nil {
		return op.Refused()
	}
	return op.user.Shared.usageError()
}

func (op *processor) rollBack() {
	op.user.Call.reset()
	op.user.Call.err, op.user.Call.rest = nil, nil
	op.typed.discard()
	if op.Pieces != nil {
		op.Revoke()
	}
	op.user.Shared.rollBack()
}
