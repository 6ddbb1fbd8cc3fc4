package registry

import (
	"encoding/binary"
	"encoding/json/jsontext"
	"fmt"
	"math"
	"slices"
)

// newAvroConverter writes JSON directly from the payload. BenchmarkAsJSON compares that with decoding into an any first.
func newAvroConverter(w resolvedSchema) (converter, error) { return newResolvingAvroConverter(w, nil) }

func newResolvingAvroConverter(w resolvedSchema, latest latestRecords) (converter, error) {
	schema, err := parseAvro(w)
	if err != nil {
		return nil, err
	}
	root := typeGraph(schema)
	if root.kind == "bytes" { // Confluent's serializers omit the length of top-level bytes
		write := avroBytesWriter(root)
		return func(c *conversion) { write(c, c.read(int64(len(c.in)))) }, nil
	}
	return newAvroConverters(latest).of(root), nil
}

// avroConverters builds the converters of one schema.
type avroConverters struct {
	records map[*avroType]converter // so far, so that recursive schemas terminate
	latest  latestRecords
}

func newAvroConverters(latest latestRecords) avroConverters {
	return avroConverters{map[*avroType]converter{}, latest}
}

func (known avroConverters) of(t *avroType) converter {
	switch t.kind {
	case "record":
		return known.record(t)
	case "array":
		return avroBlocks('[', known.of(t.element), ']')
	case "map":
		value := known.of(t.element)
		return avroBlocks('{', func(c *conversion) {
			c.writeString(c.readBytes())
			c.writeByte(':')
			value(c)
		}, '}')
	case "union":
		var branches []converter
		for _, branch := range t.branches {
			branches = append(branches, known.of(branch))
		}
		return avroChoice(t.kind, branches)
	}
	return avroScalar(t)
}

func (known avroConverters) record(t *avroType) converter {
	if known.records[t] != nil {
		return known.records[t]
	}
	if t.name == variableScaleDecimal && len(t.fields) == 2 && t.fields[0].of.kind == "int" && t.fields[1].of.kind == "bytes" {
		return func(c *conversion) {
			scale := c.readLong()
			c.writeDecimal(c.readBytes(), scale)
		}
	}
	var names, labels []string
	var fields []converter
	known.records[t] = func(c *conversion) {
		if !c.open('{') {
			return
		}
		for i, field := range fields {
			c.write(labels[i])
			field(c)
			if !c.ok() {
				c.failedIn(names[i])
				return
			}
			c.writeByte(',')
		}
		c.close('}')
	}
	add := func(name string, convert converter) {
		names, labels, fields = append(names, name), append(labels, quoteName(name)+":"), append(fields, convert)
	}
	for _, f := range t.fields {
		add(f.Name, known.of(f.of))
	}
	for _, f := range known.latest.addedTo(t) {
		if i := slices.Index(names, f.from); i >= 0 {
			fields[i] = alsoAs(f.Name, fields[i])
		} else {
			add(f.Name, avroDefault(f.avroField))
		}
	}
	return known.records[t]
}

func avroBlocks(opening byte, element converter, closing byte) converter {
	return func(c *conversion) {
		if !c.open(opening) {
			return
		}
		for count := c.readBlockCount(); count > 0 && c.ok(); count = c.readBlockCount() {
			for ; count > 0 && c.ok(); count-- {
				element(c)
				c.writeByte(',')
			}
		}
		c.close(closing)
	}
}

// avroChoice converts a union or an enum, which both start with an index.
func avroChoice(kind string, choices []converter) converter {
	return func(c *conversion) {
		if i := c.readLong(); i >= 0 && i < int64(len(choices)) {
			choices[i](c)
		} else {
			c.failf("invalid %s index %d in the Avro payload", kind, i)
		}
	}
}

func avroScalar(t *avroType) converter {
	switch t.kind {
	case "null":
		return constantJSON("null")
	case "boolean":
		return convertAvroBoolean
	case "int", "long":
		return avroInteger(t)
	case "float":
		return func(c *conversion) { c.writeFloat(float64(math.Float32frombits(uint32(c.readLittleEndian(4)))), 32) }
	case "double":
		return func(c *conversion) { c.writeFloat(math.Float64frombits(c.readLittleEndian(8)), 64) }
	case "string":
		return func(c *conversion) { c.writeString(c.readBytes()) }
	case "bytes":
		write := avroBytesWriter(t)
		return func(c *conversion) { write(c, c.readBytes()) }
	case "fixed":
		write := avroBytesWriter(t)
		return func(c *conversion) {
			if data := c.read(int64(t.node.Size)); c.ok() {
				write(c, data)
			}
		}
	case "enum":
		var symbols []converter
		for _, symbol := range t.node.Symbols {
			symbols = append(symbols, constantJSON(quoteName(symbol)))
		}
		return avroChoice(t.kind, symbols)
	}
	return func(c *conversion) { c.failf("the schema does not define the type %s", t.kind) }
}

func constantJSON(text string) converter { return func(c *conversion) { c.write(text) } }

func quoteName(name string) string {
	quoted, _ := jsontext.AppendQuote(nil, name) // names come from JSON, so they are valid UTF-8
	return string(quoted)
}

func convertAvroBoolean(c *conversion) {
	switch b := c.readLittleEndian(1); b {
	case 0:
		c.write("false")
	case 1:
		c.write("true")
	default:
		c.failf("invalid boolean %d in the Avro payload", b)
	}
}

func avroInteger(t *avroType) converter {
	connectName, _ := t.node.Props["connect.name"].(string)
	write := connectTimeWriter(connectName)
	if write == nil {
		write = timeWriters[t.logical]
	}
	if write == nil {
		write = (*conversion).writeInt
	}
	isInt := t.kind == "int"
	return func(c *conversion) {
		n := c.readLong()
		if isInt && n != int64(int32(n)) {
			c.failf("%d overflows an Avro int", n)
		}
		write(c, n)
	}
}

// avroBytesWriter returns the writer for a bytes or fixed type. The parser has checked the size of a uuid and a duration.
func avroBytesWriter(t *avroType) bytesWriter {
	switch {
	case t.logical == "decimal":
		return decimalWriter(t.node.Scale)
	case t.unknown == unusableDecimal: // Kafka Connect allows a negative scale, but Avro does not
		return connectDecimalWriter(t.node.Props)
	case t.logical == "big-decimal":
		return writeAvroBigDecimal
	case t.logical == "duration":
		return writeAvroDuration
	case t.logical == "uuid":
		return func(c *conversion, id []byte) {
			c.out = fmt.Appendf(c.out, `"%x-%x-%x-%x-%x"`, id[:4], id[4:6], id[6:8], id[8:10], id[10:])
		}
	}
	return (*conversion).writeBase64
}

func writeAvroBigDecimal(c *conversion, data []byte) {
	rest := c.in
	c.in = data
	unscaled := c.readBytes()
	c.writeDecimal(unscaled, c.readLong())
	if len(c.in) > 0 {
		c.failf("%d unexpected bytes after the scale of a big-decimal", len(c.in))
	}
	c.in = rest
}

func writeAvroDuration(c *conversion, data []byte) {
	part := func(i int) int64 { return int64(binary.LittleEndian.Uint32(data[4*i:])) }
	months, days, millis := part(0), part(1), part(2)
	c.out = fmt.Appendf(c.out, `"P%dM%dDT%d`, months, days, millis/1000)
	c.writeFraction(millis % 1000 * 1e6)
	c.write(`S"`)
}

func (c *conversion) readLong() int64 {
	n, size := binary.Varint(c.in)
	if size <= 0 {
		c.failf("truncated or invalid integer in the Avro payload")
		return 0
	}
	c.in = c.in[size:]
	return n
}

func (c *conversion) readBlockCount() uint64 {
	count := c.readLong()
	if count < 0 {
		c.readLong() // the block's size in bytes
		return uint64(-count)
	}
	return uint64(count)
}

func (c *conversion) readBytes() []byte { return c.read(c.readLong()) }

func (c *conversion) readLittleEndian(size int64) uint64 {
	var padded [8]byte
	copy(padded[:], c.read(size))
	return binary.LittleEndian.Uint64(padded[:])
}

func (c *conversion) read(n int64) []byte {
	if n < 0 || n > int64(len(c.in)) {
		c.failf("a value has length %d, but %d bytes of the payload remain; "+
			"the record is corrupt, or was not written with the schema that its ID names", n, len(c.in))
		return nil
	}
	data := c.in[:n]
	c.in = c.in[n:]
	return data
}
