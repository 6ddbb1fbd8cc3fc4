package plan

// Warnings describes the parts of a finished plan that are valid, but probably not what their author wants.
func (j *Job) Warnings() (warnings []string) {
	for _, node := range j.Nodes {
		if n, ok := node.(interface{ warning() error }); ok {
			if w := n.warning(); w != nil {
				warnings = append(warnings, w.Error())
			}
		}
	}
	return warnings
}

func (j *Join) warning() error {
	if len(j.key[Left]) > 0 || hasOneRow(j.sides[Left]) || hasOneRow(j.sides[Right]) {
		return nil
	}
	return j.At.Errorf("this join of view %s has no key, so one task compares every pair of rows; add an equality between its sides, "+
		"outside of any OR, and order FROM so that each table has such an equality with an earlier table", j.Owner.Name)
}

// hasOneRow reports whether r has at most one row.
func hasOneRow(r Relation) bool {
	switch n := r.From.(type) {
	case *Aggregate:
		return n.width == 0 || (n.Windows == nil && hasOneRow(n.in))
	case *Top:
		isFirstOnly := n.Limit == 1 && len(n.partition) == 0 && !n.Ties
		return isFirstOnly || n.LeavesOneRow(r.Filters) || hasOneRow(n.in)
	case *ClockFilter:
		return hasOneRow(n.in)
	case *Join:
		return hasOneRow(n.sides[Left]) && hasOneRow(n.sides[Right])
	}
	return false
}

func (a *Aggregate) warning() error {
	if a.EmptyRowFails == nil || a.emptyRowIsInvalid {
		return nil
	}
	return a.At.Errorf("this aggregate of view %s has no row before its first input, because that row could make an expression of view %s "+
		"fail, as a division by a count of 0 would; the job runs, but results that need the row are missing until input arrives. "+
		"If you need them earlier, edit view %[2]s: write each divisor as nullif(divisor, 0), "+
		"and guard other calls that can fail with CASE", a.Owner.Name, a.EmptyRowFails.Name)
}
