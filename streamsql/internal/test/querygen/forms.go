package querygen

const (
	dayUnits  = "day;week;month;quarter;year;decade;century;millennium"
	timeUnits = "microsecond;millisecond;second;minute;hour"
	dayFields = dayUnits + ";epoch;dow;isodow;doy;isoyear"
	zones     = "'{UTC;Europe/Berlin;America/St_Johns}'"
	rowZone   = "(CASE WHEN $b THEN 'Asia/Kolkata' WHEN $b THEN 'America/New_York' END)"
	paths     = `E'\x7b{;a;a,a;2,0;-1}\x7d'` // the escapes are braces
	arrays    = `E'\x7b{;1;0, "2";1,NULL}\x7d'`

	dispersions = "{var_pop;var_samp;variance;stddev_pop;stddev_samp;stddev}"
)

// forms lists expressions by result type. {a;b} is a choice, $ and a [kind] is an operand, and all $x of a form have one type.
//
// No form fails for the values of [types], even when nested. None distinguishes equal values, such as 1.0 and 1.00, because either may
// represent a group.
var forms = map[kind][]string{
	boolean: {
		"$b {AND;OR} $b", "NOT $b", "$b IS {;NOT }{TRUE;FALSE;UNKNOWN}", "$x IS {;NOT }NULL", "$x {=;<>;!=;<;<=;>;>=} $x",
		"{$i;$l;$n} {=;<} {$l;$n;$f}", "{$d;$t} {=;>} {$t;$z}", "$x IS {;NOT }DISTINCT FROM $x", "$x {;NOT }BETWEEN $x AND $x",
		"$x {;NOT }IN ($x, $x{;, NULL})", "$s {;NOT }{LIKE;ILIKE} {'a%';'%b';'_';'%!%' ESCAPE '!'}", "starts_with($s, $s)",
		`$s {~;~*;!~;!~*} '{^a;b$;[A-C]\s\w+}'`, "{$i;$b::text}::boolean", "$z > '2024-02-29'",
		"$j ? $s", "$j {@>;<@} {$j;'[1.5]'}",
		"$x {=;<>;<} {ANY;SOME;ALL} (ARRAY[$x, $x{;, NULL}])", "{$i;$n;$s} {=;<>;>=} {ANY;ALL} (" + arrays + ")",
		"$l {=;<>} {ANY;ALL} ({ARRAY[];ARRAY['1', 2];NULL}::int[])", "$s {;NOT }{LIKE;ILIKE} {ANY;ALL} (ARRAY['a%', '%b'])",
	},
	integer: {
		"$i {+;-} $i", "($i % 100) * ($i % 100)", "$i {/;%} nullif($i, 0)", "{-;+} $i", "abs($i)", "mod($i, 3)", "$d - $d",
		"{length;char_length;character_length;octet_length}($s)", "position($s IN $s)", "strpos($s, $s)",
		"CAST({$b;$l % 1000;$n % 1000;least(abs($f), 1000);$i::text} AS int)", "jsonb_array_length(jsonb_build_array({;$j, $x}))",
	},
	bigint: {
		"$l {+;-} {$l;$i}", "($l % 1000) * $i", "$l {/;%} nullif($l, 0)", "- $l", "abs($l)", "mod($l, 7)", "$i + 3000000000",
		"({$i;$n % 1000;least(abs($f), 1000);$l::text})::bigint",
	},
	double: {
		"$f {+;-;*} {$f;$i;$n}", "$f / nullif($f, 0)", "- $f", "{abs;ceil;ceiling;floor;round;sign;trunc}($f)", "sqrt(abs($f))",
		"{$i;$l;$n;$f::text}::float8", "date_part('{hour;second;dow;epoch}', {$d;$t;$z})", "{radians;degrees}($f)", "$f * pi()",
		// Rounding hides the last bit, in which the C library can differ.
		"round(999 * {sin;cos;atan}($f))", "round(999 * {tan;cot;asin;acos;exp;ln}(1 / (1 + least(abs($f), 9))))", "round(999 * atan2($f, $f))",
		"round(999 * {power;pow}(least(abs($f), 9), {2;0.3}))", "($i % 9) ^ 3",
	},
	numeric: {
		"$n {+;-;*} {$n;$i;$l;0.908}", "round($n, 3) / nullif(round($n, 2), 0)", "$n % nullif($n, 0)", "{div;mod}($n, 0.7)", "- $n",
		"{abs;ceil;ceiling;floor;round;sign;trunc}($n)", "{round;trunc}($n, {1;-1})", "sqrt(round(abs($n), 2))",
		"{$i;$l;$f;$n::text}::numeric", "($n % 1000)::numeric(6,1)", "extract(epoch FROM $v)",
		"extract({" + dayFields + "} FROM {$d;$t;$z})", "extract({" + timeUnits + "} FROM {$t;$z})",
	},
	text: {
		"$s || {$s;$i;'-'}", "concat($s, {$i;$b;$d})", "concat_ws($s, $s, $l)", "{lower;upper;initcap;reverse;md5}($s)",
		"{lpad;rpad}($s, $i % 9{;, $s})", "repeat($s, $i % 3)", "replace($s, $s, $s)", "{btrim;ltrim;rtrim}($s{;, $s})",
		"trim({BOTH;LEADING;TRAILING} $s FROM $s)", "{left;right}($s, $i)", "split_part($s, $s, nullif($i, 0))", "substr($s, $i{;, 2})",
		"substring($s {FROM $i;FROM $i FOR 2;FOR 1;FROM 'a(.)'})", `(regexp_match($s, '([ab])(.*)'{;, 'i'}))[{1;2;3}]`,
		`to_char({$d;$t;$z}, '{YYYY-MM-DD HH24:MI:SS.US;YY IYYY Q Month Mon IW WW;DDD D ID FMDay Dy "at" HH12 HH MS AM}')`,
		"{$b;$i;$l;($f + 0);round($n, 2);$d;$t;$z;$j}::text", "$j ->> {'a';'ab';$s;$i}", "$j #>> " + paths, "jsonb_typeof($j)",
		`regexp_replace($s, '{a;b*;^(.)(.)}', {$s;'\2\&'}{;, 'g';, 'gi'})`,
	},
	date: {
		"$d {+;-} $i % 100", "{$t;$z;$d::text}::date", "date({$d;$t;$z;$d::text})", "make_date(2024, 2, 1 + abs($i % 29))",
		"DATE '2024-02-28' + $i % 3",
	},
	timestamp: {
		"{$t;$d} {+;-} {$v;INTERVAL '1' MONTH}", "date_trunc('{" + timeUnits + ";" + dayUnits + "}', $t)", "$z AT TIME ZONE " + zones,
		"date_bin('15 minutes', $t, $t)", "{$d;$z;$t::text}::timestamp", "$z AT TIME ZONE " + rowZone,
	},
	timestampTZ: {
		"$z {+;-} {$v;INTERVAL '1 year'}", "date_trunc('{" + timeUnits + ";" + dayUnits + "}', {$z;$d})", "timezone(" + zones + ", $t)",
		"date_bin('7 hours', $z, $z)", "to_timestamp({$i;least(abs($f), 1e9)})", "{$d;$t;$z::text}::timestamptz", "$t AT TIME ZONE " + rowZone,
		"to_timestamp(to_char($t, 'DD.MM.YYYY HH24:MI'), '{DD.MM.YYYY HH24:MI;DD MM YY;SS/MI/YYYY US}')",
	},
	interval: {"$v {+;-} $v", "- $v", "$v * ($i % 3)", "$v / 4", "{$t - $t;$z - $z}", "$v::text::interval"},
	jsonb: {
		"$j -> {'a';$s;$i}", "$j::text::jsonb", "$j #> " + paths, "to_jsonb({$b;$i;$f;round($n, 2);$s;$d;$t;$z;$j})",
		"jsonb_build_array($s, $j, $l)", "jsonb_build_object('a', $j, concat($s), {$i;$z})",
	},
}

// conditionals have the type of $x.
var conditionals = []string{
	"CASE WHEN $b THEN $x {;ELSE $x ;WHEN $b THEN NULL ELSE $x }END", "CASE $i WHEN 1 THEN $x WHEN $i THEN $x END",
	"{coalesce;nullif;greatest;least}($x, $x)",
}

// aggregates start with their result type. Floating-point operands are multiples of 1/4, so their sum does not depend on the order.
var aggregates = []string{
	"l count(*)", "l count(*)", "l count($x)", "l count($x)", "l sum($i)", "n sum({$l;$n})", "n avg({$i;$l;round($n, 3)})",
	"f {sum;avg}(round(least(abs($f), 1e9) * 4) / 4)", "v {sum;avg}($v)",
	"i {min;max}($i)", "l {min;max}($l)", "f {min;max}($f)", "n {min;max}($n)", "s {min;max}($s)", "d {min;max}($d)",
	"t {min;max}($t)", "z {min;max}($z)", "v {min;max}($v)",
	"b bool_{and;or}($b)", "n " + dispersions + "({$i;$l % 1000;round($n % 1000, 3)})",
}
