// The integration tier runs all tests of this package under the race detector.
//
//weir:race

package coalesce
