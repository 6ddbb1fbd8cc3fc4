// Package outages tests the metrics and queries of instances that process nothing. Package promcheck evaluates the shipped alerts on the
// same scrapes.
package outages
