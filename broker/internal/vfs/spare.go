package vfs

// SpareMax bounds what Spare returns.
const SpareMax = 4 << 10

// Spare is how many bytes can be appended to a file of a size, now or later, even when the disk is full: the rest of its
// last block. It is 0 where that is not sure, as on file systems that never write in place. The size may include bytes
// that an earlier call has allowed and that are not written yet.
func Spare(f File, size int64) int {
	if s, ok := f.(interface{ spare(size int64) int }); ok {
		return s.spare(size)
	}
	return 0
}

func restOfBlock(size int64, block int) int {
	if block == 0 || size < int64(block) { // A short file may be stored in its inode.
		return 0
	}
	return int(-size & int64(block-1))
}

func (f osFile) spare(size int64) int { return restOfBlock(size, min(f.block, SpareMax)) }

// memoryBlock is small, so that short segments have many.
const memoryBlock = 512

func (f *memoryFile) spare(size int64) int {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	rest := restOfBlock(size, memoryBlock)
	if more := size + int64(rest) - f.node.taken(); more > f.m.free {
		return 0
	} else if more > 0 {
		f.m.free, f.node.promised = f.m.free-more, size+int64(rest)
	}
	return rest
}

// spare counts as a write. What it has allowed does not fail for want of space.
func (f *faultyFile) spare(size int64) int {
	if f.fs.check(OpWrite, f.name) != nil {
		return 0
	}
	rest := Spare(f.File, size)
	if rest > 0 {
		f.promised.Store(size + int64(rest))
	}
	return rest
}

// isPromised reports that a write lies in the last block of which spare has given something.
func (f *faultyFile) isPromised(at int64, n int) bool {
	end := f.promised.Load()
	return at+int64(n) <= end && at+int64(n)+int64(Spare(f.File, at+int64(n))) == end
}
