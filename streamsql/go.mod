module github.com/weirstream/weir/streamsql

go 1.27.0

toolchain go1.27.3

require (
	github.com/cockroachdb/apd/v3 v3.2.3
	github.com/jackc/pgx/v5 v5.13.0
	github.com/sqlc-dev/oliphant v0.2.0
	github.com/stretchr/testify v1.12.1
	github.com/weirstream/weir v0.0.0-20261230135110-bc5e71e75db3
)
