package recorded

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"headroom/cmd/headroom/series"
)

// maxFiles bounds the files of one command, and maxNotes the sentences about them.
const maxFiles, maxNotes = 20_000, 20

// listFiles returns the files that paths name. A directory stands for the files in it that are not hidden.
func listFiles(paths []string) (files []string, err error) {
	for _, path := range paths {
		if info, err := os.Stat(path); err != nil || !info.IsDir() {
			files = append(files, path) // reading it reports the error
			continue
		}
		entries, err := os.ReadDir(path)
		if err != nil {
			return nil, err
		}
		entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool { return e.IsDir() || strings.HasPrefix(e.Name(), ".") })
		if len(entries) == 0 {
			return nil, fmt.Errorf("the directory %s has no files; subdirectories are not read", path)
		}
		for _, e := range entries {
			files = append(files, filepath.Join(path, e.Name()))
		}
	}
	if len(files) > maxFiles {
		return nil, fmt.Errorf("too many files (%d): the limit is %d", len(files), maxFiles)
	}
	return files, nil
}

// nameOfFile returns the name of a file without its directory and its kind: web1 for stats/web1.json.gz.
func nameOfFile(path string) string {
	name := strings.TrimSuffix(filepath.Base(path), ".gz")
	if kind := strings.ToLower(filepath.Ext(name)); slices.Contains([]string{".csv", ".tsv", ".txt", ".json", ".jsonl", ".log", ".dat"}, kind) {
		return name[:len(name)-len(kind)]
	}
	return name
}

// readTables reads files and directories. Unless one file is named alone, values that name no VM are those of the VM
// that their file is named after.
func readTables(paths []string, o series.Options, use func(series.Value) error) (notes []string, err error) {
	files, err := listFiles(paths)
	if err != nil {
		return nil, err
	}

	isAlone, isNamedAfterFile := len(paths) == 1 && files[0] == paths[0], false
	readFile := func(file string, use func(series.Value) error) ([]string, error) {
		return readTable(file, o, func(v series.Value) error {
			if v.Name == "" && !isAlone {
				v.Name, isNamedAfterFile = nameOfFile(file), true
			}
			return use(v)
		})
	}

	var stopped []string
	var namesakes namesakeCheck
	for _, file := range files {
		noteValue := namesakes.addFile(file)
		own, err := readFile(file, func(v series.Value) error {
			noteValue(v)
			return use(v)
		})
		if errors.Is(err, series.ErrNotRunning) && !isAlone {
			stopped = append(stopped, nameOfFile(file))
		} else if err != nil {
			return nil, err
		}

		if isAlone {
			notes = own
		} else {
			notes = addNewNotes(notes, own, file)
		}
	}
	if isNamedAfterFile {
		notes = append(notes, "VMs are named after their files.")
	}
	if len(stopped) > 0 {
		notes = append(notes, "Skipped VMs that were not running: "+listFew(stopped)+".")
	}
	return append(notes, namesakes.warnOfSpellings()...), namesakes.compareParts(readFile)
}

// addNewNotes adds those notes of a file that no other had. A warning names the file.
func addNewNotes(notes, own []string, file string) []string {
	for _, note := range own {
		if warning, ok := strings.CutPrefix(note, "Warning: "); ok {
			note = "Warning: " + file + ": " + warning
		}
		switch {
		case slices.Contains(notes, note):
		case len(notes) < maxNotes:
			notes = append(notes, note)
		case len(notes) == maxNotes:
			notes = append(notes, "Further notes were omitted. Run the command on a single file to see all of its notes.")
		}
	}
	return notes
}

// readTable reads the file at path, or standard input if that is "-".
func readTable(path string, o series.Options, use func(series.Value) error) ([]string, error) {
	var in io.Reader = os.Stdin
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer file.Close()
		in = file
	}
	notes, err := series.Read(in, o, use)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return notes, nil
}
