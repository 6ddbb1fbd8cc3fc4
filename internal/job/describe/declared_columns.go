package describe

import (
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/data/fields"
)

// Columns describes the values of a topic whose serde declares them: JSON objects in which every field may be null.
type Columns struct {
	Shape *Shape   `json:"shape"`
	Key   []string `json:"key,omitempty"`  // the primary key, in order
	Time  string   `json:"time,omitempty"` // holds the event time

	// Zoneless holds the layout of each time column that has no zone.
	Zoneless map[string]string `json:"zoneless,omitempty"`
}

// zonelessLayouts holds the layouts of Columns.Zoneless by tag option.
var zonelessLayouts = map[string]string{"date": "2006-01-02", "local": "2006-01-02T15:04:05.999999"}

// ColumnsOf returns the columns that a serde declares with a method Shape, or nil unless that returns a struct type.
func ColumnsOf(serde any) *Columns {
	declaring, ok := serde.(interface{ Shape() reflect.Type })
	if !ok {
		return nil
	}
	t := declaring.Shape()
	c := &Columns{Shape: ShapeOf(t, "json"), Zoneless: map[string]string{}}
	if c.Shape == nil || c.Shape.Kind != Object || t.Kind() != reflect.Struct {
		return nil
	}
	key := map[int][]string{}
	for _, f := range fields.JSON(t).Distinct() {
		for option := range strings.SplitSeq(f.Tag.Get("weir"), ",") {
			name, value, _ := strings.Cut(option, "=")
			if position, err := strconv.Atoi(value); name == "key" && err == nil {
				key[position] = append(key[position], f.Encoded)
			} else if option == "time" {
				c.Time = f.Encoded
			} else if layout := zonelessLayouts[option]; layout != "" {
				c.Zoneless[f.Encoded] = layout
			}
		}
	}
	for _, position := range slices.Sorted(maps.Keys(key)) {
		c.Key = append(c.Key, key[position]...)
	}
	return c
}

// Names lists the columns in order.
func (c *Columns) Names() (names []string) {
	for _, f := range c.Shape.Fields {
		names = append(names, f.Name)
	}
	return names
}

// String lists the columns, the key and the time.
func (c *Columns) String() string {
	text := strings.Join(c.Names(), ", ")
	if len(c.Key) > 0 {
		text += "; key " + strings.Join(c.Key, ", ")
	}
	if c.Time != "" {
		text += "; event time " + c.Time
	}
	return text
}
