package rows

import (
	"fmt"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
)

// migrateRow converts the user values in a row.
func (c *Converter) migrateRow(k rowKey, value []byte) ([]byte, error) {
	if k.auxiliary && c.node.Rows.Wrapper == graph.GroupWrapper || c.node.Rows.Ranking != nil && k.variable == operator.FailedRows {
		// These rows are keyed by the hash of a table row's encoding, and the hash of the converted row is unknown.
		source, _, _ := c.restore.Plan.KeySource(c.node)
		if len(c.restore.Saved[c.restore.Plan.TopicOf(source)].Migrate) > 0 {
			return nil, fmt.Errorf("an aggregation could not apply an update of a table row, so the row's group has a failed change, "+
				"which cannot be converted with the values of %s"+remedy.List(
				"redrive the update's dead letter with streamrun dlq redrive, then take a new savepoint",
				"if it has no dead letter, update the table row so that the aggregation succeeds, then take a new savepoint",
			), source.Twin.Declared())
		}
	}
	if len(c.saved.Migrate)+len(c.erased) == 0 {
		return value, nil
	}
	return rewriteRow(c.node, k, value, c.migrate)
}

// migrate is the visitor that applies the migrations, and erases dropped fields.
func (c *Converter) migrate(v item) ([]byte, error) {
	for _, m := range c.saved.Migrate {
		if m.Part != v.of.Part || v.deleted {
			continue
		}
		value, err := callMigration(m, v.value)
		if err != nil {
			return nil, fmt.Errorf("the Migrate at %s failed: %w", m.Where, err)
		}
		return value, nil
	}
	codec, erases := c.erased[v.of.Part]
	if !erases || v.deleted {
		return v.value, nil
	}
	return eraseFields(codec, v.value)
}

func eraseFields(codec graph.RowCodec, stored []byte) ([]byte, error) {
	value, err := codec.Decode(stored)
	if err != nil {
		return nil, fmt.Errorf("cannot decode the value to erase its dropped fields: %w", err)
	}
	return codec.Encode(value)
}

// prepareErasure makes the converter leave out the data that this or an earlier release has dropped.
func (c *Converter) prepareErasure() (err error) {
	for _, variable := range c.saved.Erase.Variables {
		c.dropped[variable] = true
	}
	c.erased = map[string]graph.RowCodec{}
	for _, part := range c.saved.Erase.Parts {
		if c.erased[part], err = c.node.Rows.Value(part).Open(); err != nil {
			return err
		}
	}
	return nil
}

func callMigration(m graph.Migration, old []byte) (value []byte, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = flow.Recovered(p)
		}
	}()
	return m.Convert(old)
}
