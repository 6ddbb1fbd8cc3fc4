package main

import (
	"bufio"
	"io"
	"log"
	"os"
	"runtime/pprof"
)

// serveProfiles writes CPU profiles on request. Each line of the input ends the current profile and, unless it is empty, starts one in
// the file that it names.
func serveProfiles(requests io.Reader) {
	var file *os.File
	for lines := bufio.NewScanner(requests); lines.Scan(); {
		var err error
		if pprof.StopCPUProfile(); file != nil {
			err, file = file.Close(), nil
		}
		if err == nil && lines.Text() != "" {
			if file, err = os.Create(lines.Text()); err == nil {
				err = pprof.StartCPUProfile(file)
			}
		}
		if err != nil {
			log.Fatal("job: ", err)
		}
	}
}
