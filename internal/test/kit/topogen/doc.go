// Package topogen generates whole jobs from the operators of the DSL, with conditions that must not change their results.
// Package batch computes what each must write. The tests of this package run them in streamtest, and TestGenerated in package
// sim runs them on the unmodified engine.
//
//	WEIR_CASES=20000 go test ./internal/test/kit/topogen -run TestStreamtest -v
//	WEIR_CASES=20000 go test ./internal/test/suite/sim -run TestGenerated -timeout 0 -v
//
// Each seed builds its job around one pair of adjacent operators, so that consecutive seeds cover all pairs. A failing case
// is shrunk and printed as Go; add it to [Regressions] with the fix.
//
// A new operator needs an Op and a rule in package batch, a case in the builder, and parameters in randomNode.
package topogen
