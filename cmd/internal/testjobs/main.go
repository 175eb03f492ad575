// Command testjobs prints how many packages `go test` should build and run at once, by the CPUs and the memory that
// this process may use. In a container those are fewer than the host has.
package main

import (
	"fmt"
	"runtime"

	"github.com/ister-mq/ister/internal/leaf/memlimit"
)

const (
	// Most tests wait for brokers rather than compute.
	jobsPerCPU = 2
	// jobBytes is what the largest link takes. As much again is left for the go command and the system.
	jobBytes = 1 << 30
)

func main() { fmt.Println(jobs(int64(runtime.GOMAXPROCS(0)), memlimit.Bytes())) }

// jobs takes a memory of 0 as unknown.
func jobs(cpus, memoryBytes int64) int64 {
	if memoryBytes == 0 {
		return cpus
	}
	return max(1, min(jobsPerCPU*cpus, memoryBytes/jobBytes-1))
}
