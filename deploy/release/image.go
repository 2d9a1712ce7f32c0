package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
)

const imageUID = 65532

// A tarEntry is a file, or a directory if its name ends with a slash.
type tarEntry struct {
	name  string
	mode  int64
	owner int
	data  []byte
}

// writeImage writes the image that deploy/Dockerfile describes, with the notices added, in the
// format of `docker save`. A container engine would add the time of the build.
func (b build) writeImage(w io.Writer) error {
	program, err := os.ReadFile(b.binary)
	if err != nil {
		return err
	}

	var layer bytes.Buffer
	err = b.writeTar(&layer, []tarEntry{
		{"hutong", 0o755, 0, program},
		{"var/", 0o755, 0, nil},
		{"var/lib/", 0o755, 0, nil},
		{"var/lib/hutong/", 0o700, imageUID, nil},
		{"usr/", 0o755, 0, nil},
		{"usr/share/", 0o755, 0, nil},
		{"usr/share/doc/", 0o755, 0, nil},
		{"usr/share/doc/hutong/", 0o755, 0, nil},
		{noticesPath[1:], 0o644, 0, b.notices()},
	})
	if err != nil {
		return err
	}

	type object = map[string]any
	config, err := json.Marshal(object{
		"os":           "linux",
		"architecture": b.arch,
		"created":      b.commitTime,
		"config": object{
			"User":       fmt.Sprintf("%d:%[1]d", imageUID),
			"Entrypoint": []string{"/hutong"},
			"Cmd":        []string{"help"},
		},
		"rootfs": object{
			"type":     "layers",
			"diff_ids": []string{fmt.Sprintf("sha256:%x", sha256.Sum256(layer.Bytes()))},
		},
	})
	if err != nil {
		return err
	}

	manifest, err := json.Marshal([]object{{
		"Config":   "config.json",
		"RepoTags": []string{"hutong:" + b.version},
		"Layers":   []string{"layer.tar"},
	}})
	if err != nil {
		return err
	}

	gzipWriter := gzip.NewWriter(w)
	err = b.writeTar(gzipWriter, []tarEntry{
		{"manifest.json", 0o644, 0, manifest},
		{"config.json", 0o644, 0, config},
		{"layer.tar", 0o644, 0, layer.Bytes()},
	})
	return errors.Join(err, gzipWriter.Close())
}

func (b build) writeTar(w io.Writer, entries []tarEntry) error {
	archive := tar.NewWriter(w)
	for _, e := range entries {
		header := &tar.Header{
			Name:    e.name,
			Mode:    e.mode,
			Uid:     e.owner,
			Gid:     e.owner,
			Size:    int64(len(e.data)),
			ModTime: b.commitTime,
		}
		if err := archive.WriteHeader(header); err != nil {
			return err
		}

		if _, err := archive.Write(e.data); err != nil {
			return err
		}
	}

	return archive.Close()
}
