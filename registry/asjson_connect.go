package registry

import (
	"fmt"
	"strconv"

	"github.com/weirstream/weir/internal/data/connecttype"
)

// variableScaleDecimal names Debezium's struct of a scale and an unscaled value, for columns whose type has no scale.
const variableScaleDecimal = connecttype.VariableDecimal

// A bytesWriter writes the value for which bytes stand.
type bytesWriter func(c *conversion, data []byte)

func decimalWriter(scale int) bytesWriter {
	return func(c *conversion, unscaled []byte) { c.writeDecimal(unscaled, int64(scale)) }
}

// connectDecimalWriter takes the scale from the attributes of an Avro or JSON schema. Without a scale, values are errors, because
// their base64 could be mistaken for a number.
func connectDecimalWriter(attributes map[string]any) bytesWriter {
	parameters, _ := attributes["connect.parameters"].(map[string]any)
	scale, err := strconv.Atoi(fmt.Sprint(parameters["scale"]))
	if err != nil {
		return func(c *conversion, _ []byte) {
			c.failf("the writer's decimal has no valid scale; correct the producer's schema")
		}
	}
	return decimalWriter(scale)
}
