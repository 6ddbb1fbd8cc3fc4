// Package registry provides [Avro], [JSON] and [Protobuf] serdes for Confluent-compatible schema registries, including
// Apicurio, Karapace and Redpanda. They interoperate with Confluent's Java serializers. [AsJSON] reads any of these formats
// without a Go type.
//
// Schemas are registered or checked at startup, before any record is processed. An incompatible schema prevents
// startup, and the error names the field. Afterwards, the registry is contacted only for unknown schema IDs. While it
// is unavailable, the affected records are retried, regardless of the error policy.
//
// Use these serdes for input and output topics. State stores and internal topics have their own serdes (see
// Topology.Use) and never need the registry.
package registry
