package bind

import (
	"cmp"
	"errors"
	"regexp"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/weirstream/weir/streamsql/internal/plan"
)

const namePattern = `([\pL_][\pL\d_$]*|"(?:[^"\x00]|"")+")`

var (
	databaseName  = regexp.MustCompile(`^[a-z][a-z0-9_]{0,29}$`)
	listedName    = regexp.MustCompile(namePattern)
	columnList    = regexp.MustCompile(`^\s*(?:` + namePattern + `\s*(?:,\s*` + namePattern + `\s*)*)?$`)
	qualifiedName = regexp.MustCompile(`^(?:` + namePattern + `\.)?` + namePattern + `$`)
)

// addDatabaseOptions adds the options database and table. Their errors omit the value, which may be a URL with a password.
func addDatabaseOptions(known setters, t *plan.DatabaseTable) {
	known["database"] = func(text string) error {
		if !databaseName.MatchString(text) {
			return errors.New("use up to 30 lower-case letters, digits and underscores, such as 'shop' for the URL in WEIR_DATABASE_SHOP")
		}
		t.Database = text
		return nil
	}
	known["table"] = func(text string) error {
		if parts := qualifiedName.FindStringSubmatch(text); parts != nil {
			t.Schema, t.Name = cmp.Or(identifier(parts[1]), "public"), identifier(parts[2])
		}
		if t.Name == "" || max(len(t.Schema), len(t.Name)) > maxNameBytes {
			return errors.New(`write it as 'orders', 'sales.orders' or 'sales."Open orders"', with names of up to 63 bytes`)
		}
		return nil
	}
}

func excludeOption(t *plan.Table) func(string) error {
	return func(text string) error {
		if !columnList.MatchString(text) {
			return errors.New(`list columns of the database's table, as in 'password, "Card number"'`)
		}
		t.Excluded = []string{}
		for _, name := range listedName.FindAllString(text, -1) {
			t.Excluded = append(t.Excluded, identifier(name))
		}
		return nil
	}
}

// claimDatabaseTable rejects incomplete options, and a second use of a table.
func (b *binder) claimDatabaseTable(t plan.DatabaseTable) error {
	key := "table " + t.Database + "." + t.String() // no topic has a space
	switch first, taken := b.claims[key]; {
	case t == plan.DatabaseTable{}:
		return nil
	case t.Database == "" || t.Name == "":
		return b.owner.At.Errorf("the options database and table belong together, as in database = 'shop', table = 'public.%s'", b.owner.Name)
	case taken:
		return b.owner.At.Errorf("table %s of database %s already belongs to %s, and only one table or view can use it; select from %[3]s, "+
			"or use another database table",
			t, t.Database, first.owner)
	}
	b.claims[key] = claim{rowsClaim, b.owner.Name}
	return nil
}

// addCapture checks a table that has a database, and adds it to those that the job captures.
func (b *binder) addCapture(t *plan.Table, options []*ast.Node) error {
	if t.Excluded != nil && !t.Captured.IsSet() {
		return t.At.Errorf("the option exclude applies to a table that is captured from a database; remove it, " +
			"or add the options database and table")
	}
	if err := b.claimDatabaseTable(t.Captured); err != nil || !t.Captured.IsSet() {
		return err
	}
	for _, n := range options {
		if o := n.GetDefElem(); slices.Contains([]string{"format", "key_format", "envelope", "decimals"}, o.Defname) {
			return b.fail(o, "the job writes the topic of a captured table itself, as JSON; remove the option %s", o.Defname)
		}
	}
	if t.PrimaryKey == nil {
		return t.At.Errorf("table %s needs the PRIMARY KEY of %s, because its rows can change; if the database's table has no primary key, "+
			"copy it to a topic with weir-relay instead",
			t.Owner.Name, t.Captured)
	}
	for i := range t.Columns { // the records from before a column was added lack it, until the capture has copied their rows again
		t.Columns[i].MayBeMissing = i != t.TimeColumn && !slices.Contains(t.PrimaryKey, i)
	}
	b.job.Captured = append(b.job.Captured, t)
	return nil
}
