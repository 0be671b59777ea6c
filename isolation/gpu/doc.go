// Package gpu assigns whole GPUs to containers. A Pool contains the GPUs of an agent and tracks which container uses
// them. The isolator gpu/nvidia and the Docker containerizer share one pool, so that they never assign the same GPU
// twice.
//
// GPUs are detected with NVML, a library of the Nvidia driver (package nvml). Without NVML, the driver's list in /proc
// is used, in the same order. A host without a driver has no GPUs, which is not an error. While NVML fails, the pool
// assigns no GPUs, and reports a problem for which the master doesn't offer them.
package gpu
