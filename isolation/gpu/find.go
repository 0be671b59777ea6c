package gpu

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/gpu/nvml"
	"github.com/troupe-project/troupe/messages/pattern"
)

// Device is the path of a GPU's device file.
type Device string

// memoryDevice is the device file for memory shared between programs and GPUs. Computations need it.
const memoryDevice = "/dev/nvidia-uvm"

// driverTimeout is the timeout for calls to the driver. If no process uses a GPU, the driver initializes all of them
// first, which takes seconds.
const driverTimeout = 30 * time.Second

// Find lists the GPUs of the host, ordered by number. It logs each GPU. An error means that the driver fails.
func (o Options) Find(ctx context.Context, log zerolog.Logger) ([]Device, error) {
	found, err := o.find(ctx, log)
	if len(found) > 0 {
		if err := o.prepare(ctx); err != nil {
			log.Warn().Err(err).Msg("tasks can't use GPUs until a program on the host has used one: nvidia-modprobe failed to create " + memoryDevice)
		}
	}
	return found, err
}

// prepare creates memoryDevice if it is missing. The driver itself creates it only when a program on the host first
// uses a GPU, and containers only get device files that exist when they start.
func (o Options) prepare(ctx context.Context) error {
	if _, err := os.Stat(filepath.Join(o.Root, memoryDevice)); err == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, driverTimeout)
	defer cancel()
	output, err := exec.CommandContext(ctx, "nvidia-modprobe", "-u", "-c", "0").CombinedOutput()
	if err != nil && len(output) > 0 {
		err = fmt.Errorf("%w: %s", err, bytes.TrimSpace(output))
	}
	return err
}

func (o Options) find(ctx context.Context, log zerolog.Logger) ([]Device, error) {
	program := o.Program
	if program == "" {
		program = nvml.Find()
	}
	if program != "" && o.hasDriver() {
		ctx, cancel := context.WithTimeout(ctx, driverTimeout)
		defer cancel()
		known, err := nvml.List(ctx, program)
		if err != nil {
			reason, _, _ := strings.Cut(err.Error(), "\n") // A crash prints its stack.
			return nil, fmt.Errorf("the Nvidia driver fails: %s; after an update of the driver, reboot the host", reason)
		}
		var found []Device
		for _, one := range known {
			log.Info().Int("gpu", one.Index).Str("name", one.Name).Str("uuid", one.UUID).Uint64("memory", one.Memory).Msg("found a GPU")
			found = append(found, deviceFile(one.Minor))
		}
		if len(found) > 0 {
			return found, nil
		}
	}
	return o.listDriver()
}

// hasDriver reports whether the host seems to have a driver. It is faster than NVML.
func (o Options) hasDriver() bool {
	if _, err := os.Stat(filepath.Join(o.Root, "/dev/nvidiactl")); err == nil {
		return true
	}
	libraries, _ := os.ReadFile(filepath.Join(o.Root, "/etc/ld.so.cache")) // the cache of the host's dynamic loader
	return bytes.Contains(libraries, []byte(nvml.Library))
}

// listDriver returns the GPUs that the driver lists in /proc, in the same order as NVML.
func (o Options) listDriver() ([]Device, error) {
	folders, _ := filepath.Glob(filepath.Join(o.Root, "/proc/driver/nvidia/gpus/*")) // sorted by PCI address
	var found []Device
	for _, folder := range folders {
		text, err := os.ReadFile(filepath.Join(folder, "information"))
		if err != nil {
			return nil, fmt.Errorf("detect GPUs: %w", err)
		}
		number := ""
		for line := range strings.Lines(string(text)) {
			if value, found := strings.CutPrefix(line, "Device Minor:"); found {
				number = strings.TrimSpace(value)
			}
		}
		minor, err := strconv.ParseUint(number, 10, 8)
		if err != nil {
			return nil, fmt.Errorf("detect GPUs: the driver reports no minor number for %s", filepath.Base(folder))
		}
		found = append(found, deviceFile(int(minor)))
	}
	return found, nil
}

func deviceFile(minor int) Device { return Device("/dev/nvidia" + strconv.Itoa(minor)) }

// driverFolder is the folder for driver files in containers with an image, where images for nvidia-docker expect them.
// The libraries must have the driver's version, so they can't be part of an image.
const (
	driverFolder  = "/usr/local/nvidia"
	libraryFolder = driverFolder + "/lib64"
)

// programs lists the driver's programs that are useful in containers.
var programs = []string{"nvidia-smi", "nvidia-debugdump", "nvidia-persistenced", "nvidia-cuda-mps-control", "nvidia-cuda-mps-server"}

// libraries matches lines of `ldconfig -p`, such as "libcuda.so.1 (libc6,x86-64) =>
// /usr/lib/x86_64-linux-gnu/libcuda.so.1".
var libraries = pattern.Of(`(?m)^\s*((?:libnvidia-|libcuda\.so|libcudadebugger\.so|libnvcuvid\.so|libnvoptix\.so|libvdpau_nvidia\.so|lib\w+_nvidia\.so)\S*) \([^)]*64[^)]*\) => (/\S+)$`)

// Shape implements container.Shaper. Containers without an image use the files of the host.
func (i *isolator) Shape(ctx context.Context, launch *container.Launch) error {
	assigned := i.pool.Of(container.Outermost(launch.Order.GetContainerId()))
	if len(assigned) == 0 || launch.Spec.Root == "" {
		return nil
	}
	driver := Driver(ctx)
	launch.Spec.Mounts = slices.Concat(launch.Spec.Mounts, readOnlyMounts(i.pool.Files(assigned)), readOnlyMounts(driver))
	for name, value := range SearchPaths(launch.Spec.Environment) {
		launch.SetVariable(name, value)
	}
	return registerLibraries(launch, driver)
}

func readOnlyMounts(files []File) (mounts []shim.Mount) {
	for _, file := range files {
		mounts = append(mounts, shim.Mount{Source: file.Host, Target: file.Container, Flags: syscall.MS_BIND | syscall.MS_RDONLY})
	}
	return mounts
}

// registerLibraries lets the dynamic loader of a container find the driver without LD_LIBRARY_PATH.
func registerLibraries(launch *container.Launch, driver []File) error {
	const cache, extended = "/etc/ld.so.cache", "/etc/ld.so.cache.nvidia"
	var paths []string
	for _, file := range driver {
		if filepath.Dir(file.Container) == libraryFolder {
			paths = append(paths, file.Container)
		}
	}
	if len(paths) == 0 {
		return nil
	}
	file := File{filepath.Join(launch.Spec.Directory, "ld.so.cache"), extended}
	content := extendCache(launch.ReadImageFile(cache), paths)
	if err := errors.Join(os.WriteFile(file.Host, content, 0o644), os.Chmod(file.Host, 0o644)); err != nil {
		return fmt.Errorf("add the driver to the cache of the dynamic loader: %w", err)
	}
	// The cache is a link, because ldconfig couldn't replace a mount. These mounts precede those of volumes, so that they never create
	// files in a volume.
	link := shim.Mount{Type: shim.Symlink, Source: extended, Target: cache}
	launch.Spec.Mounts = slices.Concat(readOnlyMounts(append(InSystemFolders(driver), file)), []shim.Mount{link}, launch.Spec.Mounts)
	return nil
}

// InSystemFolders returns the libraries in a result of Driver, with paths in the folders that dynamic loaders and ldconfig search by
// default. Debian and musl use /usr/lib, and Fedora uses /usr/lib64.
func InSystemFolders(driver []File) (files []File) {
	for _, file := range driver {
		if name, isLibrary := strings.CutPrefix(file.Container, libraryFolder); isLibrary {
			files = append(files, File{file.Host, "/usr/lib" + name}, File{file.Host, "/usr/lib64" + name})
		}
	}
	return files
}

// Driver returns the programs and libraries of the host's driver, for containers with an image.
func Driver(ctx context.Context) []File {
	var files []File
	add := func(source, target string) {
		if source, err := filepath.EvalSymlinks(source); err == nil {
			files = append(files, File{source, filepath.Join(driverFolder, target)})
		}
	}
	for _, name := range programs {
		if path, err := exec.LookPath(name); err == nil {
			add(path, "bin/"+name)
		}
	}
	for _, library := range libraries().FindAllStringSubmatch(listLibraries(ctx), -1) {
		add(library[2], "lib64/"+library[1])
	}
	return files
}

// listLibraries returns the cache of the host's dynamic loader as text.
func listLibraries(ctx context.Context) string {
	program, err := exec.LookPath("ldconfig")
	if err != nil {
		program = "/sbin/ldconfig" // usually only in the PATH of root
	}
	list, _ := exec.CommandContext(ctx, program, "-p").Output()
	return string(list)
}

// SearchPaths returns the variables of an environment that must also contain the folders of the Driver, with their new
// values.
func SearchPaths(environment []string) iter.Seq2[string, string] {
	extended := func(name, folder string) string {
		paths := folder
		for _, variable := range environment { // The last one counts.
			if value, found := strings.CutPrefix(variable, name+"="); found {
				paths = strings.TrimPrefix(value+":"+folder, ":")
			}
		}
		return paths
	}
	programs, libraries := extended("PATH", driverFolder+"/bin"), extended("LD_LIBRARY_PATH", libraryFolder)
	return func(yield func(string, string) bool) {
		if yield("PATH", programs) {
			yield("LD_LIBRARY_PATH", libraries)
		}
	}
}
