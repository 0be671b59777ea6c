package image

import (
	"debug/elf"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// CheckArchitecture returns an error unless this host can run the programs of an image. An image of files only names no architecture.
func CheckArchitecture(architecture string) error {
	isNative := architecture == platform.Architecture || architecture == narrower[platform.Architecture]
	if architecture == "" || isNative || isEmulated(architecture) {
		return nil
	}
	return fmt.Errorf("the image is for linux/%s, but this host is %s and can't emulate that; use an image for %[2]s", architecture, platform)
}

// narrower contains the architectures with 32 bits that processors usually run too.
var narrower = map[string]string{"amd64": "386", "arm64": "arm"}

// machines identifies the programs of each architecture.
var machines = map[string]elf.Machine{
	"386": elf.EM_386, "amd64": elf.EM_X86_64, "arm": elf.EM_ARM, "arm64": elf.EM_AARCH64, "loong64": elf.EM_LOONGARCH,
	"mips64le": elf.EM_MIPS, "ppc64le": elf.EM_PPC64, "riscv64": elf.EM_RISCV, "s390x": elf.EM_S390,
}

// interpreters is the folder in which the kernel lists the interpreters of foreign programs, such as QEMU.
var interpreters = "/proc/sys/fs/binfmt_misc"

// isEmulated reports whether containers have an interpreter for another architecture.
func isEmulated(architecture string) bool {
	machine, isKnown := machines[architecture]
	entries, _ := os.ReadDir(interpreters)
	for _, entry := range entries {
		text, _ := os.ReadFile(filepath.Join(interpreters, entry.Name()))
		if isKnown && architecture != platform.Architecture && interpretedMachine(string(text)) == machine {
			return true
		}
	}
	return false
}

// interpretedMachine returns the machine in the ELF header that an entry of binfmt_misc matches. It is EM_NONE if the entry is disabled, or
// lacks the flag F, without which the kernel looks for the interpreter in the container.
func interpretedMachine(entry string) elf.Machine {
	fields := map[string]string{}
	for line := range strings.Lines(entry) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		fields[name] = value
	}
	const machineOffset = 18
	header, _ := hex.DecodeString(fields["magic"])
	isUsable := strings.HasPrefix(entry, "enabled") && strings.Contains(fields["flags:"], "F")
	switch {
	case !isUsable, len(header) < machineOffset+2, !strings.HasPrefix(string(header), elf.ELFMAG):
		return elf.EM_NONE
	case elf.Data(header[elf.EI_DATA]) == elf.ELFDATA2MSB:
		return elf.Machine(binary.BigEndian.Uint16(header[machineOffset:]))
	}
	return elf.Machine(binary.LittleEndian.Uint16(header[machineOffset:]))
}
