package platform

import (
	"testing"
	"testing/fstest"
	"time"
)

func filesOf(texts map[string]string) fstest.MapFS {
	files := fstest.MapFS{}
	for name, text := range texts {
		files[name] = &fstest.MapFile{Data: []byte(text)}
	}
	return files
}

func TestCPUQuotaIsTheLowestOfAllGroups(t *testing.T) {
	const self, groups = "proc/self/cgroup", "sys/fs/cgroup/"
	for _, c := range []struct {
		want  float64
		files map[string]string
	}{
		{0, nil},
		{0, map[string]string{self: "0::/\n", groups + "cpu.max": "max 100000\n"}},
		{1.5, map[string]string{self: "0::/\n", groups + "cpu.max": "150000 100000\n"}},
		{0.5, map[string]string{
			self: "0::/pod/app\n", groups + "pod/cpu.max": "50000 100000\n", groups + "pod/app/cpu.max": "2000 1000\n",
		}},
		{0.25, map[string]string{
			self:                             "3:cpuset:/\n2:cpu,cpuacct:/hidden\n0::/\n",
			groups + "cpu/cpu.cfs_quota_us":  "25000\n",
			groups + "cpu/cpu.cfs_period_us": "100000\n",
		}},
		{0, map[string]string{
			self: "1:cpu:/\n", groups + "cpu/cpu.cfs_quota_us": "-1\n", groups + "cpu/cpu.cfs_period_us": "100000\n",
		}},
	} {
		if got := cpuQuota(filesOf(c.files)); got != c.want {
			t.Errorf("%q: got %v, want %v", c.files, got, c.want)
		}
	}
}

func TestIdleTimeAndWaitsAreThoseOfThisProcess(t *testing.T) {
	root := filesOf(map[string]string{
		"proc/stat":                  "cpu  9 0 9 900 90 0\ncpu0 5 0 5 700 70 0\ncpu1 4 0 4 200 20 0\nintr 1\n",
		"proc/self/task/7/schedstat": "1000 30 2\n",
		"proc/self/task/8/schedstat": "1000 12 2\n",
	})
	idle, isKnown := idleTime(root, func(cpu int) bool { return cpu == 1 })
	if !isKnown || idle != 2200*time.Millisecond {
		t.Errorf("the idle time is %v, known: %v", idle, isKnown)
	}
	if waited := threadWaits(root); waited != 42 {
		t.Errorf("the threads have waited for %v", waited)
	}
	if times := ReadCPUTimes(); times.Used <= 0 || times.Cores < 1 {
		t.Errorf("this process has %+v", times)
	}
}
