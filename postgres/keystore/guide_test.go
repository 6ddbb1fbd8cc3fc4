package keystore_test

import (
	"context"
	"encoding/hex"
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event/shred"
	"github.com/weirstream/weir/postgres"
	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/postgres/keystore"
)

type Registered struct {
	Customer string
	Email    shred.Sealed[string]
}

func openKeys(ctx context.Context, keyPool *pgxpool.Pool) (*keystore.Store, error) {
	master, err := hex.DecodeString(os.Getenv("MASTER_KEY")) // made with: openssl rand -hex 32
	if err != nil {
		return nil, err
	}
	keys, err := keystore.New(postgres.New(keyPool), master)
	if err != nil {
		return nil, err
	}
	return keys, keys.Check(ctx)
}

func register(ctx context.Context, keys shred.Keys, customer, address string) (Registered, error) {
	email, err := shred.Seal(ctx, keys, customer, address)
	return Registered{Customer: customer, Email: email}, err
}

func recipient(ctx context.Context, keys shred.Keys, e Registered) (string, error) {
	address, erased, err := e.Email.Open(ctx, keys)
	if erased {
		return "(erased)", nil
	}
	return address, err
}

func TestExamplesOfTheGuide(t *testing.T) {
	t.Setenv("MASTER_KEY", strings.Repeat("ab", 32))
	ctx := t.Context()
	keys, err := openKeys(ctx, pgtest.Shared(t).Pool(t))
	require.NoError(t, err)
	e, err := register(ctx, keys, "7", "a@example.com")
	require.NoError(t, err)
	for _, want := range []string{"a@example.com", "(erased)"} {
		got, err := recipient(ctx, keys, e)
		require.Equal(t, []any{want, nil}, []any{got, err})
		require.NoError(t, keys.Erase(ctx, "7"))
	}
}
