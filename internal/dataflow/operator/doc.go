// Package operator implements the per-record logic of the DSL operators. Operators are generic, are instantiated once
// per task, and call each other directly. Unless documented otherwise, only the task's goroutine uses them.
package operator
