package registry

// InferJSON and LegacyJSONSchema let tests derive schemas from types that are built at run time.
var InferJSON, LegacyJSONSchema = inferJSON, legacyJSONSchema

// BuiltinProtobuf lets tests compile schemas that import these files.
var BuiltinProtobuf = builtinProtobuf
