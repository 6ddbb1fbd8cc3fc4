package database

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestURLWhosePasswordCouldAppearInErrorsIsRejected(t *testing.T) {
	for _, password := range []string{"1/secret", "a@secret", "1?secret=", "1#secret", "%secret"} {
		t.Setenv("WEIR_DATABASE_SHOP", "postgres://user:"+password+"@host/name")
		_, err := configOf("shop")
		require.ErrorContains(t, err, "percent-encode", password)
		require.NotContains(t, err.Error(), "secret")
	}
	t.Setenv("WEIR_DATABASE_SHOP", "postgresql://user:a%40secret@one:1,two:2/name?pool_max_conns=2")
	config, err := configOf("shop")
	require.NoError(t, err)
	require.Equal(t, "a@secret", config.ConnConfig.Password)
}
