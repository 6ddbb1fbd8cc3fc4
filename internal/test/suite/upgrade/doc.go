// Package upgrade tests changes of a job and upgrades of Weir on existing state.
//
// The archives in testdata hold what each release of Weir has stored. They are never deleted or written again. TestMixedGroup also runs
// the last release, so command instance and the jobs that it imports may use only the public API of that release.
package upgrade
