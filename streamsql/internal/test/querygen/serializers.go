package querygen

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/weirstream/weir/streamsql/internal/test/pgoracle"
)

// serialized converts a JSON object to a format. It derives the schema from the value, so the schema of a topic keeps evolving.
func serialized(format, json string) string {
	switch format {
	case "avro":
		schema, data := toAvro("row", json)
		return pgoracle.SchemaPrefix(sr.TypeAvro, schema) + string(data)
	case "protobuf":
		schema, data := toProtobuf("Row", json)
		return pgoracle.SchemaPrefix(sr.TypeProtobuf, `syntax = "proto3";`+schema) + "\x00" + string(data)
	case "json_schema":
		return pgoracle.SchemaPrefix(sr.TypeJSON, `{"type":"object"}`) + json
	}
	return json
}

func unquoted(json string) string {
	if json[0] == '"' {
		return unmarshal[string](json)
	}
	return json
}

func toAvro(name, json string) (schema string, data []byte) {
	if n, err := strconv.ParseInt(json, 10, 64); err == nil {
		return `"long"`, binary.AppendVarint(nil, n)
	}
	switch {
	case json == "null":
		return `["null","string"]`, []byte{0}
	case json == "true", json == "false":
		return `"boolean"`, []byte{byte(protowire.EncodeBool(json == "true"))}
	case name == string(date):
		return `{"type":"int","logicalType":"date"}`, binary.AppendVarint(nil, daysOf(json))
	case name == string(numeric) && json[0] != '"':
		whole, fraction, _ := strings.Cut(json, ".")
		return fmt.Sprintf(`{"type":"fixed","name":"n","size":8,"logicalType":"decimal","precision":18,"scale":%d}`, len(fraction)),
			binary.BigEndian.AppendUint64(nil, uint64(must(strconv.ParseInt(whole+fraction, 10, 64))))
	case json[0] != '{':
		s := unquoted(json)
		return `"string"`, append(binary.AppendVarint(nil, int64(len(s))), s...)
	}
	var declared []string
	fields := unmarshal[object](json)
	for _, field := range slices.Sorted(maps.Keys(fields)) {
		schema, encoded := toAvro(field, string(fields[field]))
		declared, data = append(declared, fmt.Sprintf(`{"name":%q,"type":%s}`, field, schema)), append(data, encoded...)
	}
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(declared, ",")), data
}

func toProtobuf(name, json string) (schema string, data []byte) {
	fields := unmarshal[object](json)
	for i, field := range slices.Sorted(maps.Keys(fields)) {
		v, number, fieldType := string(fields[field]), protowire.Number(i+1), "string"
		switch n, err := strconv.ParseInt(v, 10, 64); {
		case v == "null":
		case err == nil:
			fieldType = "int64"
			data = protowire.AppendVarint(protowire.AppendTag(data, number, protowire.VarintType), uint64(n))
		case v[0] == '{':
			fieldType = strings.ToUpper(field)
			nested, encoded := toProtobuf(fieldType, v)
			schema += nested
			data = protowire.AppendBytes(protowire.AppendTag(data, number, protowire.BytesType), encoded)
		default:
			data = protowire.AppendString(protowire.AppendTag(data, number, protowire.BytesType), unquoted(v))
		}
		schema += fmt.Sprintf("optional %s %s = %d;", fieldType, field, number)
	}
	return "message " + name + " {" + schema + "}", data
}
