package value

// A FieldReader converts the valid JSON of a field to the value of a column. It must not keep its strings.
type FieldReader func(column int, name, json string) (Value, error)

// fieldWith reads the value of the field whose name is at start.
func (s *scanner) fieldWith(read FieldReader, column, start int) (Value, error) {
	s.at = start
	name, text := s.unescape(s.label()), s.skip(1)
	if s.err != nil {
		return Value{}, s.err
	}
	return read(column, name, text)
}

// FromJSON converts one JSON value as a Decoder does. The result does not refer to json.
func FromJSON(t Type, json string) (Value, error) {
	s := scanner{src: json}
	v, err := s.typed(&t)
	if s.err != nil {
		return Value{}, s.err
	}
	return v, err
}
