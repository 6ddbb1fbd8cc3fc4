// Package upgrade tests topology changes and Weir version upgrades on existing state, as described in
// docs/operations/upgrading.md.
package upgrade
