// Package lanes tests running jobs and their tools while records of an ordered repartition topic wait for a slower writer.
package lanes
