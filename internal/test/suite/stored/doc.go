// Package stored tests the values that operators store, through the public API:
//
//   - Stored values, table aggregates and large rows give exact results.
//   - Functions may change their arguments in place.
//   - A user function may fail while the parts of a window are combined.
//   - Work stays linear, and caches within budget, when one key has more state than the cache holds. Work is counted in decoded values,
//     which covers every row that is loaded from Pebble.
package stored
