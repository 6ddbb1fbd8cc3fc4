package flow

// CorrelationHeader is the header of the id by which users follow a record
// through all that it leads to.
const CorrelationHeader = "correlation-id"
