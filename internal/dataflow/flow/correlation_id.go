package flow

// CorrelationHeader is the header for the correlation ID, which links a record to all results derived from it.
const CorrelationHeader = "correlation-id"
