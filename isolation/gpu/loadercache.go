package gpu

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"path"
	"runtime"
	"slices"
	"strings"
)

// This file adds the driver to the cache of glibc's dynamic loader. Programs such as Triton look for the driver in the output
// of `ldconfig -p`, and the cache has precedence over copies in an image. Running ldconfig instead would let root parse the
// libraries of an untrusted image. The format is defined in sysdeps/generic/dl-cache.h.

const cacheMagic = "glibc-ld.so.cache1.1"

type cacheHeader struct {
	Magic              [len(cacheMagic)]byte
	Entries, TextBytes uint32
	_                  [20]byte // optional: the byte order and extensions
}

// cacheEntry has offsets of strings from the beginning of the header.
type cacheEntry struct {
	Flags, Name, Path, _ uint32
	// Capabilities marks a variant of a library for certain processors.
	Capabilities uint64
}

// nativeFlags mark the libraries of this host's architecture.
var nativeFlags = map[string]uint32{"amd64": 0x303, "arm64": 0xa03, "ppc64le": 0x503, "riscv64": 0x1003}[runtime.GOARCH]

type cachedLibrary struct {
	flags      uint32
	name, path string
}

// extendCache returns a cache with the libraries at some paths, followed by those of another cache.
func extendCache(former []byte, paths []string) []byte {
	var all []cachedLibrary
	for _, file := range paths {
		all = append(all, cachedLibrary{nativeFlags, path.Base(file), file})
	}
	all = append(all, parseCache(former)...)
	slices.SortStableFunc(all, func(a, b cachedLibrary) int { return compareLibraries(b.name, a.name) })

	start := binary.Size(cacheHeader{}) + len(all)*binary.Size(cacheEntry{})
	var texts []byte
	store := func(text string) (offset uint32) {
		offset, texts = uint32(start+len(texts)), append(append(texts, text...), 0)
		return offset
	}
	var entries []cacheEntry
	for _, library := range all {
		entries = append(entries, cacheEntry{Flags: library.flags, Name: store(library.name), Path: store(library.path)})
	}
	header := cacheHeader{Magic: [len(cacheMagic)]byte([]byte(cacheMagic)), Entries: uint32(len(all)), TextBytes: uint32(len(texts))}
	cache, _ := binary.Append(nil, binary.NativeEndian, header) // Values of a fixed size cause no error.
	cache, _ = binary.Append(cache, binary.NativeEndian, entries)
	return append(cache, texts...)
}

// maxCachedPath limits the size of a cache, whose entries could all refer to one long string.
const maxCachedPath = 512

// parseCache returns the valid entries of a cache. It omits variants for processors, which refer to an extension.
func parseCache(cache []byte) (found []cachedLibrary) {
	cache = cache[max(0, bytes.Index(cache, []byte(cacheMagic))):] // Before glibc 2.32, an older format comes first.
	text := func(offset uint32) string {
		rest := cache[min(uint64(offset), uint64(len(cache))):]
		return string(rest[:max(0, bytes.IndexByte(rest[:min(len(rest), maxCachedPath)], 0))])
	}
	var header cacheHeader
	reader := bytes.NewReader(cache)
	if binary.Read(reader, binary.NativeEndian, &header) != nil || string(header.Magic[:]) != cacheMagic {
		return nil
	}
	for range header.Entries {
		var entry cacheEntry
		if binary.Read(reader, binary.NativeEndian, &entry) != nil {
			break
		}
		if library := (cachedLibrary{entry.Flags, text(entry.Name), text(entry.Path)}); entry.Capabilities == 0 && library.name != "" && library.path != "" {
			found = append(found, library)
		}
	}
	return found
}

// compareLibraries is the order of the loader's binary search: numbers are compared by value, and follow other characters.
func compareLibraries(a, b string) int {
	digits := func(text string) int { return len(text) - len(strings.TrimLeft(text, "0123456789")) }
	for a != "" && b != "" {
		n, m := digits(a), digits(b)
		order := cmp.Compare(n, m)
		if n == 0 && m == 0 {
			n, m, order = 1, 1, cmp.Compare(a[0], b[0])
		} else if n > 0 && m > 0 {
			first, second := strings.TrimLeft(a[:n], "0"), strings.TrimLeft(b[:m], "0")
			order = cmp.Or(cmp.Compare(len(first), len(second)), cmp.Compare(first, second))
		}
		if order != 0 {
			return order
		}
		a, b = a[n:], b[m:]
	}
	return cmp.Compare(len(a), len(b))
}
