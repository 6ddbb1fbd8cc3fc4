package debezium

import (
	"math/big"

	"github.com/weirstream/weir/internal/debezium"
)

// Decimal returns the value of a decimal column that Debezium has written with decimal.handling.mode=precise, its default. unscaled
// is the column, decoded into a []byte field, and scale is its number of fractional digits. The result is nil for NULL.
//
// If the column's type has no scale, Debezium writes an object with the fields scale and value instead.
//
// The bytes do not show that a migration has changed the scale. If the events have schemas, give the field the type *big.Rat or
// json.Number instead, for which [Table] applies the scale of each event.
func Decimal(unscaled []byte, scale int16) *big.Rat { return debezium.Decimal(unscaled, scale) }
