// Package commands tests SQL jobs end to end, through streamrun and weir-sql.
package commands
