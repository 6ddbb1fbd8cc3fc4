package registry_test

import (
	"fmt"
	"math/big"
	"math/rand/v2"
	"strings"
	"time"
)

// An avroCase is a writer's type, a reader's type that can hold all its values, and a source of random values.
type avroCase struct {
	writer, reader string
	value          func() (goValue any, forPeer [2]any)
}

type avroGenerator struct {
	*rand.Rand
	names   int
	defined []avroCase // references to the named types so far
}

func pick[T any](rng *rand.Rand, options ...T) T { return options[rng.IntN(len(options))] }

func randomText(rng *rand.Rand) string {
	var text strings.Builder
	for range rng.IntN(5) {
		text.WriteString(pick(rng, "a", "Z", " ", "ä", "\"", "\\", "\n", "<", "€", "😀"))
	}
	return text.String()
}

func logical(name string) string {
	kind := "long"
	if name == "date" || name == "time-millis" {
		kind = "int"
	}
	return fmt.Sprintf(`{"type":%q,"logicalType":%q}`, kind, name)
}

func plainCase(writer, reader, kind string, value func() any) avroCase {
	return avroCase{writer, reader, func() (any, [2]any) {
		v := value()
		return v, [2]any{kind, v}
	}}
}

func (a *avroGenerator) newName() string {
	a.names++
	return fmt.Sprint(pick(a.Rand, "com.acme.", "org.other."), "T", a.names)
}

func (a *avroGenerator) any(depth int) avroCase {
	switch n := a.IntN(10); {
	case depth == 0 || n < 5:
		return a.leaf()
	case n == 5:
		return a.record(depth - 1)
	case n == 6 && len(a.defined) > 0:
		return pick(a.Rand, a.defined...)
	case n == 7:
		return a.collection(pick(a.Rand, "array", "map"), a.any(depth-1))
	}
	inner := a.any(depth - 1)
	if inner.writer[0] == '[' {
		return inner
	}
	return a.union(inner)
}

func (a *avroGenerator) leaf() avroCase {
	switch a.IntN(14) {
	case 0:
		return plainCase(`"boolean"`, `"boolean"`, "plain", func() any { return a.IntN(2) == 0 })
	case 1:
		return plainCase(`"int"`, pick(a.Rand, `"int"`, `"long"`), "plain", func() any { return int32(a.Uint32()) >> a.IntN(32) })
	case 2:
		return plainCase(`"long"`, `"long"`, "plain", func() any { return int64(a.Uint64()) >> a.IntN(64) })
	case 3:
		return plainCase(`"float"`, pick(a.Rand, `"float"`, `"double"`), "float", func() any { return float64(float32(a.NormFloat64())) })
	case 4:
		return plainCase(`"double"`, `"double"`, "float", func() any { return a.NormFloat64() * 1e9 })
	case 5:
		return plainCase(`"string"`, `"string"`, "plain", func() any { return randomText(a.Rand) })
	case 6:
		return plainCase(`"bytes"`, `"bytes"`, "bytes", func() any { return append([]byte{}, randomText(a.Rand)...) })
	case 7:
		enum := fmt.Sprintf(`{"type":"enum","name":%q,"symbols":`, a.newName())
		return plainCase(enum+`["A","B"]}`, enum+`["C","B","A"]}`, "plain", func() any { return pick(a.Rand, "A", "B") })
	case 8:
		text := `{"type":"string","logicalType":"uuid"}`
		return plainCase(text, text, "uuid", func() any { return fmt.Sprintf("%08x-0000-4000-8000-000000000000", a.Uint32()) })
	case 9:
		return a.clock()
	case 10, 11:
		return a.decimal()
	}
	return a.instant()
}

func (a *avroGenerator) instant() avroCase {
	all := []string{"date", "timestamp-millis", "timestamp-micros", "local-timestamp-millis", "local-timestamp-micros"}
	i := a.IntN(len(all))
	unit := []int64{86400e6, 1000, 1, 1000, 1}[i]
	return avroCase{logical(all[i]), logical(pick(a.Rand, all...)), func() (any, [2]any) {
		micros := (a.Int64N(1<<53) - 1<<51) / unit * unit
		return time.UnixMicro(micros).UTC(), [2]any{strings.TrimSuffix(strings.TrimSuffix(all[i], "-millis"), "-micros"), micros}
	}}
}

func (a *avroGenerator) clock() avroCase {
	all := []string{"time-millis", "time-micros"}
	i := a.IntN(len(all))
	unit := []int64{1000, 1}[i]
	return avroCase{logical(all[i]), logical(pick(a.Rand, all...)), func() (any, [2]any) {
		micros := a.Int64N(86400e6) / unit * unit
		return time.Duration(micros) * time.Microsecond, [2]any{"time", micros}
	}}
}

func (a *avroGenerator) decimal() avroCase {
	schema := func(scale int) string {
		storage := pick(a.Rand, `"bytes"`, fmt.Sprintf(`"fixed","name":%q,"size":16`, a.newName()))
		return fmt.Sprintf(`{"type":%s,"logicalType":"decimal","precision":%d,"scale":%d}`, storage, 20+a.IntN(9), scale)
	}
	scale := a.IntN(10)
	return avroCase{schema(scale), schema(a.IntN(10)), func() (any, [2]any) {
		text := fmt.Sprintf("%de-%d", int64(a.Uint64())>>a.IntN(64), scale)
		v, _ := new(big.Rat).SetString(text)
		return v, [2]any{"decimal", text}
	}}
}

func (a *avroGenerator) union(of avroCase) avroCase {
	withNull := func(text string) string { return fmt.Sprintf(pick(a.Rand, `["null",%s]`, `[%s,"null"]`), text) }
	return avroCase{withNull(of.writer), withNull(of.reader), func() (any, [2]any) {
		if a.IntN(3) == 0 {
			return nil, [2]any{"plain", nil}
		}
		return of.value()
	}}
}

func (a *avroGenerator) collection(kind string, of avroCase) avroCase {
	format := map[string]string{"array": `{"type":"array","items":%s}`, "map": `{"type":"map","values":%s}`}[kind]
	return avroCase{fmt.Sprintf(format, of.writer), fmt.Sprintf(format, of.reader), func() (any, [2]any) {
		list, specs, members, memberSpecs := []any{}, []any{}, map[string]any{}, map[string]any{}
		for range a.IntN(3) {
			v, spec := of.value()
			key := randomText(a.Rand)
			list, specs, members[key], memberSpecs[key] = append(list, v), append(specs, spec), v, spec
		}
		if kind == "array" {
			return list, [2]any{kind, specs}
		}
		return members, [2]any{kind, memberSpecs}
	}}
}

func (a *avroGenerator) record(depth int) avroCase {
	var names []string
	var fields []avroCase
	for i := range 1 + a.IntN(6) {
		names, fields = append(names, fmt.Sprint("f", i)), append(fields, a.any(depth))
	}
	name := a.newName()
	c := recordOf(name, names, fields)
	a.defined = append(a.defined, avroCase{`"` + name + `"`, `"` + name + `"`, c.value})
	return c
}

func recordOf(name string, names []string, fields []avroCase) avroCase {
	var writer, reader []string
	for i, f := range fields {
		writer, reader = append(writer, field(names[i], f.writer)), append(reader, field(names[i], f.reader))
	}
	return avroCase{named(name, writer...), named(name, reader...), func() (any, [2]any) {
		values, specs := map[string]any{}, map[string]any{}
		for i, f := range fields {
			values[names[i]], specs[names[i]] = f.value()
		}
		return values, [2]any{"map", specs}
	}}
}

func field(name, schema string) string { return fmt.Sprintf(`{"name":%q,"type":%s}`, name, schema) }

func named(name string, fields ...string) string {
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(fields, ","))
}
