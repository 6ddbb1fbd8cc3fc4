// Package combining tests partial aggregates: when a repartition sends them, what happens if they fail, and how later releases read them.
package combining
