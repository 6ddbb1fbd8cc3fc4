package database

import (
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/plan"
)

// A job computes with the collation C and the time zone UTC. The doubts here ask the server whether its own give the same results.

const defaultCollation = `"default"`

var (
	caseFunctions   = []string{"lower", "upper", "initcap", "~~*", "!~~*", "~*", "!~*"}
	regexpFunctions = []string{"~", "!~", "regexp_match[]", "regexp_replace", "substring"}
	ignoreCaseFlags = regexp.MustCompile(`^[gic]*i[gic]*$`)

	// classMembers has a character beyond ASCII for each class of a regular expression that a collation can extend.
	classMembers = [][2]string{{`\w`, "é"}, {`\s`, "\u2003"}, {`\d`, "\u0663"}}
)

// collation returns the collation that the database uses for the operation, or "" if that is certainly like C.
func (u columnUse) collation() string {
	switch {
	case u.IsCollated:
		return ""
	case u.Derivation != plan.NewText && u.column.Collation != "":
		return u.column.Collation
	case u.Derivation != plan.Unchanged, u.IsCast && u.column.postgresType().form != ordered:
		return defaultCollation
	}
	return ""
}

func (u columnUse) collationDoubt() *doubt {
	op, collation := operations[u.Op], u.collation()
	collated := func(text string) string { return "('" + text + "'::text COLLATE " + collation + ")" }
	compares := op == equality || op == order || isPattern(u.Op) || slices.Contains(citextFunctions, u.Op) || u.Op == "starts_with"
	isRegexp := slices.Contains(regexpFunctions, u.Op) && len(u.Constants) > 0
	d := &doubt{remedy: `write COLLATE "C" after the operand to keep the job's result, which needs no backfill, ` +
		"or compute the database's result in a column of its table"}
	switch {
	case collation == "":
		return nil
	case compares && collation != defaultCollation && !u.column.IsDeterministic:
		d.cause = "its collation takes different texts for equal, and the job does not"
	case op == order:
		d.cause, d.applies = "the job sorts by bytes, and its collation does not", "SELECT "+collated("a")+" < 'B'"
	case slices.Contains(caseFunctions, u.Op), isRegexp && slices.ContainsFunc(u.Constants[1:], ignoreCaseFlags.MatchString):
		d.cause, d.applies = "only ASCII letters have a case in the job", "SELECT upper("+collated("é")+") <> 'é'"
	case isRegexp:
		var tests []string
		for _, class := range classMembers {
			if strings.Contains(strings.ToLower(u.Constants[0]), class[0]) {
				tests = append(tests, collated(class[1])+` ~ E'\`+class[0]+`'`)
			}
		}
		if tests == nil {
			return nil
		}
		d.cause, d.applies = `\w, \s and \d match only ASCII characters in the job`, "SELECT "+strings.Join(tests, " OR ")
	default:
		return nil
	}
	return d
}

// zoneProperties has the condition for each property, on the offsets o that the session's zone has had in seconds.
var zoneProperties = []struct {
	use       expr.ZoneUse
	condition string
}{{expr.ZoneOffset, "bool_or(o <> 0)"}, {expr.ZoneMinutes, "bool_or(o % 3600 <> 0)"}, {expr.ZoneChanges, "min(o) <> max(o)"}}

// zoneFinding has a query that begins in 1980, because until the 1970s some zones that now equal UTC kept a local mean time.
func zoneFinding(t *plan.Table, use plan.ZoneUse, zone string) finding {
	var conditions []string
	for _, p := range zoneProperties {
		if use.Needs&p.use != 0 {
			conditions = append(conditions, p.condition)
		}
	}
	d := &doubt{applies: "SELECT " + strings.Join(conditions, " OR ") + ` FROM (SELECT extract(timezone FROM t)::int AS o
		FROM generate_series('1980-01-01', now() + INTERVAL '1 year', INTERVAL '1 month') t) offsets`}
	return finding{d, use.At.Errorf("%s %s in UTC, and can get another result than database %s, which has the time zone %s; "+
		"write SET TIME ZONE 'UTC'; in the file to keep the job's result, which needs no backfill, or name the zone that you mean, "+
		"with AT TIME ZONE or in the constant", use.Owner, describeZoneUse(use.Op), t.Captured.Database, zone)}
}

func describeZoneUse(op string) string {
	switch op {
	case expr.OpConst:
		return "computes a constant time"
	case expr.OpCast:
		return "casts a time"
	case "+", "-":
		return "adds or subtracts days or months"
	}
	return "computes " + op + " of a time"
}
