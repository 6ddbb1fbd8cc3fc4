// Package embedding tests services that have their own main function, as processes and together with streamrun.
package embedding
