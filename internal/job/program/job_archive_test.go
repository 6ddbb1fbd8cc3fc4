package program

import (
	"archive/zip"
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/describe"
)

func pack(t *testing.T) (file string, bytes []byte) {
	dir := t.TempDir()
	binary := filepath.Join(dir, "program")
	require.NoError(t, os.WriteFile(binary, []byte("machine code"), 0o755))
	file = filepath.Join(dir, "x.job")
	job := describe.Job{Format: 1, Topology: &describe.Topology{App: "shop"}}
	_, err := Write(file, job, map[string]string{"linux/amd64": binary, "darwin/arm64": binary})
	require.NoError(t, err)
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	return file, text
}

func TestArchive(t *testing.T) {
	file, text := pack(t)
	_, again := pack(t)
	require.True(t, bytes.Equal(text, again), "packages are reproducible")
	m, err := Read(file)
	require.NoError(t, err)
	require.Equal(t, []string{"darwin/arm64", "linux/amd64"}, m.Platforms())
	out, err := m.Extract(file, t.TempDir(), "linux", "amd64")
	require.NoError(t, err)
	got, err := os.ReadFile(out)
	require.NoError(t, err)
	require.Equal(t, "machine code", string(got))
	info, err := os.Stat(out)
	require.NoError(t, err)
	require.NotZero(t, info.Mode()&0o100)
	_, err = m.Extract(file, t.TempDir(), "plan9", "arm")
	require.ErrorContains(t, err, "this machine is plan9/arm; build it with --platform plan9/arm")
}

// Flipping a bit in any byte must fail verification, unless the zip format ignores that bit.
func TestReadDetectsFlippedBits(t *testing.T) {
	file, text := pack(t)
	whole, err := Read(file)
	require.NoError(t, err)
	for i := range text {
		corrupt := bytes.Clone(text)
		corrupt[i] ^= 1 << (i % 8)
		require.NoError(t, os.WriteFile(file, corrupt, 0o600))
		if m, err := Read(file); err == nil {
			require.Equal(t, whole, m, "byte %d", i)
		}
	}
}

// rewritten returns a copy of a package with modified entries and valid zip checksums.
func rewritten(t *testing.T, file string, change func(name string, text []byte) []byte) string {
	z, err := zip.OpenReader(file)
	require.NoError(t, err)
	defer z.Close()
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	for _, f := range z.File {
		r, err := f.Open()
		require.NoError(t, err)
		text, err := io.ReadAll(r)
		require.NoError(t, err)
		if text = change(f.Name, text); text == nil {
			continue
		}
		e, err := w.Create(f.Name)
		require.NoError(t, err)
		_, err = e.Write(text)
		require.NoError(t, err)
	}
	require.NoError(t, w.Close())
	name := filepath.Join(t.TempDir(), "other.job")
	require.NoError(t, os.WriteFile(name, out.Bytes(), 0o600))
	return name
}

func TestReadRejectsInvalidPackages(t *testing.T) {
	file, _ := pack(t)
	edit := func(entry string, f func([]byte) []byte) string {
		return rewritten(t, file, func(name string, text []byte) []byte {
			if name == entry {
				return f(text)
			}
			return text
		})
	}
	gone := func([]byte) []byte { return nil }
	other := func(b []byte) []byte { return bytes.ReplaceAll(b, []byte("shop"), []byte("pohs")) }
	for name, c := range map[string]struct{ file, says string }{
		"manifest changed": {edit(manifestName, other), "checksum mismatch for manifest.json"},
		"binary changed": {edit("bin/linux_amd64/shop", func([]byte) []byte { return []byte("evil") }),
			"checksum mismatch for bin/linux_amd64/shop"},
		"binary missing": {edit("bin/linux_amd64/shop", gone), "bin/linux_amd64/shop is missing"},
		"no manifest":    {edit(manifestName, gone), "not a job package"},
		"no sums":        {edit(sumsName, gone), "not a job package"},
		"newer": {edit(manifestName, func(b []byte) []byte { return bytes.Replace(b, []byte(`"format": 1`), []byte(`"format": 99`), 1) }),
			"newer Weir than this streamrun"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := Read(c.file)
			require.ErrorContains(t, err, c.says)
		})
	}
}
