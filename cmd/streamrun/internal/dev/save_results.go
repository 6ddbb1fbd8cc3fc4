package dev

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/cmd/streamrun/internal/fileexport"
	"github.com/weirstream/weir/internal/job/describe"
)

// parseSaves parses the --save flags. inputs are the files that the run reads.
func (o *options) parseSaves(inputs ...string) error {
	var errs []error
	for _, text := range o.saveFlags {
		spec, err := fileexport.Parse(text)
		switch isTarget := func(file string) bool { return sameFile(file, spec.File) }; {
		case err != nil:
			errs = append(errs, err)
		case slices.ContainsFunc(inputs, isTarget):
			errs = append(errs, fmt.Errorf("%v would overwrite an input file; choose another name", spec))
		case slices.ContainsFunc(o.saves, func(other fileexport.Spec) bool { return isTarget(other.File) }):
			errs = append(errs, fmt.Errorf("%v: another --save writes that file; choose another name", spec))
		default:
			o.saves = append(o.saves, spec)
		}
	}
	return errors.Join(errs...)
}

// sameFile reports whether two paths name one file, which need not exist yet.
func sameFile(a, b string) bool {
	first, aerr := os.Stat(a)
	second, berr := os.Stat(b)
	if aerr == nil && berr == nil {
		return os.SameFile(first, second)
	}
	dirs := [2]string{filepath.Dir(a), filepath.Dir(b)}
	return filepath.Base(a) == filepath.Base(b) && (dirs[0] == dirs[1] || dirs != [2]string{a, b} && sameFile(dirs[0], dirs[1]))
}

// checkSaves prepares the files of --save.
func (s *session) checkSaves(top *describe.Topology) error {
	results := ownTopics(top, describe.Sink, describe.DeadLetter)
	for _, spec := range s.o.saves {
		if !slices.Contains(results, spec.Topic) {
			return fmt.Errorf("%v: the job does not write topic %s; it writes %s", spec, spec.Topic, cli.List(results))
		}
		topic, _ := top.Topic(spec.Topic)
		file, err := fileexport.Check(spec, topic)
		if err != nil {
			return err
		}
		s.files = append(s.files, file)
	}
	return nil
}

// saveResults writes the files of --save. It has no context, because Ctrl-C has usually ended the run; a second one ends the process.
func (s *session) saveResults() (err error) {
	for _, file := range s.files {
		summary, serr := file.Save(context.Background(), s.client, append([]kgo.Opt{kgo.SeedBrokers(s.brokers...)}, s.o.ownClient()...))
		if err = errors.Join(err, serr); serr == nil {
			fmt.Fprintln(s.out, summary)
		}
	}
	return err
}
