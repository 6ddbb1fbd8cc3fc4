// Package upgrade tests topology changes and Weir version upgrades on existing state, as described in
// docs/operations/changing-a-job.md and CHANGELOG.md.
package upgrade
