// Package trips tests a saga on Kafka and PostgreSQL through generated releases and histories.
package trips
