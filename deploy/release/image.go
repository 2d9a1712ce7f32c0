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

const imageUser = 65532

// An entry is a file, or a directory if its name ends with a slash.
type entry struct {
	name  string
	mode  int64
	owner int
	data  []byte
}

// image writes the image that deploy/Dockerfile describes, with the notices added, in the format of
// `docker save`. An engine would add the time of the build.
func (b build) image(w io.Writer) error {
	program, err := os.ReadFile(b.binary)
	if err != nil {
		return err
	}

	var layer bytes.Buffer
	err = b.archive(&layer, []entry{
		{"hutong", 0o755, 0, program},
		{"var/", 0o755, 0, nil},
		{"var/lib/", 0o755, 0, nil},
		{"var/lib/hutong/", 0o700, imageUser, nil},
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
		"created":      b.time,
		"config": object{
			"User":       fmt.Sprintf("%d:%[1]d", imageUser),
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

	compressed := gzip.NewWriter(w)
	err = b.archive(compressed, []entry{
		{"manifest.json", 0o644, 0, manifest},
		{"config.json", 0o644, 0, config},
		{"layer.tar", 0o644, 0, layer.Bytes()},
	})
	return errors.Join(err, compressed.Close())
}

func (b build) archive(w io.Writer, entries []entry) error {
	archive := tar.NewWriter(w)
	for _, e := range entries {
		header := &tar.Header{
			Name:    e.name,
			Mode:    e.mode,
			Uid:     e.owner,
			Gid:     e.owner,
			Size:    int64(len(e.data)),
			ModTime: b.time,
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
