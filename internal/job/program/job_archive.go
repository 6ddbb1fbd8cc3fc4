package program

import (
	"archive/zip"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/sys/process"
)

// Extension is the file name extension of job packages.
const Extension = ".job"

// Size limits, in bytes, for the files in a job package.
const (
	maxManifest = 16 << 20
	maxBinary   = 1 << 30
)

const (
	manifestName = "manifest.json"
	sumsName     = "SHA256SUMS"
)

// Manifest describes the contents of a job package.
type Manifest struct {
	Format   int          `json:"format"`
	Job      describe.Job `json:"job"`
	Binaries []Binary     `json:"binaries"`
	SQL      *SQL         `json:"sql,omitempty"` // set if the binaries are weir-sql
}

// Binary describes the job's executable for one platform.
type Binary struct {
	OS     string `json:"os"`
	Arch   string `json:"arch"`
	File   string `json:"file"` // path within the package
	Bytes  int64  `json:"bytes"`
	SHA256 string `json:"sha256"`
}

// Platform returns the binary's target platform, such as linux/amd64.
func (b Binary) Platform() string { return b.OS + "/" + b.Arch }

// Platforms lists the platforms for which the package contains a binary.
func (m *Manifest) Platforms() (list []string) {
	for _, b := range m.Binaries {
		list = append(list, b.Platform())
	}
	return list
}

// Write atomically creates a job package. binaries maps platforms to executable paths. The output is reproducible.
func Write(file string, job describe.Job, binaries map[string]string) (*Manifest, error) {
	m := &Manifest{Format: describe.Format, Job: job}
	return m, m.create(file, binaries)
}

// create adds the binaries to the manifest, and writes the package.
func (m *Manifest) create(file string, binaries map[string]string) (err error) {
	for platform, name := range binaries {
		goos, arch, _ := strings.Cut(platform, "/")
		size, sum, err := digest(name)
		if err != nil {
			return err
		}
		m.Binaries = append(m.Binaries, Binary{
			OS: goos, Arch: arch, File: path.Join("bin", goos+"_"+arch, m.Job.Topology.App), Bytes: size, SHA256: sum,
		})
	}
	slices.SortFunc(m.Binaries, func(a, b Binary) int { return strings.Compare(a.Platform(), b.Platform()) })
	f, err := os.CreateTemp(filepath.Dir(file), filepath.Base(file)+".new-")
	if err != nil {
		return fmt.Errorf("cannot write the job package file: %w", err)
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.Remove(f.Name()))
		}
	}()
	if err := errors.Join(m.write(f, binaries), f.Chmod(0o644), f.Sync(), f.Close()); err != nil {
		return fmt.Errorf("cannot write the job package file: %w", err)
	}
	return os.Rename(f.Name(), file)
}

func (m *Manifest) write(w io.Writer, binaries map[string]string) error {
	z := zip.NewWriter(w)
	text, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return err
	}
	text = append(text, '\n')
	sum := sha256.Sum256(text)
	sums := fmt.Sprintf("%s  %s\n", hex.EncodeToString(sum[:]), manifestName)
	for _, b := range m.Binaries {
		sums += fmt.Sprintf("%s  %s\n", b.SHA256, b.File)
	}
	put := func(name string, mode os.FileMode, r io.Reader) error {
		h := &zip.FileHeader{Name: name, Method: zip.Deflate, Modified: time.Unix(315532800, 0).UTC()} // the zip epoch, 1980
		h.SetMode(mode)
		w, err := z.CreateHeader(h)
		if err == nil {
			_, err = io.Copy(w, r)
		}
		return err
	}
	err = errors.Join(put(manifestName, 0o644, strings.NewReader(string(text))), put(sumsName, 0o644, strings.NewReader(sums)))
	if err != nil {
		return err
	}
	for _, b := range m.Binaries {
		f, err := os.Open(binaries[b.Platform()])
		if err != nil {
			return err
		}
		if err := errors.Join(put(b.File, 0o755, f), f.Close()); err != nil {
			return err
		}
	}
	return z.Close()
}

func digest(name string) (int64, string, error) {
	f, err := os.Open(name)
	if err != nil {
		return 0, "", err
	}
	h := sha256.New()
	n, err := io.Copy(h, f)
	return n, hex.EncodeToString(h.Sum(nil)), errors.Join(err, f.Close())
}

// Read returns the manifest of a job package after verifying all checksums.
func Read(file string) (*Manifest, error) {
	z, err := zip.OpenReader(file)
	if err != nil {
		return nil, fmt.Errorf("%s is corrupt or not a job package; rebuild it with streamrun build (%w)", file, err)
	}
	defer z.Close()
	m, err := verify(&z.Reader)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return m, nil
}

var errNotJobPackage = errors.New("not a job package; create one with streamrun build")

func verify(z *zip.Reader) (*Manifest, error) {
	text, err := content(z, manifestName)
	if err != nil {
		return nil, err
	}
	var m Manifest
	if err := json.Unmarshal(text, &m); err != nil || m.Job.Topology == nil || len(m.Binaries) == 0 {
		return nil, errNotJobPackage
	}
	if m.Format > describe.Format {
		return nil, describe.ErrNewer
	}
	if err := m.Job.Topology.CheckVersion(); err != nil {
		return nil, err
	}
	sums, err := content(z, sumsName)
	if err != nil {
		return nil, err
	}
	want := map[string]string{}
	for line := range strings.Lines(string(sums)) {
		if sum, name, ok := strings.Cut(strings.TrimSpace(line), "  "); ok {
			want[name] = sum
		}
	}
	sum := sha256.Sum256(text)
	if want[manifestName] != hex.EncodeToString(sum[:]) {
		return nil, errChecksum(manifestName)
	}
	for _, b := range m.Binaries {
		f, err := z.Open(b.File)
		if err != nil {
			return nil, fmt.Errorf("binary %s is missing from the package; rebuild the job package with streamrun build", b.File)
		}
		h := sha256.New()
		n, err := io.Copy(h, io.LimitReader(f, maxBinary))
		err = errors.Join(err, f.Close())
		if err != nil || n != b.Bytes || hex.EncodeToString(h.Sum(nil)) != b.SHA256 || want[b.File] != b.SHA256 {
			return nil, errChecksum(b.File)
		}
	}
	return &m, nil
}

func errChecksum(name string) error {
	return fmt.Errorf("checksum mismatch for %s: the package is corrupt or was modified"+remedy.List(
		"copy it again",
		"rebuild it",
	), name)
}

func content(z *zip.Reader, name string) ([]byte, error) {
	f, err := z.Open(name)
	if err != nil {
		return nil, errNotJobPackage
	}
	text, err := io.ReadAll(io.LimitReader(f, maxManifest))
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, errChecksum(name)
	}
	return text, nil
}

// Extract writes the program for a platform into dir and returns its path.
func (m *Manifest) Extract(file, dir, goos, arch string) (string, error) {
	i := slices.IndexFunc(m.Binaries, func(b Binary) bool { return b.OS == goos && b.Arch == arch })
	if i < 0 {
		return "", fmt.Errorf("%s contains binaries for %s, but this machine is %s/%s; build it with --platform %s/%s",
			file, strings.Join(m.Platforms(), ", "), goos, arch, goos, arch)
	}
	z, err := zip.OpenReader(file)
	if err != nil {
		return "", err
	}
	defer z.Close()
	from, err := z.Open(m.Binaries[i].File)
	if err != nil {
		return "", err
	}
	out := process.Executable(filepath.Join(dir, path.Base(m.Binaries[i].File)))
	to, err := os.OpenFile(out, os.O_CREATE|os.O_WRONLY|os.O_EXCL, 0o755)
	if err != nil {
		return "", errors.Join(err, from.Close())
	}
	h := sha256.New()
	_, err = io.Copy(io.MultiWriter(to, h), from)
	if err := errors.Join(err, from.Close(), to.Close()); err != nil {
		return "", fmt.Errorf("cannot unpack job package %s: %w", file, err)
	}
	if hex.EncodeToString(h.Sum(nil)) != m.Binaries[i].SHA256 {
		return "", fmt.Errorf("%s: %w", file, errChecksum(m.Binaries[i].File))
	}
	return out, nil
}
