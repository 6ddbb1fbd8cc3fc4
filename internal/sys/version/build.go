package version

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"sync"
)

// buildIDBytes covers the start of an executable, where the linker puts the build ID: a hash of all that the program was built from.
const buildIDBytes = 64 << 10

// SQLFile is the environment variable that names the file which weir-sql runs. The file is part of the program.
const SQLFile = "WEIR_SQL"

// The environment variables with which streamrun dev makes the tables or views of a SQL job use JSON rows, whatever their formats.
const (
	SQLJSONTables = "WEIR_SQL_JSON_TABLES"
	SQLJSONViews  = "WEIR_SQL_JSON_VIEWS"
)

// Build returns an ID that differs between builds of the program. If the executable cannot be read, it is only the version of Weir.
var Build = sync.OnceValue(func() string {
	path, _ := os.Executable()
	file, err := os.Open(path)
	if err != nil {
		return Weir()
	}
	defer file.Close()
	head, err := io.ReadAll(io.LimitReader(file, buildIDBytes))
	if err != nil {
		return Weir()
	}
	if text, err := os.ReadFile(os.Getenv(SQLFile)); err == nil {
		head = append(head, text...)
	}
	return fmt.Sprintf("%x", sha256.Sum256(head))
})
