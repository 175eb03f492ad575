package run

import (
	"strings"
	"testing"
)

func TestARunNeedsFreeBytesWhateverTheSizeOfTheDisk(t *testing.T) {
	for total := int64(2 << 30); total < 1<<46; total *= 2 {
		for brokers := 1; brokers <= 9; brokers++ {
			if f := judgeDisk(total, 3<<29, brokers); !f.OK {
				t.Errorf("%d brokers on %d bytes: %+v", brokers, total, f)
			}
			for _, free := range []int64{0, 400 << 20} {
				if f := judgeDisk(total, free, brokers); f.OK || !f.Fatal || !strings.Contains(f.Message, "need about") {
					t.Errorf("%d brokers on %d bytes: %+v", brokers, total, f)
				}
			}
		}
	}
}
