// Package rollout tests deployments with real processes on a real broker: under streamrun run, and in the order of a StatefulSet.
package rollout
