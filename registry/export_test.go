package registry

// InferJSON and LegacyJSONSchema let tests derive schemas from types that are built at run time.
var InferJSON, LegacyJSONSchema = inferJSON, legacyJSONSchema
