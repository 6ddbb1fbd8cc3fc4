// Package deployments tests backfills, deployments and rollbacks on the embedded broker, in simulated time. Package sim has the generated
// cases.
package deployments
